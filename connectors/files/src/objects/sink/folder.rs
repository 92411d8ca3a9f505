//! The `folder` sink, which writes to a local directory what the other sinks write to a bucket.

use std::path::PathBuf;

use async_trait::async_trait;
use hermod_connectors_kit::{
    connection::offload::blocking,
    disk,
    text::{csv_records::CsvEncoderSettings, interpolation::MessageTextTemplate},
    value::UnsupportedValuePolicy,
};
use hermod_sdk::{
    Batch, BatchSize, ConfigProblems, ConnectorConfig, ConnectorError, ConnectorLocality,
    ConnectorSpec, ConnectorStability, DeliveryGuarantee, Sink, SinkCapabilities, SinkConnector,
    SinkContext, SinkDurability, SinkWriteResult, TableNotice, UnflushedLimits,
    access::FileAccess,
    internal::{OutputLocator, OutputRole},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{
    config::{ObjectCompression, ObjectFormat, ObjectSinkSettings, check_prefix},
    connector::{default_object_age_ms, default_object_bytes},
    target::ObjectTarget,
    writer::BufferedObjectWriter,
};
use crate::objects::{feedback::folder_output, invalid};

/// Configuration for the `folder` sink.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct FolderSinkConfig {
    /// The directory to write to. It is created if it is missing.
    #[schemars(example = &"lake", extend("x-role" = ["destination", "output_path"]))]
    pub directory: PathBuf,
    /// The start of each file's path in the directory, with the placeholders of the `s3` sink, such
    /// as `{schema}/{table}/`.
    #[serde(default)]
    pub key_prefix: String,
    /// The format in which messages are written.
    #[serde(default)]
    pub format: ObjectFormat,
    /// The compression algorithm for files.
    #[serde(default)]
    #[schemars(extend("x-role" = ["operational"]))]
    pub compression: ObjectCompression,
    /// The approximate number of buffered message bytes at which files are written.
    #[serde(default = "default_object_bytes")]
    #[schemars(range(min = 1, max = 5_368_709_120_u64), extend("x-unit" = "bytes"))]
    pub object_bytes: usize,
    /// The maximum time a message is buffered before its file is written.
    #[serde(default = "default_object_age_ms")]
    #[schemars(range(min = 1, max = 86_400_000), extend("x-unit" = "ms"))]
    pub object_age_ms: u64,
    /// Parquet: how to handle a value that its column cannot hold, as in the `s3` sink.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-advanced" = true, "x-role" = ["operational"]))]
    pub on_unsupported_value: Option<UnsupportedValuePolicy>,
    /// The payload field that holds the time for `key_prefix`. Defaults to the message's event time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-advanced" = true))]
    pub time: Option<String>,
}

impl FolderSinkConfig {
    /// Creates a default configuration for a directory.
    pub fn new(directory: impl Into<PathBuf>) -> Self {
        Self {
            directory: directory.into(),
            key_prefix: String::new(),
            format: ObjectFormat::default(),
            compression: ObjectCompression::default(),
            object_bytes: default_object_bytes(),
            object_age_ms: default_object_age_ms(),
            on_unsupported_value: None,
            time: None,
        }
    }

    fn settings(&self) -> Result<ObjectSinkSettings, ConnectorError> {
        let (suffix, content_type) =
            ObjectSinkSettings::default_suffix_and_type(self.format, self.compression);
        Ok(ObjectSinkSettings {
            prefix: MessageTextTemplate::parse(&self.key_prefix).map_err(invalid)?,
            suffix: suffix.to_owned(),
            content_type: content_type.to_owned(),
            format: self.format,
            compression: self.compression,
            csv: CsvEncoderSettings {
                columns: Vec::new(),
                header: true,
                delimiter: b',',
                guard_formulas: true,
            },
            on_unsupported_value: self.on_unsupported_value.unwrap_or_default(),
            time_field: self.time.clone(),
            spool_dir: Some(self.directory.clone()),
            conditional_writes: true,
            // Source: `NAME_MAX` in `linux/limits.h`.
            segment_bytes_max: Some(255),
        })
    }
}

impl ConnectorConfig for FolderSinkConfig {
    fn check(&self, problems: &mut ConfigProblems) {
        if self.directory.as_os_str().is_empty() {
            problems.add("/directory", "must not be empty");
        }
        check_prefix(&self.key_prefix, problems);
        self.format.check(self.compression, problems);
    }

    fn example() -> Value {
        json!({"directory": "/var/lib/hermod/lake", "key_prefix": "{table}/"})
    }
}

/// Buffers messages and writes them as files.
///
/// # Durability
/// Confirms at the `durable` level on flush, when all files are synced. After a crash, a message
/// may appear in two files.
pub struct FolderSink(BufferedObjectWriter);

#[async_trait]
impl Sink for FolderSink {
    async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        self.0.write(batch).await
    }

    fn take_notices(&mut self) -> Vec<TableNotice> {
        self.0.take_notices()
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        self.0.flush().await
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.0.close().await
    }
}

#[async_trait]
impl SinkConnector for FolderSink {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "folder",
        title: "Folder",
        summary: "Writes messages in batches to Parquet, CSV or JSON files in a local directory.",
        stability: ConnectorStability::Stable,
        locality: ConnectorLocality::Node,
        confirms: SinkDurability::Durable,
        repeats: DeliveryGuarantee::AtLeastOnce,
        rereadable: false,
        partial: false,
    };
    type Config = FolderSinkConfig;
    const BATCH: Option<BatchSize> = Some(BatchSize::new(65_536, 8 << 20));

    async fn open(config: Self::Config, cx: SinkContext) -> Result<Self, ConnectorError> {
        let directory = config.directory.clone();
        blocking(move || {
            disk::check_access(&directory, FileAccess::Write)?;
            disk::create_directories(&directory)
        })
        .await??;

        let settings = config.settings()?;
        let target = ObjectTarget::Folder(config.directory);
        Ok(Self(BufferedObjectWriter::new(target, settings, &cx)))
    }

    fn output(config: &Self::Config, workflow: &str, _role: OutputRole) -> Option<OutputLocator> {
        Some(folder_output(&config.directory, workflow))
    }

    /// Writes an unnamed file to the directory, or to the nearest ancestor that exists.
    async fn probe(config: &Self::Config) -> Result<(), ConnectorError> {
        let directory = config.directory.clone();
        blocking(move || {
            disk::check_access(&directory, FileAccess::Write)?;
            let existing = directory.ancestors().find(|path| path.exists());
            tempfile::tempfile_in(existing.unwrap_or(".".as_ref()))
                .map(drop)
                .map_err(|source| disk::error("write to", &directory, source))
        })
        .await?
    }

    fn terms(config: &Self::Config) -> SinkCapabilities {
        let limits = UnflushedLimits::new(config.object_bytes, config.object_age_ms);
        config.format.capabilities(limits)
    }
}
