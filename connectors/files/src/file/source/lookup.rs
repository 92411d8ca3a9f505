//! Keyed lookups of records in a file.
//!
//! Records are parsed as the source would parse them, and are indexed in memory until the file
//! changes.

use std::{
    collections::HashMap,
    os::unix::fs::MetadataExt as _,
    path::Path,
    time::{Duration, SystemTime},
};

use async_trait::async_trait;
use bytes::Bytes;
use hermod_connectors_kit::disk;
use hermod_formats::records::RecordFormat;
use hermod_sdk::{
    ConfigProblems, ConnectorError, Decimal, ErrorKind, ErrorPolicy, Lookup, LookupQuery,
    LookupResult, Payload, ReadLimit, ReadOutcome, Source as _, SourceConnector as _,
    SourceContext, get_path, parse_json,
};
use serde_json::Value;
use tokio::sync::Mutex;

use super::{LocalFilesConfig, LocalFilesSource, ReadMode};

/// Maximum total size of the indexed records and keys (I9).
const BYTES_MAX: usize = 256 << 20;

/// Maximum attempts to read a file that keeps changing.
const READ_ATTEMPTS_MAX: usize = 3;

/// Two modifications within this interval may leave the file with the same version.
const MTIME_GRANULARITY: Duration = Duration::from_secs(1);

const READ_LIMIT: ReadLimit = ReadLimit {
    messages: 10_000,
    bytes: 16 << 20,
};

/// Looks up records in a file.
pub(super) struct FileLookup {
    config: LocalFilesConfig,
    key_fields: Vec<String>,
    index: Mutex<Option<RecordIndex>>,
}

/// An index over one version of the file.
struct RecordIndex {
    /// The indexed version. `None` if the file changed so recently that another change could go
    /// undetected.
    version: Option<FileVersion>,
    /// The last record for each key.
    records: HashMap<String, Bytes>,
}

/// File metadata that changes whenever the content does.
#[derive(Clone, Copy, PartialEq, Eq)]
struct FileVersion {
    file: (u64, u64),
    bytes: u64,
    modified: (i64, i64),
}

impl FileLookup {
    pub(super) fn new(
        config: &LocalFilesConfig,
        request: &LookupQuery,
    ) -> Result<Self, ConfigProblems> {
        let mut problems = ConfigProblems::default();
        for (pointer, is_set) in [
            ("/query", request.query.is_some()),
            ("/path", request.path.is_some()),
        ] {
            if is_set {
                problems.add(
                    pointer,
                    "has no effect on a file; records are matched on the fields listed in `by`",
                );
            }
        }
        if config.pattern.is_some() {
            problems.add(
                "/source",
                "reads all files that match a pattern; use a source that names a single file",
            );
        }
        if config.format == RecordFormat::Raw {
            problems.add("/source", "has no fields with `format: raw`");
        }
        if !problems.is_empty() {
            return Err(problems);
        }
        let mut config = config.clone();
        config.mode = ReadMode::Once;
        Ok(Self {
            config,
            key_fields: request.by.clone(),
            index: Mutex::default(),
        })
    }

    async fn file_version(&self) -> Result<(FileVersion, bool), ConnectorError> {
        let path = Path::new(&self.config.local_path);
        let metadata = tokio::fs::metadata(path).await;
        let metadata = metadata.map_err(|error| {
            disk::error("read", path, error).with_remedy("create the file, or correct `local_path`")
        })?;
        let age = metadata
            .modified()
            .ok()
            .and_then(|modified| SystemTime::now().duration_since(modified).ok());
        let version = FileVersion {
            file: (metadata.dev(), metadata.ino()),
            bytes: metadata.size(),
            modified: (metadata.mtime(), metadata.mtime_nsec()),
        };
        Ok((version, age.is_some_and(|age| age > MTIME_GRANULARITY)))
    }

    /// Reads the file, retrying if it changes during the read.
    async fn build_index(&self) -> Result<RecordIndex, ConnectorError> {
        for _ in 0..READ_ATTEMPTS_MAX {
            let (before, is_settled) = self.file_version().await?;
            let records = self.records().await;
            if self.file_version().await?.0 == before {
                return Ok(RecordIndex {
                    version: is_settled.then_some(before),
                    records: records.map_err(into_pause_error)?,
                });
            }
        }
        let message = format!(
            "`{}` keeps changing while it is being read",
            self.config.local_path
        );
        Err(
            ConnectorError::new(ErrorKind::Unavailable, message).with_remedy(
                "write to a temporary file and rename it to this path when it is complete",
            ),
        )
    }

    async fn records(&self) -> Result<HashMap<String, Bytes>, ConnectorError> {
        let cx = SourceContext {
            workflow: "lookup".into(),
            source: "lookup".into(),
            generation: 0,
        };
        let mut source = LocalFilesSource::open(self.config.clone(), None, cx).await?;
        let (mut records, mut bytes) = (HashMap::new(), 0);
        let (mut has_fields, mut is_empty) = (false, true);
        while let ReadOutcome::Batch(batch) = source.read(READ_LIMIT).await? {
            for message in batch.messages {
                if let Some(reason) = message.unreadable() {
                    let message = format!("`{}`: {reason}", self.config.local_path);
                    return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message));
                }
                let mut payload: Payload = message.payload;
                let Ok(record) = payload.value() else {
                    continue;
                };
                let mut fields = self.key_fields.iter().map(|name| get_path(record, name));
                is_empty = false;
                has_fields |= fields.clone().all(|field| field.is_some());
                let key = fields.try_fold(String::new(), |key, field| {
                    Some(key + &key_component(field?)?)
                });
                let Some(key) = key else { continue };
                let record = payload.bytes();
                bytes += key.len() + record.len();
                if bytes > BYTES_MAX {
                    let message = format!(
                        "`{}` has more than {} MiB of records, which is the limit for an in-memory lookup",
                        self.config.local_path,
                        BYTES_MAX >> 20
                    );
                    return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
                        .with_remedy("load the records into a database such as SQLite"));
                }
                records.insert(key, record);
            }
        }
        if !has_fields && !is_empty {
            let message = format!(
                "no record in `{}` has the fields `{}`",
                self.config.local_path,
                self.key_fields.join("`, `")
            );
            return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
                .with_remedy("correct `by` in the `lookup` step, or add the fields to the file"));
        }
        Ok(records)
    }
}

/// Encodes one component of a key. A number equals its string form because CSV has only strings.
/// Returns `None` for null, arrays and objects, which match nothing.
fn key_component(value: &Value) -> Option<String> {
    let text = match value {
        Value::String(text) => text.clone(),
        Value::Number(number) => Decimal::parse(number.as_str())
            .and_then(|decimal| decimal.canonical())
            .unwrap_or_else(|| number.to_string()),
        Value::Bool(flag) => flag.to_string(),
        _ => return None,
    };
    Some(format!("{}:{text}", text.len()))
}

/// Maps an error to one that pauses. An unreadable file needs an operator, and lookups wait until
/// it is fixed.
fn into_pause_error(error: ConnectorError) -> ConnectorError {
    if error.kind().policy() == ErrorPolicy::Pause {
        return error;
    }
    ConnectorError::new(ErrorKind::ACTION_REQUIRED, error.report())
}

#[async_trait]
impl Lookup for FileLookup {
    async fn find(&self, keys: &[Vec<Value>]) -> Result<Vec<LookupResult>, ConnectorError> {
        let mut index = self.index.lock().await;
        let (current, _) = self.file_version().await?;
        let cached = index
            .as_ref()
            .filter(|index| index.version == Some(current));
        let records = match cached {
            Some(_) => index.as_ref(),
            None => Some(&*index.insert(self.build_index().await?)),
        };
        let find = |key: &Vec<Value>| {
            let key: Option<String> = key.iter().map(key_component).collect();
            let record = records?.records.get(&key?)?;
            parse_json(record).ok().map(LookupResult::Found)
        };
        Ok(keys
            .iter()
            .map(|key| find(key).unwrap_or(LookupResult::Nothing))
            .collect())
    }
}
