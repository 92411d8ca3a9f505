//! Format `registry`: messages that name their schema by its number in a registry, as serializers for Kafka write them.

mod frame;
mod service;

use std::sync::{Arc, OnceLock};

use hermod_schemas::{Definition, Schema, SchemaKind};
use hermod_sdk::{ConnectorConfig, Message, Problems, Secret, TransformError};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use url::Url;

use crate::{
    Decoded, Decoder, DecoderConfig, Encoder, EncoderConfig, Format, Preparing,
    explained::{self, read, unfit},
};
use frame::Frame;
use service::{Access, Service};

pub(crate) const FORMAT: Format = Format::new(
    "registry",
    "Schema registry",
    "Messages in Avro, Protobuf or JSON whose schema stands in a registry like Confluent's.",
)
.decodes::<RegistryDecoding>()
.encodes::<RegistryEncoding>();

/// Settings of `decode` with the format `registry`.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct RegistryDecoding {
    /// Address of the registry.
    #[schemars(with = "String", example = &"https://registry.example.com")]
    pub url: Url,
    /// User, or key of an API.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub username: Option<String>,
    /// Its password, as a reference: `${env:NAME}` or `${file:PATH}`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password: Option<Secret>,
}

/// Settings of `encode` with the format `registry`.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct RegistryEncoding {
    /// Address of the registry.
    #[schemars(with = "String", example = &"https://registry.example.com")]
    pub url: Url,
    /// User, or key of an API.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub username: Option<String>,
    /// Its password, as a reference: `${env:NAME}` or `${file:PATH}`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password: Option<Secret>,
    /// Under which name the schema is registered; for the values of a topic that is `TOPIC-value`.
    #[schemars(length(min = 1), example = &"orders-value")]
    pub subject: String,
    /// What the schema is written in.
    #[serde(rename = "type")]
    pub kind: RegisteredKind,
    /// The schema that messages are written with. It is registered, unless it is there.
    #[schemars(length(min = 1))]
    pub schema: String,
    /// Protobuf: full name of the message. Without it, it is the first one of the file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1))]
    pub message: Option<String>,
}

/// What a schema of a registry is written in.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum RegisteredKind {
    /// Avro.
    Avro,
    /// JSON Schema.
    Json,
    /// A `.proto` file.
    Protobuf,
}

impl RegisteredKind {
    const fn schema(self) -> SchemaKind {
        match self {
            Self::Avro => SchemaKind::Avro,
            Self::Json => SchemaKind::Json,
            Self::Protobuf => SchemaKind::Protobuf,
        }
    }
}

fn check_access(url: &Url, password: Option<&Secret>, problems: &mut Problems) {
    if !matches!(url.scheme(), "http" | "https") {
        problems.add("/url", "is no address of the web");
    }
    if !url.username().is_empty() || url.password().is_some() {
        problems.add(
            "/url",
            "holds a user or a password; they have keys of their own",
        );
    }
    if password.is_some_and(|password| password.literal().is_some_and(|text| !text.is_empty())) {
        let message = "write a reference, `${env:NAME}` or `${file:PATH}`: these settings are kept with what waits in the log";
        problems.add("/password", message);
    }
}

impl ConnectorConfig for RegistryDecoding {
    fn check(&self, problems: &mut Problems) {
        check_access(&self.url, self.password.as_ref(), problems);
    }

    fn example() -> Value {
        json!({"url": "https://registry.example.com"})
    }
}

impl ConnectorConfig for RegistryEncoding {
    fn check(&self, problems: &mut Problems) {
        check_access(&self.url, self.password.as_ref(), problems);
        explained::check(&self.definition(), problems);
    }

    fn example() -> Value {
        json!({
            "url": "https://registry.example.com", "subject": "orders-value",
            "type": "avro", "schema": "\"string\"",
        })
    }
}

impl RegistryEncoding {
    fn definition(&self) -> Definition {
        let definition = Definition::new(self.kind.schema(), &*self.schema);
        match &self.message {
            Some(message) => definition.with_message(message),
            None => definition,
        }
    }
}

impl DecoderConfig for RegistryDecoding {
    fn decoder(self) -> Arc<dyn Decoder> {
        let access = Access::new(self.url, self.username, self.password);
        Arc::new(Reader(Service::of(access)))
    }
}

impl EncoderConfig for RegistryEncoding {
    fn encoder(self) -> Arc<dyn Encoder> {
        let definition = self.definition();
        let access = Access::new(self.url, self.username, self.password);
        Arc::new(Writer {
            schema: Schema::compile(&definition).map_err(|flaw| flaw.message),
            definition,
            subject: self.subject,
            service: Service::of(access),
            id: OnceLock::new(),
        })
    }
}

struct Reader(Arc<Service>);

impl Decoder for Reader {
    fn decode(&self, message: &Message, out: &mut Decoded) -> Result<(), TransformError> {
        let data = message.payload.bytes();
        let frame = Frame::read(message.headers(), &data)?;
        let schema = self.0.schema(&frame.id).map_err(TransformError::new)?;
        let (path, data) = frame.message_in(&schema)?;
        let document = match path.and_then(|path| schema.message_at(&path)) {
            Some(schema) => schema.decode(data),
            None => schema.decode(data),
        };
        out.push(read(message, document.map_err(|misfit| unfit(&misfit))?))
    }

    fn is_packed(&self, message: &Message) -> bool {
        let data = message.payload.bytes();
        let Ok(frame) = Frame::read(message.headers(), &data) else {
            return false;
        };
        // Nothing can be said before the schema is fetched.
        if !self.0.knows(&frame.id) {
            return true;
        }
        let Ok(schema) = self.0.schema(&frame.id) else {
            return false;
        };
        frame.message_in(&schema).is_ok_and(|(path, data)| {
            match path.and_then(|path| schema.message_at(&path)) {
                Some(schema) => schema.expands(data),
                None => schema.expands(data),
            }
        })
    }

    fn prepare<'a>(&'a self, message: &'a Message) -> Option<Preparing<'a>> {
        let data = message.payload.bytes();
        let id = Frame::read(message.headers(), &data).ok()?.id;
        if self.0.knows(&id) {
            return None;
        }
        Some(Box::pin(async move { self.0.fetch(id).await }))
    }
}

struct Writer {
    schema: Result<Schema, String>,
    definition: Definition,
    subject: String,
    service: Arc<Service>,
    id: OnceLock<u32>,
}

impl Encoder for Writer {
    fn encode(&self, mut message: Message) -> Result<Message, TransformError> {
        let schema = self.schema.as_ref();
        let schema = schema.map_err(|flaw| TransformError::new(format!("the schema {flaw}")))?;
        let Some(id) = self.id.get() else {
            return Err(TransformError::new("its schema is not registered yet"));
        };
        let document = message.payload.value();
        let document = document.map_err(|error| TransformError::new(error.to_string()))?;
        let data = schema.encode(document).map_err(|misfit| unfit(&misfit))?;
        message.payload = frame::write(*id, schema.message_path().as_deref(), &data).into();
        Ok(message)
    }

    fn prepare(&self) -> Option<Preparing<'_>> {
        if self.id.get().is_some() {
            return None;
        }
        Some(Box::pin(async move {
            let id = self
                .service
                .register(&self.subject, &self.definition)
                .await?;
            self.id.get_or_init(|| id);
            Ok(())
        }))
    }
}

#[cfg(test)]
mod tests;
