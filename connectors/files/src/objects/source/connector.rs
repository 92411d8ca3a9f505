//! The source connector shared by all services.

use std::marker::PhantomData;

use async_trait::async_trait;
use hermod_formats::records::{
    detected::{JsonLayout, LineEnd, Quote},
    options,
};
use hermod_formats::{UnevenRows, internal::leading_zeros_edition};
use hermod_sdk::{
    ConfigProblems, ConnectorConfig, ConnectorError, ConnectorLocality, ConnectorSpec, Dataset,
    DeliveryGuarantee, Message, Position, PreflightFinding, ReadLimit, ReadOutcome, SinkDurability,
    Source, SourceCapabilities, SourceConnector, SourceContext, SourceReport,
    internal::{InputLocator, InputPattern, OwnOutput},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{
    super::service::{ObjectService, ObjectTransportConfig},
    check,
    config::{ObjectErrorPolicy, ObjectInputFormat, ObjectOrder, ObjectSourceSettings},
    position::ObjectSourceProgress,
    reader::ObjectSourceReader,
};
use crate::{
    feedback::ListingSource, file::ReadMode, objects::client::ObjectBucket,
    objects::feedback::in_bucket,
};

/// Configuration for an object storage source.
///
/// The compression, encoding, line endings and record layout are detected from the start of each
/// object. Setting the corresponding option overrides detection.
#[allow(
    clippy::struct_excessive_bools,
    reason = "each bool is an independent configuration option"
)]
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(extend("additionalProperties" = false))]
#[non_exhaustive]
pub struct ObjectSourceConfig<S> {
    /// The bucket and its credentials.
    #[serde(flatten)]
    pub service: S,
    /// Read only objects whose keys start with this prefix, which can include directories.
    #[serde(default)]
    #[schemars(example = &"orders/")]
    pub key_prefix: String,
    /// Read only objects whose keys end with this suffix, such as `.csv.gz`, in any case. By
    /// default, all objects are read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub suffix: Option<String>,
    /// The record format.
    #[serde(default)]
    pub format: ObjectInputFormat,
    /// The order in which objects are read, which also determines how new ones are detected.
    #[serde(default)]
    pub order: ObjectOrder,
    /// Whether the source stops after reading all objects or keeps polling for new ones.
    #[serde(default)]
    pub mode: ReadMode,
    /// The interval between polls for new objects.
    #[serde(default = "default_poll_interval_ms")]
    #[schemars(range(min = 1, max = 86_400_000), extend("x-unit" = "ms"))]
    pub poll_interval_ms: u64,
    /// What to do with an object that cannot be read because it is archived, forbidden, corrupt,
    /// does not match `format`, or has an oversized record. `skip` writes a dead letter that names
    /// the object and continues with the next one.
    #[serde(default)]
    pub on_trouble: ObjectErrorPolicy,
    /// CSV: the field delimiter, a single character (`\t` for tab) optionally followed by a space.
    /// Detected automatically by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 2), extend("x-group" = "CSV"))]
    pub delimiter: Option<String>,
    /// CSV: the quote character for fields that contain delimiters or line breaks. Detected
    /// automatically by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-group" = "CSV"))]
    pub quote: Option<Quote>,
    /// CSV: whether each object has a header row.
    #[serde(default = "default_true")]
    #[schemars(extend("x-group" = "CSV"))]
    pub has_header: bool,
    /// CSV: the line number of the header row, starting at 1. Earlier lines are skipped. Detected
    /// automatically by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1), extend("x-group" = "CSV"))]
    pub header_line: Option<u32>,
    /// CSV: the column names for objects without a header row. Defaults to `column_1`, `column_2`,
    /// and so on.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(inner(length(min = 1)), extend("x-group" = "CSV"))]
    #[schemars(extend("x-role" = ["column_selection"]))]
    pub columns: Vec<String>,
    /// CSV: whether to read empty fields as null. A quoted empty field remains an empty string.
    #[serde(default)]
    #[schemars(extend("x-group" = "CSV"))]
    pub null_if_empty: bool,
    /// CSV: whether to remove the leading apostrophe that the sink adds to stop spreadsheets from
    /// evaluating values such as `=1+1`.
    #[serde(default = "default_true")]
    #[schemars(extend("x-group" = "CSV"))]
    pub guarded_formulas: bool,
    /// CSV: whether numbers use a decimal comma (`1.234,56`). Detected automatically by default.
    /// Fields are not modified. The setting is recorded in the `decimal_comma` message metadata,
    /// which conditions use for comparisons.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-group" = "CSV"))]
    pub decimal_comma: Option<bool>,
    /// CSV: how to handle a row with more or fewer fields than the header. If unset, a longer row
    /// becomes a dead letter and a shorter one is kept.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-group" = "CSV"))]
    pub uneven_rows: Option<UnevenRows>,
    /// Spreadsheets: the name of the sheet to read. Defaults to the first non-empty sheet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), extend("x-group" = "CSV"))]
    pub sheet: Option<String>,
    /// Spreadsheets: whether a number that is shown with leading zeros, such as a postal code, is read as
    /// shown. If unset, it keeps them from edition 3, and otherwise loses them with a warning.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-group" = "CSV", "x-edition" = leading_zeros_edition()))]
    pub keep_leading_zeros: Option<bool>,
    /// NDJSON: how JSON values are laid out in an object. Detected automatically by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-advanced" = true))]
    pub json_layout: Option<JsonLayout>,
    /// The text encoding, by its WHATWG label, such as `utf-8`, `utf-16le`, `windows-1252` or
    /// `shift_jis`. By default, UTF-8, UTF-16 and Windows-1252 are detected automatically.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), example = &"windows-1252", extend("x-advanced" = true))]
    pub encoding: Option<String>,
    /// The line ending. Detected automatically by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-advanced" = true))]
    pub line_end: Option<LineEnd>,
    /// The field to use as the ordering key, as a dotted path. A record without this field has no
    /// key and is ordered with the others that have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), extend("x-advanced" = true))]
    pub key_field: Option<String>,
    /// Whether to add the values of `NAME=VALUE` folders in an object's key to its records, as text
    /// fields. Spark and Hive store partition columns only there.
    #[serde(default)]
    pub hive_partitions: bool,
    /// The maximum size of a record.
    #[serde(default = "default_record_bytes_max")]
    #[schemars(range(min = 1, max = 16_777_216), extend("x-unit" = "bytes", "x-advanced" = true))]
    pub record_bytes_max: usize,
    /// Network settings: timeouts, TLS and proxy.
    #[serde(flatten)]
    pub road: ObjectTransportConfig,
    /// What the workflow writes itself. Set when it starts.
    #[serde(skip)]
    pub(crate) own_output: Option<OwnOutput>,
}

fn default_true() -> bool {
    true
}

fn default_poll_interval_ms() -> u64 {
    30_000
}

fn default_record_bytes_max() -> usize {
    1 << 20
}

impl<S: ObjectService> ObjectSourceConfig<S> {
    /// Creates a default configuration for a bucket.
    pub fn new(service: S) -> Self {
        Self {
            service,
            key_prefix: String::new(),
            suffix: None,
            own_output: None,
            format: ObjectInputFormat::default(),
            order: ObjectOrder::default(),
            mode: ReadMode::default(),
            poll_interval_ms: default_poll_interval_ms(),
            on_trouble: ObjectErrorPolicy::default(),
            delimiter: None,
            quote: None,
            has_header: true,
            header_line: None,
            columns: Vec::new(),
            null_if_empty: false,
            guarded_formulas: true,
            decimal_comma: None,
            uneven_rows: None,
            sheet: None,
            keep_leading_zeros: None,
            json_layout: None,
            encoding: None,
            line_end: None,
            key_field: None,
            hive_partitions: false,
            record_bytes_max: default_record_bytes_max(),
            road: ObjectTransportConfig::default(),
        }
    }

    fn bucket(&self) -> Result<ObjectBucket, ConnectorError> {
        self.service.open(&self.road)
    }

    fn settings(&self) -> ObjectSourceSettings {
        ObjectSourceSettings {
            prefix: self.key_prefix.clone(),
            own_output: self.own_output.clone(),
            suffix: self.suffix.clone().unwrap_or_default(),
            format: self.format,
            text_options: options::RecordOptions {
                separator: self.delimiter.as_deref().and_then(options::separator),
                quote: self.quote,
                has_header: self.has_header,
                header_line: self.header_line,
                columns: self.columns.clone(),
                null_if_empty: self.null_if_empty,
                guarded_formulas: self.guarded_formulas,
                decimal_comma: self.decimal_comma,
                json_layout: self.json_layout,
                encoding: self.encoding.as_deref().and_then(options::encoding),
                line_end: self.line_end,
                names: options::FormatNames {
                    json: "ndjson",
                    raw: "raw",
                },
                ..options::RecordOptions::unset(self.format.text_format())
            },
            sheet: self.sheet.clone(),
            keep_leading_zeros: self.keep_leading_zeros,
            uneven_rows: self.uneven_rows,
            order: self.order,
            mode: self.mode,
            poll_interval_ms: self.poll_interval_ms,
            on_error: self.on_trouble,
            key_field: self.key_field.clone(),
            hive_partitions: self.hive_partitions,
            max_record_bytes: self.record_bytes_max,
        }
    }
}

impl<S: ObjectService> ConnectorConfig for ObjectSourceConfig<S> {
    fn check(&self, problems: &mut ConfigProblems) {
        self.service.check(problems);
        self.settings().check(problems);
        if let Some(delimiter) = &self.delimiter {
            options::check_separator(delimiter, problems);
        }
        if let Some(name) = &self.encoding {
            options::check_encoding(name, problems);
        }
        self.road.check(problems);
    }

    fn example() -> Value {
        let mut example = S::example();
        example["key_prefix"] = "orders/".into();
        example["format"] = "csv".into();
        example
    }
}

/// Reads records from objects as they appear.
pub struct ObjectSource<S>(ObjectSourceReader, PhantomData<fn() -> S>);

#[async_trait]
impl<S: ObjectService> Source for ObjectSource<S> {
    /// # Cancel safety
    /// A request started by a dropped future is resumed by the next read.
    async fn read(&mut self, limit: ReadLimit) -> Result<ReadOutcome, ConnectorError> {
        self.0.read(limit).await
    }

    fn mark_each(&mut self, enabled: bool) {
        self.0.position_every_message = enabled;
    }

    async fn acknowledge(&mut self, _position: &Position) -> Result<(), ConnectorError> {
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }

    fn report(&self) -> SourceReport {
        self.0.report()
    }
}

#[async_trait]
impl<S: ObjectService> SourceConnector for ObjectSource<S> {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: S::KIND,
        title: S::TITLE,
        summary: S::SOURCE,
        stability: S::STABILITY,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Durable,
        repeats: DeliveryGuarantee::AtLeastOnce,
        rereadable: true,
        partial: false,
    };
    type Config = ObjectSourceConfig<S>;
    type At = ObjectSourceProgress;
    const VERIFIED: Option<&'static str> = Some(S::VERIFIED);

    async fn open(
        config: Self::Config,
        position: Option<Position>,
        cx: SourceContext,
    ) -> Result<Self, ConnectorError> {
        let bucket = config.bucket()?;
        let reader =
            ObjectSourceReader::new(bucket, config.settings(), position.as_ref(), cx.generation)?;
        Ok(Self(reader, PhantomData))
    }

    fn terms(config: &Self::Config) -> SourceCapabilities {
        SourceCapabilities::of(&Self::SPEC).bounded(config.mode == ReadMode::Once)
    }

    fn input_pattern(config: &Self::Config) -> Option<InputLocator> {
        Some(InputLocator::new(
            S::KIND,
            config.clone(),
            |config: Self::Config| async move {
                Ok(in_bucket::<dyn InputPattern>(
                    &config.bucket()?,
                    Box::new(ListingSource("key_prefix")),
                ))
            },
        ))
    }

    fn skip_own_output(config: &mut Self::Config, own_output: &OwnOutput) {
        config.own_output = Some(own_output.clone());
    }

    async fn probe(config: &Self::Config) -> Result<(), ConnectorError> {
        check::probe(&config.bucket()?, &config.settings()).await
    }

    async fn check(config: &Self::Config) -> Result<Vec<PreflightFinding>, ConnectorError> {
        check::check_bucket(&config.bucket()?, &config.settings()).await
    }

    async fn discover(config: &Self::Config) -> Result<Vec<Dataset>, ConnectorError> {
        config
            .service
            .open(&config.road)?
            .discover(&config.key_prefix)
            .await
    }

    async fn sample(
        config: &Self::Config,
        dataset: &Dataset,
        count: usize,
    ) -> Result<Vec<Message>, ConnectorError> {
        check::sample(config.bucket()?, config.settings(), dataset, count).await
    }
}
