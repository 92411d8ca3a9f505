//! Object format and naming settings.

use std::path::PathBuf;

use hermod_connectors_kit::text::{
    csv_records::CsvEncoderSettings, interpolation::MessageTextTemplate,
};
use hermod_connectors_kit::value::UnsupportedValuePolicy;
use hermod_sdk::{ConfigProblems, SinkCapabilities, TableEventKind, UnflushedLimits};
use object_store::path::Path;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The format in which messages are written to objects.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum ObjectFormat {
    /// The unmodified payload on one line, which yields NDJSON for JSON payloads. A payload with
    /// line breaks is compacted if it is JSON, and rejected otherwise.
    #[default]
    Payload,
    /// The entire message as a JSON object on one line.
    Json,
    /// The payload's fields as a CSV record. The payload must be a JSON object.
    Csv,
    /// The payload's fields as Parquet columns. The payload must be a JSON object.
    Parquet,
}

impl ObjectFormat {
    pub(super) fn check(self, compression: ObjectCompression, problems: &mut ConfigProblems) {
        if self != Self::Parquet {
            return;
        }

        if !cfg!(feature = "parquet") {
            problems.add(
                "/format",
                "requires Parquet support, which this build of Hermod does not include",
            );
        }
        if compression == ObjectCompression::Gzip {
            problems.add(
                "/compression",
                "must be `zstd` or `none` with Parquet, which compresses its columns internally",
            );
        }
    }

    /// Returns the capabilities of a sink with this format. Parquet records a truncate as a row.
    pub(super) fn capabilities(self, limits: UnflushedLimits) -> SinkCapabilities {
        let capabilities = SinkCapabilities::new().with_deferred_confirmation(limits);
        if self == Self::Parquet {
            return capabilities
                .supporting(&[TableEventKind::Truncate, TableEventKind::SchemaChange]);
        }
        capabilities
    }
}

/// The compression algorithm for objects.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum ObjectCompression {
    /// No compression. Parquet files still compress their columns internally.
    #[default]
    None,
    /// gzip.
    Gzip,
    /// Zstandard.
    Zstd,
}

/// Maximum length of an object key. Source: Amazon S3 User Guide, "Naming Amazon S3 objects".
const MAX_KEY_BYTES: usize = 1024;

/// A file is first written as `.NAME.partial`.
const PARTIAL_AFFIX_BYTES: usize = "..partial".len();

/// Resolved settings for encoding and naming objects.
#[derive(Clone, Debug)]
pub(crate) struct ObjectSinkSettings {
    /// Template for the key prefix.
    pub(crate) prefix: MessageTextTemplate,
    /// The key suffix.
    pub(crate) suffix: String,
    pub(crate) content_type: String,
    pub(crate) format: ObjectFormat,
    pub(crate) compression: ObjectCompression,
    pub(crate) csv: CsvEncoderSettings,
    #[cfg_attr(
        not(feature = "parquet"),
        expect(dead_code, reason = "only Parquet has columns")
    )]
    pub(crate) on_unsupported_value: UnsupportedValuePolicy,
    /// Payload field that holds the message's time.
    pub(crate) time_field: Option<String>,
    /// Directory for objects that are too large to buffer in memory.
    pub(crate) spool_dir: Option<PathBuf>,
    pub(crate) conditional_writes: bool,
    /// The longest name between two slashes, if the store has such a limit.
    pub(crate) segment_bytes_max: Option<usize>,
}

impl ObjectSinkSettings {
    /// I13: a key that the store refuses would fail every flush, and not just its message.
    pub(super) fn check_key(&self, key: &str) -> Result<(), String> {
        check_name(key)?;

        let file_name = key.rsplit('/').next().unwrap_or(key);
        let longest = key
            .split('/')
            .map(str::len)
            .fold(file_name.len() + PARTIAL_AFFIX_BYTES, usize::max);
        match self.segment_bytes_max {
            Some(limit) if longest > limit => Err(format!(
                "a name in the path needs {longest} bytes, and the limit is {limit}"
            )),
            _ => Ok(()),
        }
    }

    /// Returns the default key suffix and content type for a format and compression.
    pub(crate) fn default_suffix_and_type(
        format: ObjectFormat,
        compression: ObjectCompression,
    ) -> (&'static str, &'static str) {
        use ObjectCompression::{Gzip, None, Zstd};
        use ObjectFormat::{Csv, Json, Parquet, Payload};
        match (format, compression) {
            (Payload | Json, None) => (".ndjson", "application/x-ndjson"),
            (Payload | Json, Gzip) => (".ndjson.gz", "application/gzip"),
            (Payload | Json, Zstd) => (".ndjson.zst", "application/zstd"),
            (Csv, None) => (".csv", "text/csv"),
            (Csv, Gzip) => (".csv.gz", "application/gzip"),
            (Csv, Zstd) => (".csv.zst", "application/zstd"),
            (Parquet, _) => (".parquet", "application/vnd.apache.parquet"),
        }
    }
}

/// Validates the key prefix template.
pub(crate) fn check_prefix(prefix: &str, problems: &mut ConfigProblems) {
    match MessageTextTemplate::parse(prefix) {
        Err(message) => problems.add("/key_prefix", message),
        Ok(template) if template.has_id() => {
            let message = "`{id}` would create one object per message. Use `{table}`, `{payload.NAME}` or `{yyyy-MM-dd}`";
            problems.add("/key_prefix", message);
        }
        Ok(template) => {
            if let Err(message) = check_name(&format!("{}x", template.with_placeholders_as("x"))) {
                problems.add("/key_prefix", message);
            }
        }
    }
}

/// Validates an object key.
fn check_name(name: &str) -> Result<(), String> {
    if name.len() > MAX_KEY_BYTES {
        return Err(format!("the object key is too long ({} bytes)", name.len()));
    }
    if Path::parse(name).is_ok_and(|path| path.as_ref() == name) {
        return Ok(());
    }
    Err(format!(
        "`{name}` is not a valid object key: it must not start with `/` or contain empty path segments"
    ))
}
