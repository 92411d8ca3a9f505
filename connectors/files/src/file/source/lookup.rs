//! Keyed lookups of records in a file.
//!
//! Records are parsed as the source would parse them, and are indexed in memory until the file
//! changes.

mod records;

use std::{
    os::unix::fs::MetadataExt as _,
    path::Path,
    sync::{Mutex as StdMutex, PoisonError},
    time::{Duration, SystemTime},
};

use async_trait::async_trait;
use hermod_connectors_kit::disk;
use hermod_formats::records::RecordFormat;
use hermod_sdk::{
    ConfigProblems, ConnectorError, ErrorKind, ErrorPolicy, Lookup, LookupQuery, LookupResult,
    ReadLimit, ReadOutcome, Source as _, SourceConnector as _, SourceContext,
};
use serde_json::Value;
use tokio::sync::Mutex;

use super::{LocalFilesConfig, LocalFilesSource, ReadMode};
use records::KeyedRecords;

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
    decimal_comma: StdMutex<Option<bool>>,
}

/// An index over one version of the file.
struct RecordIndex {
    /// The indexed version. `None` if the file changed so recently that another change could go
    /// undetected.
    version: Option<FileVersion>,
    records: KeyedRecords,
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
                "reads all files that match a pattern. Use a source that names a single file",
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
            decimal_comma: StdMutex::default(),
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

    async fn records(&self) -> Result<KeyedRecords, ConnectorError> {
        let cx = SourceContext {
            workflow: "lookup".into(),
            source: "lookup".into(),
            generation: 0,
        };
        let mut source = LocalFilesSource::open(self.config.clone(), None, cx).await?;
        let path = &self.config.local_path;
        let mut records = KeyedRecords::default();
        while let ReadOutcome::Batch(batch) = source.read(READ_LIMIT).await? {
            for message in batch.messages {
                records.add(message, &self.key_fields, path)?;
            }
        }

        records.check(&self.key_fields, path)?;
        Ok(records)
    }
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
        let mut cached = self.index.lock().await;
        let (current, _) = self.file_version().await?;
        let index = match &mut *cached {
            Some(index) if index.version == Some(current) => index,
            stale => stale.insert(self.build_index().await?),
        };

        *self
            .decimal_comma
            .lock()
            .unwrap_or_else(PoisonError::into_inner) = index.records.decimal_comma;
        Ok(keys.iter().map(|key| index.records.find(key)).collect())
    }

    fn decimal_comma(&self) -> Option<bool> {
        *self
            .decimal_comma
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}
