//! The source of all services.

use std::marker::PhantomData;

use async_trait::async_trait;
use hermod_formats::records::{
    manner::{JsonLayout, LineEnd, Quote},
    told,
};
use hermod_sdk::{
    Confirms, ConnectorConfig, ConnectorError, Dataset, Finding, Locality, Message, Position,
    Problems, Read, ReadLimit, Repeats, Source, SourceConnector, SourceContext, SourceReport, Spec,
    Stability,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{
    super::{
        bucket::Bucket,
        service::{ObjectService, Road},
    },
    advice,
    position::ObjectPlace,
    reader::Reader,
    rules::{ObjectOrder, ObjectRecords, ObjectTrouble, Rules},
};
use crate::file::ReadMode;

/// Configuration of a source that reads objects.
///
/// What stands in an object is found by looking at its beginning: how it is compressed and encoded, what ends its lines, and
/// how its records stand there. Each of these has a key, which then holds without a look.
#[allow(
    clippy::struct_excessive_bools,
    reason = "each is a key of documents, on or off"
)]
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(extend("additionalProperties" = false))]
#[non_exhaustive]
pub struct ObjectSourceConfig<S> {
    /// Where the objects are.
    #[serde(flatten)]
    pub service: S,
    /// What names of objects begin with that are read, folders included.
    #[serde(default)]
    #[schemars(example = &"orders/")]
    pub key_prefix: String,
    /// What names of objects end with that are read, such as `.csv.gz`. Without it all are read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub suffix: Option<String>,
    /// What a record is.
    #[serde(default)]
    pub format: ObjectRecords,
    /// In which order objects are read, and by what a new one is known.
    #[serde(default)]
    pub order: ObjectOrder,
    /// Whether the source ends when all objects are read, or waits for more.
    #[serde(default)]
    pub mode: ReadMode,
    /// Time between two looks for new objects.
    #[serde(default = "default_poll_interval_ms")]
    #[schemars(range(min = 1, max = 86_400_000), extend("x-unit" = "ms"))]
    pub poll_interval_ms: u64,
    /// What happens at an object that cannot be read: it is archived, forbidden, damaged, not what `format` says, or has a record that is too long.
    /// `skip` writes a dead letter that names it and continues with the next object.
    #[serde(default)]
    pub on_trouble: ObjectTrouble,
    /// CSV: the one character between fields (`\t` is a tab), or that and a space. Without it the object says.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 2), extend("x-group" = "CSV"))]
    pub delimiter: Option<String>,
    /// CSV: what stands around fields that hold delimiters or line breaks. Without it the object says.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-group" = "CSV"))]
    pub quote: Option<Quote>,
    /// CSV: whether each object has a row of column names.
    #[serde(default = "yes")]
    #[schemars(extend("x-group" = "CSV"))]
    pub has_header: bool,
    /// CSV: the line with the column names, counted from 1; the lines above it are left out. Without it the object says.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1), extend("x-group" = "CSV"))]
    pub header_line: Option<u32>,
    /// CSV: names of the columns of objects without a header; without them they are `column_1`, `column_2`, …
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(inner(length(min = 1)), extend("x-group" = "CSV"))]
    pub columns: Vec<String>,
    /// CSV: whether a field of no characters is null. An empty text in quotes stays an empty text.
    #[serde(default)]
    #[schemars(extend("x-group" = "CSV"))]
    pub null_if_empty: bool,
    /// CSV: whether the apostrophe that keeps text like `=1+1` from being run by a spreadsheet is taken off again, as the sink
    /// puts it there.
    #[serde(default = "yes")]
    #[schemars(extend("x-group" = "CSV"))]
    pub guarded_formulas: bool,
    /// CSV: whether numbers have a decimal comma (`1.234,56`). Without it the object says. The fields stay as they are;
    /// messages say so in their metadata (`decimal_comma`), and conditions compare by it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-group" = "CSV"))]
    pub decimal_comma: Option<bool>,
    /// Workbooks: name of the sheet that is read. Without it, the first one that is not empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), extend("x-group" = "CSV"))]
    pub sheet: Option<String>,
    /// NDJSON: how the values stand in an object. Without it the object says.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-advanced" = true))]
    pub json_layout: Option<JsonLayout>,
    /// Encoding of the text, by its name on the web: `utf-8`, `utf-16le`, `windows-1252`, `shift_jis`, … Without it the object
    /// says, if it is UTF-8, UTF-16 or Windows-1252.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), example = &"windows-1252", extend("x-advanced" = true))]
    pub encoding: Option<String>,
    /// What ends a line. Without it the object says.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-advanced" = true))]
    pub line_end: Option<LineEnd>,
    /// Dotted path of the field that becomes the ordering key. A record without it has no key, and its order is kept over the
    /// whole stream.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), extend("x-advanced" = true))]
    pub key_field: Option<String>,
    /// Longest record that is read.
    #[serde(default = "default_record_bytes_max")]
    #[schemars(range(min = 1, max = 16_777_216), extend("x-unit" = "bytes", "x-advanced" = true))]
    pub record_bytes_max: usize,
    /// The way there.
    #[serde(flatten)]
    pub road: Road,
}

fn yes() -> bool {
    true
}

fn default_poll_interval_ms() -> u64 {
    30_000
}

fn default_record_bytes_max() -> usize {
    1 << 20
}

impl<S: ObjectService> ObjectSourceConfig<S> {
    /// Returns the defaults for a place.
    pub fn new(service: S) -> Self {
        Self {
            service,
            key_prefix: String::new(),
            suffix: None,
            format: ObjectRecords::default(),
            order: ObjectOrder::default(),
            mode: ReadMode::default(),
            poll_interval_ms: default_poll_interval_ms(),
            on_trouble: ObjectTrouble::default(),
            delimiter: None,
            quote: None,
            has_header: true,
            header_line: None,
            columns: Vec::new(),
            null_if_empty: false,
            guarded_formulas: true,
            decimal_comma: None,
            sheet: None,
            json_layout: None,
            encoding: None,
            line_end: None,
            key_field: None,
            record_bytes_max: default_record_bytes_max(),
            road: Road::default(),
        }
    }

    fn bucket(&self) -> Result<Bucket, ConnectorError> {
        self.service.open(&self.road)
    }

    fn rules(&self) -> Rules {
        Rules {
            prefix: self.key_prefix.clone(),
            suffix: self.suffix.clone().unwrap_or_default(),
            format: self.format,
            told: told::Told {
                separator: self.delimiter.as_deref().and_then(told::separator),
                quote: self.quote,
                has_header: self.has_header,
                header_line: self.header_line,
                columns: self.columns.clone(),
                null_if_empty: self.null_if_empty,
                guarded_formulas: self.guarded_formulas,
                decimal_comma: self.decimal_comma,
                json_layout: self.json_layout,
                encoding: self.encoding.as_deref().and_then(told::encoding),
                line_end: self.line_end,
                names: told::Names {
                    json: "ndjson",
                    raw: "raw",
                },
                ..told::Told::nothing(self.format.text())
            },
            sheet: self.sheet.clone(),
            order: self.order,
            mode: self.mode,
            poll_interval_ms: self.poll_interval_ms,
            on_trouble: self.on_trouble,
            key_field: self.key_field.clone(),
            record_bytes_max: self.record_bytes_max,
        }
    }
}

impl<S: ObjectService> ConnectorConfig for ObjectSourceConfig<S> {
    fn check(&self, problems: &mut Problems) {
        self.service.check(problems);
        self.rules().check(problems);
        if let Some(delimiter) = &self.delimiter {
            told::check_separator(delimiter, problems);
        }
        if let Some(name) = &self.encoding {
            told::check_encoding(name, problems);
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

/// Reads the records of objects, as they come.
pub struct ObjectSource<S>(Reader, PhantomData<fn() -> S>);

#[async_trait]
impl<S: ObjectService> Source for ObjectSource<S> {
    /// # Cancel safety
    /// What a dropped future has asked the service for is there for the next read.
    async fn read(&mut self, limit: ReadLimit) -> Result<Read, ConnectorError> {
        self.0.read(limit).await
    }

    fn mark_each(&mut self, each: bool) {
        self.0.marks_each = each;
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
    const SPEC: Spec = Spec {
        kind: S::KIND,
        title: S::TITLE,
        summary: S::SOURCE,
        stability: Stability::Experimental,
        locality: Locality::Any,
        confirms: Confirms::Durable,
        repeats: Repeats::AtLeastOnce,
        rereadable: true,
        partial: false,
    };
    type Config = ObjectSourceConfig<S>;
    type At = ObjectPlace;
    const VERIFIED: Option<&'static str> = Some(S::VERIFIED);

    async fn open(
        config: Self::Config,
        position: Option<Position>,
        cx: SourceContext,
    ) -> Result<Self, ConnectorError> {
        let bucket = config.bucket()?;
        let reader = Reader::new(bucket, config.rules(), position.as_ref(), cx.generation)?;
        Ok(Self(reader, PhantomData))
    }

    async fn probe(config: &Self::Config) -> Result<(), ConnectorError> {
        advice::probe(&config.bucket()?, &config.rules()).await
    }

    async fn check(config: &Self::Config) -> Result<Vec<Finding>, ConnectorError> {
        advice::of(&config.bucket()?, &config.rules()).await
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
        messages: usize,
    ) -> Result<Vec<Message>, ConnectorError> {
        advice::sample(config.bucket()?, config.rules(), dataset, messages).await
    }
}
