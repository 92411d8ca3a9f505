//! What a format is: a decoder, an encoder, or both, each with its settings.

use std::{future::Future, pin::Pin, sync::Arc};

use hermod_sdk::{
    ConnectorConfig, ConnectorError, Message, Metadata, Problems, TransformError, schema_of,
    validate,
};
use serde_json::{Map, Value};

use crate::{
    FORMATS, packing,
    packing::Packing,
    records::{manner::Compression, sample::compression},
};

/// Makes messages of one: none, one or several.
pub trait Decoder: Send + Sync {
    /// Decodes one message.
    ///
    /// # Errors
    /// Why it cannot be decoded at all; it goes to the dead letters as it came.
    fn decode(&self, message: &Message, out: &mut Decoded) -> Result<(), TransformError>;

    /// Returns whether it is also given deletions and events of whole tables, which have no payload. Otherwise they enter as they are.
    fn takes_changes(&self) -> bool {
        false
    }

    /// Returns whether a message may hold far more than it takes, since it is compressed or its schema multiplies it. The engine decodes such a one by itself.
    fn is_packed(&self, message: &Message) -> bool {
        compression(&message.payload.head(16)) != Compression::None
    }

    /// Gets what decoding this message needs from elsewhere, such as a schema. Most formats need nothing.
    ///
    /// An error says what keeps it from that now: the engine shows it, waits and asks again.
    fn prepare<'a>(&'a self, message: &'a Message) -> Option<Preparing<'a>> {
        let _ = message;
        None
    }
}

/// What a format gets from elsewhere.
pub type Preparing<'a> = Pin<Box<dyn Future<Output = Result<(), ConnectorError>> + Send + 'a>>;

/// Puts a message's payload into a format.
pub trait Encoder: Send + Sync {
    /// Encodes one message.
    ///
    /// # Errors
    /// Why it does not go into the format; it becomes a dead letter.
    fn encode(&self, message: Message) -> Result<Message, TransformError>;

    /// Returns whether it also has a form for deletions and events of whole tables, which have no payload. Otherwise they go to
    /// the sink as they are.
    fn takes_changes(&self) -> bool {
        false
    }

    /// Gets what encoding needs from elsewhere, such as the number of a schema. Most formats need nothing.
    ///
    /// An error says what keeps it from that now: the engine shows it, waits and asks again.
    fn prepare(&self) -> Option<Preparing<'_>> {
        None
    }
}

/// Settings of a decoder: what stands beside `format` under `decode`. They hold no secrets, for they are kept with what
/// waits in the log.
pub trait DecoderConfig: ConnectorConfig {
    /// Makes the decoder.
    fn decoder(self) -> Arc<dyn Decoder>;
}

/// Settings of an encoder: what stands beside `format` under `encode`. They hold no secrets, as those of a decoder.
pub trait EncoderConfig: ConnectorConfig {
    /// Makes the encoder.
    fn encoder(self) -> Arc<dyn Encoder>;
}

/// A format in the ordered list of formats.
#[derive(Clone, Copy)]
#[non_exhaustive]
pub struct Format {
    /// Its name in documents.
    pub name: &'static str,
    /// Its name for people.
    pub title: &'static str,
    /// What it is, in one sentence.
    pub summary: &'static str,
    /// How messages are made of it.
    pub decode: Option<Side<dyn Decoder>>,
    /// How messages are put into it.
    pub encode: Option<Side<dyn Encoder>>,
}

/// One direction of a format.
pub struct Side<T: ?Sized + 'static> {
    schema: fn() -> Value,
    example: fn() -> Value,
    make: fn(&Value, &Value) -> Result<Arc<T>, Problems>,
}

impl<T: ?Sized> Clone for Side<T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T: ?Sized> Copy for Side<T> {}

impl<T: ?Sized> Side<T> {
    /// Returns the JSON Schema of the settings.
    pub fn schema(&self) -> Value {
        let mut schema = (self.schema)();
        packing::describe(&mut schema);
        schema
    }

    /// Returns example settings.
    pub fn example(&self) -> Value {
        (self.example)()
    }
}

impl Format {
    /// Makes a format that neither decodes nor encodes yet.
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
        self.decode = Some(Side {
            schema: schema_of::<T>,
            example: T::example,
            make: |schema, settings| Ok(validate::<T>(schema, settings)?.decoder()),
        });
        self
    }

    /// Adds the encoder.
    #[must_use]
    pub const fn encodes<T: EncoderConfig>(mut self) -> Self {
        self.encode = Some(Side {
            schema: schema_of::<T>,
            example: T::example,
            make: |schema, settings| Ok(validate::<T>(schema, settings)?.encoder()),
        });
        self
    }
}

/// Makes the decoder that a document asks for: its `format`, and the settings beside that.
///
/// # Errors
/// Every problem at once.
pub fn decoder(settings: &Map<String, Value>) -> Result<Arc<dyn Decoder>, Problems> {
    make(
        settings,
        "decoded",
        |format| format.decode,
        packing::unpacking,
    )
}

/// Makes the encoder that a document asks for: its `format`, and the settings beside that.
///
/// # Errors
/// Every problem at once.
pub fn encoder(settings: &Map<String, Value>) -> Result<Arc<dyn Encoder>, Problems> {
    make(
        settings,
        "encoded",
        |format| format.encode,
        packing::packing,
    )
}

fn make<T: ?Sized>(
    settings: &Map<String, Value>,
    done: &str,
    side: fn(&Format) -> Option<Side<T>>,
    packed: fn(Arc<T>, Packing) -> Arc<T>,
) -> Result<Arc<T>, Problems> {
    let mut settings = settings.clone();
    let name = settings.shift_remove("format");
    let found = FORMATS
        .iter()
        .find(|format| name.as_ref().and_then(Value::as_str) == Some(format.name));
    if let Some(side) = found.and_then(side) {
        let packing = packing::take(&mut settings);
        // Both keys are taken out by now; they are in the schema so that a misspelling of them gets its suggestion.
        let mut schema = side.schema();
        schema["properties"]["format"] = serde_json::json!({"type": "string"});
        let made = (side.make)(&schema, &Value::Object(settings));
        return match (made, packing) {
            (Ok(made), Ok(None)) => Ok(made),
            (Ok(made), Ok(Some(packing))) => Ok(packed(made, packing)),
            (Ok(_), Err(problems)) | (Err(problems), Ok(_)) => Err(problems),
            (Err(mut problems), Err(others)) => {
                problems.add_below("", others);
                Err(problems)
            }
        };
    }
    let known = FORMATS.iter().filter(|format| side(format).is_some());
    let known: Vec<&str> = known.map(|format| format.name).collect();
    let known = known.join("`, `");
    let mut problems = Problems::default();
    match name {
        None => problems.add("", format!("`format` is missing; there are `{known}`")),
        Some(_) => problems.add(
            "/format",
            format!("is no format that can be {done}; there are `{known}`"),
        ),
    }
    Err(problems)
}

/// What a decoder makes of one message.
#[derive(Debug, Default)]
pub struct Decoded {
    parts: Vec<Part>,
    bytes: usize,
}

/// One of the messages that were made of one.
#[derive(Debug)]
#[non_exhaustive]
pub struct Part {
    /// The message.
    pub message: Message,
    /// Why it goes to the dead letters, as far as it could be decoded, while the others go on.
    pub broken: Option<String>,
}

impl Decoded {
    /// Most messages that are made of one: sinks are given them together (I9).
    pub const MESSAGES_MAX: usize = 100_000;

    /// Most bytes of them (I9). One of them must fit into a segment of the log as a dead letter.
    pub const BYTES_MAX: usize = 32 << 20;

    /// Most bytes of them that are kept as parsed JSON.
    const PARSED_BYTES_MAX: usize = 1 << 20;

    /// Lets a message go on.
    ///
    /// # Errors
    /// There are too many; the decoder passes the error on.
    pub fn push(&mut self, message: Message) -> Result<(), TransformError> {
        self.add(Part {
            message,
            broken: None,
        })
    }

    /// Sends a part of the message to the dead letters, as far as it could be decoded.
    ///
    /// # Errors
    /// As [`Decoded::push`].
    pub fn push_broken(&mut self, message: Message, reason: String) -> Result<(), TransformError> {
        self.add(Part {
            message,
            broken: Some(reason),
        })
    }

    fn add(&mut self, mut part: Part) -> Result<(), TransformError> {
        self.bytes += part.message.size();
        if self.parts.len() >= Self::MESSAGES_MAX || self.bytes > Self::BYTES_MAX {
            let (most, mib) = (Self::MESSAGES_MAX, Self::BYTES_MAX >> 20);
            return Err(TransformError::new(format!(
                "holds more than {most} messages, or more than {mib} MiB of them; send it in parts"
            )));
        }
        // I9: parsed JSON takes up to 50 times its text, so large output waits as text.
        if self.bytes > Self::PARSED_BYTES_MAX {
            part.message.payload.freeze();
            part.message.payload = part.message.payload.unread();
        }
        self.parts.push(part);
        Ok(())
    }

    /// Takes everything out, in order. Where there are several, each has an id of its own: that of the message that they
    /// were made of, and its place among them.
    pub fn take(&mut self) -> Vec<Part> {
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

/// Notes what a payload is by now, where a message says what it was.
pub(crate) fn label(message: &mut Message, media_type: &'static str) {
    let metadata = &mut message.metadata;
    if metadata.get(Metadata::CONTENT_TYPE).is_some() {
        metadata.set(Metadata::CONTENT_TYPE, media_type);
    }
}

/// Makes a message whose payload says all of it: it is no event of a table any more, and no row.
pub(crate) fn plain(message: Message, payload: Value, media_type: &'static str) -> Message {
    let headers = message.headers().to_vec();
    let metadata = message.metadata.iter();
    let metadata = metadata.map(|(name, value)| (name.clone(), value.clone()));
    let mut plain = Message {
        metadata: metadata.collect(),
        payload: payload.into(),
        ..message
    };
    label(&mut plain, media_type);
    for (name, value) in headers {
        let is_type = name.eq_ignore_ascii_case(CONTENT_TYPE_HEADER);
        let value = if is_type { media_type.into() } else { value };
        plain = plain.with_header(name, value);
    }
    plain
}

/// The header that says what a payload is.
pub(crate) const CONTENT_TYPE_HEADER: &str = "content-type";
