//! The definition of a format: a decoder, an encoder, or both, each with its settings.

use std::{future::Future, pin::Pin, sync::Arc};

use hermod_sdk::{
    ConfigProblems, ConnectorConfig, ConnectorError, Message, MessageMetadata, TransformError,
    schema_of, validate,
};
use serde_json::{Map, Value};

use crate::{
    FORMATS, compression,
    compression::PayloadCompression,
    records::{detected::Compression, sample::compression},
};

/// Decodes a message into zero or more messages.
pub trait Decoder: Send + Sync {
    /// Decodes one message.
    ///
    /// # Errors
    /// Fails if the message cannot be decoded at all. It is then dead-lettered unchanged.
    fn decode(&self, message: &Message, out: &mut DecoderOutput) -> Result<(), TransformError>;

    /// Returns whether the decoder also receives deletes and table events, which have no payload.
    /// Otherwise they bypass it.
    fn takes_changes(&self) -> bool {
        false
    }

    /// Returns whether a message can expand far beyond its size, because it is compressed or its
    /// schema amplifies it. The engine decodes such messages one at a time.
    fn is_packed(&self, message: &Message) -> bool {
        compression(&message.payload.head(16)) != Compression::None
    }

    /// Fetches external resources needed to decode this message, such as a schema. Most formats
    /// need none.
    ///
    /// On error, the engine reports it, waits and retries.
    fn prepare<'a>(&'a self, message: &'a Message) -> Option<FormatPrepareFuture<'a>> {
        let _ = message;
        None
    }
}

/// A future that fetches a format's external resources.
pub type FormatPrepareFuture<'a> =
    Pin<Box<dyn Future<Output = Result<(), ConnectorError>> + Send + 'a>>;

/// Encodes a message's payload in a format.
pub trait Encoder: Send + Sync {
    /// Encodes one message.
    ///
    /// # Errors
    /// Fails if the format cannot represent the message, which then becomes a dead letter.
    fn encode(&self, message: Message) -> Result<Message, TransformError>;

    /// Returns whether the encoder can also represent deletes and table events, which have no
    /// payload. Otherwise they reach the sink unchanged.
    fn takes_changes(&self) -> bool {
        false
    }

    /// Fetches external resources needed for encoding, such as a schema ID. Most formats need none.
    ///
    /// On error, the engine reports it, waits and retries.
    fn prepare(&self) -> Option<FormatPrepareFuture<'_>> {
        None
    }
}

/// Settings of a decoder: the keys next to `format` under `decode`. They must not contain secrets,
/// because they are stored in the log with the backlog.
pub trait DecoderConfig: ConnectorConfig {
    /// Builds the decoder.
    fn decoder(self) -> Arc<dyn Decoder>;
}

/// Settings of an encoder: the keys next to `format` under `encode`. Like decoder settings, they
/// must not contain secrets.
pub trait EncoderConfig: ConnectorConfig {
    /// Builds the encoder.
    fn encoder(self) -> Arc<dyn Encoder>;
}

/// An entry in the list of formats.
#[derive(Clone, Copy)]
#[non_exhaustive]
pub struct Format {
    /// Name used in workflow documents.
    pub name: &'static str,
    /// Display name.
    pub title: &'static str,
    /// One-sentence description.
    pub summary: &'static str,
    /// The decoder, if the format has one.
    pub decode: Option<CodecFactory<dyn Decoder>>,
    /// The encoder, if the format has one.
    pub encode: Option<CodecFactory<dyn Encoder>>,
}

/// Builds a format's decoder or encoder from its settings.
pub struct CodecFactory<T: ?Sized + 'static> {
    schema: fn() -> Value,
    example: fn() -> Value,
    build: fn(&Value, &Value) -> Result<Arc<T>, ConfigProblems>,
}

impl<T: ?Sized> Clone for CodecFactory<T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T: ?Sized> Copy for CodecFactory<T> {}

impl<T: ?Sized> CodecFactory<T> {
    /// Returns the JSON Schema of the settings.
    pub fn schema(&self) -> Value {
        let mut schema = (self.schema)();
        compression::add_to_schema(&mut schema);
        schema
    }

    /// Returns example settings.
    pub fn example(&self) -> Value {
        (self.example)()
    }
}

impl Format {
    /// Creates a format with no decoder or encoder.
    pub const fn new(name: &'static str, title: &'static str, summary: &'static str) -> Self {
        Self {
            name,
            title,
            summary,
            decode: None,
            encode: None,
        }
    }

    /// Adds the decoder.
    #[must_use]
    pub const fn decodes<T: DecoderConfig>(mut self) -> Self {
        self.decode = Some(CodecFactory {
            schema: schema_of::<T>,
            example: T::example,
            build: |schema, settings| Ok(validate::<T>(schema, settings)?.decoder()),
        });
        self
    }

    /// Adds the encoder.
    #[must_use]
    pub const fn encodes<T: EncoderConfig>(mut self) -> Self {
        self.encode = Some(CodecFactory {
            schema: schema_of::<T>,
            example: T::example,
            build: |schema, settings| Ok(validate::<T>(schema, settings)?.encoder()),
        });
        self
    }
}

/// Builds a decoder from `format` and the settings next to it.
///
/// # Errors
/// Returns all validation errors.
pub fn decoder(settings: &Map<String, Value>) -> Result<Arc<dyn Decoder>, ConfigProblems> {
    build_codec(
        settings,
        "decoded",
        |format| format.decode,
        compression::decompressing,
    )
}

/// Builds an encoder from `format` and the settings next to it.
///
/// # Errors
/// Returns all validation errors.
pub fn encoder(settings: &Map<String, Value>) -> Result<Arc<dyn Encoder>, ConfigProblems> {
    build_codec(
        settings,
        "encoded",
        |format| format.encode,
        compression::compressing,
    )
}

fn build_codec<T: ?Sized>(
    settings: &Map<String, Value>,
    action: &str,
    factory: fn(&Format) -> Option<CodecFactory<T>>,
    wrap: fn(Arc<T>, PayloadCompression) -> Arc<T>,
) -> Result<Arc<T>, ConfigProblems> {
    let mut settings = settings.clone();
    let name = settings.shift_remove("format");
    let found = FORMATS
        .iter()
        .find(|format| name.as_ref().and_then(Value::as_str) == Some(format.name));
    if let Some(factory) = found.and_then(factory) {
        crate::schema_codec::normalize_settings(&mut settings)?;
        let compression = compression::take_setting(&mut settings);
        // Both keys have already been removed; they are in the schema so that misspellings get a
        // suggestion.
        let mut schema = factory.schema();
        schema["properties"]["format"] = serde_json::json!({"type": "string"});
        let codec = (factory.build)(&schema, &Value::Object(settings));
        return match (codec, compression) {
            (Ok(codec), Ok(None)) => Ok(codec),
            (Ok(codec), Ok(Some(compression))) => Ok(wrap(codec, compression)),
            (Ok(_), Err(problems)) | (Err(problems), Ok(_)) => Err(problems),
            (Err(mut problems), Err(compression_problems)) => {
                problems.add_nested("", compression_problems);
                Err(problems)
            }
        };
    }
    let supported = FORMATS.iter().filter(|format| factory(format).is_some());
    let supported: Vec<&str> = supported.map(|format| format.name).collect();
    let supported = supported.join("`, `");
    let mut problems = ConfigProblems::default();
    match name {
        None => problems.add(
            "",
            format!("`format` is missing; expected one of `{supported}`"),
        ),
        Some(_) => problems.add(
            "/format",
            format!("is not a format that can be {action}; expected one of `{supported}`"),
        ),
    }
    Err(problems)
}

/// The output of decoding one message.
#[derive(Debug, Default)]
pub struct DecoderOutput {
    parts: Vec<DecodedPart>,
    bytes: usize,
}

/// One of the messages decoded from an input message.
#[derive(Debug)]
#[non_exhaustive]
pub struct DecodedPart {
    /// The message.
    pub message: Message,
    /// Why this partially decoded message is dead-lettered. The other parts are unaffected.
    pub broken: Option<String>,
}

impl DecoderOutput {
    /// Maximum number of messages decoded from one input, because sinks receive them together (I9).
    pub const MESSAGES_MAX: usize = 100_000;

    /// Maximum total size of those messages (I9). Each must fit into a log segment as a dead
    /// letter.
    pub const BYTES_MAX: usize = 32 << 20;

    /// Maximum total size of the messages that are kept as parsed JSON.
    const PARSED_BYTES_MAX: usize = 1 << 20;

    /// Emits a message.
    ///
    /// # Errors
    /// Fails if the output exceeds its limits. The decoder must propagate the error.
    pub fn push(&mut self, message: Message) -> Result<(), TransformError> {
        self.add(DecodedPart {
            message,
            broken: None,
        })
    }

    /// Dead-letters a part that could only be partially decoded.
    ///
    /// # Errors
    /// See [`DecoderOutput::push`].
    pub fn push_malformed(
        &mut self,
        message: Message,
        reason: String,
    ) -> Result<(), TransformError> {
        self.add(DecodedPart {
            message,
            broken: Some(reason),
        })
    }

    fn add(&mut self, mut part: DecodedPart) -> Result<(), TransformError> {
        self.bytes += part.message.size();
        if self.parts.len() >= Self::MESSAGES_MAX || self.bytes > Self::BYTES_MAX {
            let (max, mib) = (Self::MESSAGES_MAX, Self::BYTES_MAX >> 20);
            return Err(TransformError::new(format!(
                "decodes to more than {max} messages or {mib} MiB. Split it into smaller messages"
            )));
        }
        // I9: parsed JSON can be 50 times the size of its text, so large output is kept as text.
        if self.bytes > Self::PARSED_BYTES_MAX {
            part.message.payload.freeze();
            part.message.payload = part.message.payload.unread();
        }
        self.parts.push(part);
        Ok(())
    }

    /// Takes all parts, in order. If there are several, each gets its own ID: the input message's
    /// ID followed by the part's index.
    pub fn take(&mut self) -> Vec<DecodedPart> {
        self.bytes = 0;
        let mut parts = std::mem::take(&mut self.parts);
        if parts.len() > 1 {
            for (index, part) in parts.iter_mut().enumerate() {
                part.message.id = format!("{}/{index}", part.message.id).into();
            }
        }
        parts
    }
}

/// Updates the content type in the metadata, if the message has one.
pub(crate) fn set_content_type(message: &mut Message, media_type: &'static str) {
    let metadata = &mut message.metadata;
    if metadata.get(MessageMetadata::CONTENT_TYPE).is_some() {
        metadata.set(MessageMetadata::CONTENT_TYPE, media_type);
    }
}

/// Returns a self-contained message with the given payload, which is no longer a table event or a
/// typed row.
pub(crate) fn with_plain_payload(
    message: Message,
    payload: Value,
    media_type: &'static str,
) -> Message {
    let headers = message.headers().to_vec();
    let metadata = message.metadata.iter();
    let metadata = metadata.map(|(name, value)| (name.clone(), value.clone()));
    let mut plain = Message {
        metadata: metadata.collect(),
        payload: payload.into(),
        ..message
    };
    set_content_type(&mut plain, media_type);
    for (name, value) in headers {
        let is_content_type = name.eq_ignore_ascii_case(CONTENT_TYPE_HEADER);
        let value = if is_content_type {
            media_type.into()
        } else {
            value
        };
        plain = plain.with_header(name, value);
    }
    crate::schema_header::remove(&mut plain, crate::schema_header::VALUE);
    plain
}

/// Name of the content type header.
pub(crate) const CONTENT_TYPE_HEADER: &str = "content-type";
