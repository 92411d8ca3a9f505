//! The sink connector shared by all services.

use std::{marker::PhantomData, path::PathBuf};

use async_trait::async_trait;
use hermod_connectors_kit::text::{
    csv_records::CsvEncoderSettings, interpolation::MessageTextTemplate,
};
use hermod_connectors_kit::value::UnsupportedValuePolicy;
use hermod_formats::records::{csv::check_delimiter, options};
use hermod_sdk::{
    Batch, BatchSize, ConfigProblems, ConnectorConfig, ConnectorError, ConnectorLocality,
    ConnectorSpec, Dataset, DeliveryGuarantee, PreflightFinding, Sink, SinkCapabilities,
    SinkConnector, SinkContext, SinkDurability, SinkWriteResult, TableNotice, UnflushedLimits,
    internal::{OutputLocator, OutputRole, SinkOutput},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{
    super::{
        invalid,
        service::{ObjectService, ObjectTransportConfig},
    },
    check,
    config::{ObjectCompression, ObjectFormat, ObjectSinkSettings, check_prefix},
    target::ObjectTarget,
    writer::BufferedObjectWriter,
};
use crate::objects::{
    client::ObjectBucket,
    feedback::{ObjectOutput, in_bucket},
};

/// Configuration for an object storage sink.
#[allow(
    clippy::struct_excessive_bools,
    reason = "each bool is an independent configuration option"
)]
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(extend("additionalProperties" = false))]
#[non_exhaustive]
pub struct ObjectSinkConfig<S> {
    /// The bucket and its credentials.
    #[serde(flatten)]
    pub service: S,
    /// The prefix for object keys, including any directories. `{table}`, `{schema}`, `{database}`,
    /// `{operation}` and `{key}` are replaced with the message's values, `{payload.NAME}` with a
    /// payload field, and `{yyyy-MM-dd}`, `{yyyy-MM}` or `{yyyy-MM-dd-HH}` with the message's time.
    /// Each distinct prefix gets its own objects.
    #[serde(default)]
    #[schemars(example = &"orders/dt={yyyy-MM-dd}/")]
    pub key_prefix: String,
    /// The suffix for object keys. Defaults to the usual extension for the format, such as
    /// `.ndjson`, `.csv.gz` or `.parquet`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub suffix: Option<String>,
    /// The content type of the objects. Defaults to that of the format.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-advanced" = true))]
    pub content_type: Option<String>,
    /// The format in which messages are written.
    #[serde(default)]
    pub format: ObjectFormat,
    /// The compression algorithm for objects.
    #[serde(default)]
    #[schemars(extend("x-role" = ["operational"]))]
    pub compression: ObjectCompression,
    /// The approximate number of buffered message bytes at which objects are written.
    #[serde(default = "default_object_bytes")]
    #[schemars(range(min = 1, max = 5_368_709_120_u64), extend("x-unit" = "bytes"))]
    pub object_bytes: usize,
    /// The maximum time a message is buffered before its object is written. Messages are
    /// acknowledged to the source only after that write.
    #[serde(default = "default_object_age_ms")]
    #[schemars(range(min = 1, max = 86_400_000), extend("x-unit" = "ms"))]
    pub object_age_ms: u64,
    /// CSV: the payload fields to write, as dotted paths, one per column. Other fields are omitted.
    /// By default, an object's columns come from its first message, and messages with different
    /// fields go to a separate object.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(inner(length(min = 1)), extend("x-group" = "CSV"))]
    pub columns: Vec<String>,
    /// CSV: whether each object starts with a header row.
    #[serde(default = "default_true")]
    #[schemars(extend("x-group" = "CSV"))]
    pub header: bool,
    /// CSV: the field delimiter, a single character.
    #[serde(default = "default_delimiter")]
    #[schemars(length(min = 1, max = 1), extend("x-group" = "CSV"))]
    pub delimiter: String,
    /// CSV: whether to prefix values that a spreadsheet would evaluate as formulas with an
    /// apostrophe, so that they remain text.
    #[serde(default = "default_true")]
    #[schemars(extend("x-group" = "CSV"))]
    pub guard_formulas: bool,
    /// Parquet: how to handle a value that its column cannot hold, such as a zero date. `reject`, the
    /// default, makes the row a dead letter, `set_null` writes NULL, and `coerce` rounds excess digits
    /// and writes NULL for anything else.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["operational"]))]
    pub on_unsupported_value: Option<UnsupportedValuePolicy>,
    /// The payload field that holds the message's time, as a string (`2026-12-20T10:00:00Z`) or a
    /// Unix timestamp. Defaults to the event time from the source, or the ingest time if there is
    /// none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-advanced" = true))]
    pub time: Option<String>,
    /// The directory for buffering objects that can exceed 64 MiB. Defaults to the system's
    /// temporary directory. No files are left behind.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["output_path"]))]
    pub spool_dir: Option<PathBuf>,
    /// Whether to use conditional writes, which succeed only if the key does not exist. Disable
    /// this for services that do not support them. The sink then checks for the key before writing.
    #[serde(default = "default_true")]
    #[schemars(extend("x-advanced" = true))]
    pub conditional_writes: bool,
    /// Network settings: timeouts, TLS and proxy.
    #[serde(flatten)]
    pub road: ObjectTransportConfig,
}

fn default_true() -> bool {
    true
}

fn default_delimiter() -> String {
    ",".to_owned()
}

pub(super) fn default_object_bytes() -> usize {
    64 << 20
}

pub(super) fn default_object_age_ms() -> u64 {
    60_000
}

impl<S: ObjectService> ObjectSinkConfig<S> {
    /// Creates a default configuration for a bucket.
    pub fn new(service: S) -> Self {
        Self {
            service,
            key_prefix: String::new(),
            suffix: None,
            content_type: None,
            format: ObjectFormat::default(),
            compression: ObjectCompression::default(),
            object_bytes: default_object_bytes(),
            object_age_ms: default_object_age_ms(),
            columns: Vec::new(),
            header: true,
            delimiter: default_delimiter(),
            guard_formulas: true,
            on_unsupported_value: None,
            time: None,
            spool_dir: None,
            conditional_writes: true,
            road: ObjectTransportConfig::default(),
        }
    }

    fn bucket(&self) -> Result<ObjectBucket, ConnectorError> {
        self.service.open(&self.road)
    }

    fn settings(&self) -> Result<ObjectSinkSettings, ConnectorError> {
        let prefix = MessageTextTemplate::parse(&self.key_prefix).map_err(invalid)?;
        let (suffix, content_type) =
            ObjectSinkSettings::default_suffix_and_type(self.format, self.compression);
        Ok(ObjectSinkSettings {
            segment_bytes_max: None,
            prefix,
            suffix: self.suffix.clone().unwrap_or_else(|| suffix.to_owned()),
            content_type: self
                .content_type
                .clone()
                .unwrap_or_else(|| content_type.to_owned()),
            format: self.format,
            compression: self.compression,
            csv: CsvEncoderSettings {
                columns: self.columns.clone(),
                header: self.header,
                delimiter: self.delimiter.bytes().next().unwrap_or(b','),
                guard_formulas: self.guard_formulas,
            },
            on_unsupported_value: self.on_unsupported_value.unwrap_or_default(),
            time_field: self.time.clone(),
            spool_dir: self.spool_dir.clone(),
            conditional_writes: self.conditional_writes,
        })
    }
}

impl<S: ObjectService> ConnectorConfig for ObjectSinkConfig<S> {
    fn check(&self, problems: &mut ConfigProblems) {
        self.service.check(problems);
        check_prefix(&self.key_prefix, problems);
        if self
            .suffix
            .as_ref()
            .is_some_and(|suffix| suffix.contains('/'))
        {
            problems.add("/suffix", "must not contain `/`");
        }
        check_delimiter(&self.delimiter, problems);
        if self.format != ObjectFormat::Csv && !self.columns.is_empty() {
            problems.add("/columns", "applies only with `format: csv`");
        }
        options::check_columns(&self.columns, problems);
        self.format.check(self.compression, problems);
        self.road.check(problems);
    }

    fn example() -> Value {
        let mut example = S::example();
        example["key_prefix"] = "orders/dt={yyyy-MM-dd}/".into();
        example["compression"] = "gzip".into();
        example
    }
}

/// Buffers messages and writes them as objects.
///
/// # Durability
/// Confirms at the `durable` level on flush, when all objects have been written. A message may
/// appear in two objects if another node takes over the workflow, or if the process exits while
/// using an in-memory buffer.
pub struct ObjectSink<S>(BufferedObjectWriter, PhantomData<fn() -> S>);

#[async_trait]
impl<S: ObjectService> Sink for ObjectSink<S> {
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
impl<S: ObjectService> SinkConnector for ObjectSink<S> {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: S::KIND,
        title: S::TITLE,
        summary: S::SINK,
        stability: S::STABILITY,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Durable,
        repeats: DeliveryGuarantee::AtLeastOnce,
        rereadable: false,
        partial: false,
    };
    const VERIFIED: Option<&'static str> = Some(S::VERIFIED);
    type Config = ObjectSinkConfig<S>;
    const BATCH: Option<BatchSize> = Some(BatchSize::new(65_536, 8 << 20));

    async fn open(config: Self::Config, cx: SinkContext) -> Result<Self, ConnectorError> {
        let target = ObjectTarget::Bucket(config.bucket()?);
        let writer = BufferedObjectWriter::new(target, config.settings()?, &cx);
        Ok(Self(writer, PhantomData))
    }

    fn output(config: &Self::Config, workflow: &str, _role: OutputRole) -> Option<OutputLocator> {
        let objects = ObjectOutput::new(&config.key_prefix, workflow);
        Some(OutputLocator::new(
            S::KIND,
            (config.clone(), objects),
            |(config, objects)| async move {
                Ok(in_bucket::<dyn SinkOutput>(
                    &config.bucket()?,
                    Box::new(objects),
                ))
            },
        ))
    }

    async fn probe(config: &Self::Config) -> Result<(), ConnectorError> {
        let settings = config.settings()?;
        config
            .bucket()?
            .check_access(&check::test_object_key(&settings))
            .await
    }

    fn terms(config: &Self::Config) -> SinkCapabilities {
        let limit = UnflushedLimits::new(config.object_bytes, config.object_age_ms);
        config.format.capabilities(limit)
    }

    async fn check(config: &Self::Config) -> Result<Vec<PreflightFinding>, ConnectorError> {
        check::check_bucket(&config.bucket()?, &config.settings()?).await
    }

    async fn discover(config: &Self::Config) -> Result<Vec<Dataset>, ConnectorError> {
        config.bucket()?.discover("").await
    }
}
