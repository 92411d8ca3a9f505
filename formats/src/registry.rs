//! The `registry` format: messages that reference a schema registry by schema ID, as written by
//! Kafka serializers.

mod change_events;
mod client;
mod frame;

use std::sync::{Arc, OnceLock};

use hermod_schemas::{Schema, SchemaDefinition, SchemaKind};
use hermod_sdk::{ConfigProblems, ConnectorConfig, Message, Secret, TransformError};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use url::Url;

use crate::{
    Decoder, DecoderConfig, DecoderOutput, Encoder, EncoderConfig, Format, FormatPrepareFuture,
    schema_codec,
};
use change_events::ChangeEventDecoder;
use client::{RegistryEndpoint, SchemaRegistryClient};
use frame::RegistryFrame;

pub(crate) const FORMAT: Format = Format::new(
    "registry",
    "Schema registry",
    "Avro, Protobuf or JSON messages whose schema is stored in a Confluent-compatible schema registry.",
)
.decodes::<RegistryDecoding>()
.encodes::<RegistryEncoding>();

/// Options for `decode` with the `registry` format.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct RegistryDecoding {
    /// The URL of the schema registry.
    #[schemars(with = "String", example = &"https://registry.example.com")]
    #[serde(deserialize_with = "deserialize_url")]
    pub url: Url,
    /// The username or API key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub username: Option<String>,
    /// The password, as a secret reference: `${env:NAME}` or `${file:PATH}`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password: Option<Secret>,
    /// The envelope that messages have. With `debezium`, Avro change events and their keys are
    /// decoded to row changes, as by the `debezium` format.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub envelope: Option<RegistryEnvelope>,
}

/// An envelope around the messages of a topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum RegistryEnvelope {
    /// Debezium's change events.
    Debezium,
}

/// Options for `encode` with the `registry` format.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct RegistryEncoding {
    /// The URL of the schema registry.
    #[schemars(with = "String", example = &"https://registry.example.com")]
    #[serde(deserialize_with = "deserialize_url")]
    pub url: Url,
    /// The username or API key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub username: Option<String>,
    /// The password, as a secret reference: `${env:NAME}` or `${file:PATH}`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password: Option<Secret>,
    /// The subject to register the schema under. For the values of a topic, use `TOPIC-value`.
    #[schemars(length(min = 1), example = &"orders-value")]
    pub subject: String,
    /// The schema type.
    #[serde(rename = "type")]
    pub kind: RegisteredKind,
    /// The schema to encode messages with. It is registered if it does not exist yet.
    #[schemars(length(min = 1))]
    pub schema: String,
    /// Protobuf: the fully qualified message name. Defaults to the first message in the file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1))]
    pub message: Option<String>,
}

/// The type of a schema in a registry.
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

/// Deserializes a URL. Unlike the default, the error does not quote the value, which may contain a
/// password (I10).
fn deserialize_url<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Url, D::Error> {
    let text = String::deserialize(deserializer)?;
    Url::parse(&text)
        .map_err(|error| serde::de::Error::custom(format!("`url` is not a valid URL: {error}")))
}

fn check_endpoint(url: &Url, password: Option<&Secret>, problems: &mut ConfigProblems) {
    if !matches!(url.scheme(), "http" | "https") {
        problems.add("/url", "must be an HTTP or HTTPS URL");
    }
    if !url.username().is_empty() || url.password().is_some() {
        problems.add(
            "/url",
            "must not contain credentials; use `username` and `password` instead",
        );
    }
    if password.is_some_and(|password| password.literal().is_some_and(|text| !text.is_empty())) {
        let message = "must be a secret reference, `${env:NAME}` or `${file:PATH}`, because these settings \
         are stored in the log with buffered messages";
        problems.add("/password", message);
    }
}

impl ConnectorConfig for RegistryDecoding {
    fn check(&self, problems: &mut ConfigProblems) {
        check_endpoint(&self.url, self.password.as_ref(), problems);
    }

    fn example() -> Value {
        json!({"url": "https://registry.example.com"})
    }
}

impl ConnectorConfig for RegistryEncoding {
    fn check(&self, problems: &mut ConfigProblems) {
        check_endpoint(&self.url, self.password.as_ref(), problems);
        schema_codec::check(&self.definition(), problems);
    }

    fn example() -> Value {
        json!({
            "url": "https://registry.example.com", "subject": "orders-value",
            "type": "avro", "schema": "\"string\"",
        })
    }
}

impl RegistryEncoding {
    fn definition(&self) -> SchemaDefinition {
        let definition = SchemaDefinition::new(self.kind.schema(), &*self.schema);
        match &self.message {
            Some(message) => definition.with_message(message),
            None => definition,
        }
    }
}

impl DecoderConfig for RegistryDecoding {
    fn decoder(self) -> Arc<dyn Decoder> {
        let endpoint = RegistryEndpoint::new(self.url, self.username, self.password);
        let decoder = RegistryDecoder(SchemaRegistryClient::shared(endpoint));
        match self.envelope {
            Some(RegistryEnvelope::Debezium) => Arc::new(ChangeEventDecoder(decoder)),
            None => Arc::new(decoder),
        }
    }
}

impl EncoderConfig for RegistryEncoding {
    fn encoder(self) -> Arc<dyn Encoder> {
        let definition = self.definition();
        let endpoint = RegistryEndpoint::new(self.url, self.username, self.password);
        Arc::new(RegistryEncoder {
            schema: Schema::compile(&definition).map_err(|error| error.message),
            definition,
            subject: self.subject,
            client: SchemaRegistryClient::shared(endpoint),
            id: OnceLock::new(),
        })
    }
}

struct RegistryDecoder(Arc<SchemaRegistryClient>);

impl Decoder for RegistryDecoder {
    fn decode(&self, message: &Message, out: &mut DecoderOutput) -> Result<(), TransformError> {
        let data = message.payload.bytes();
        let frame = RegistryFrame::parse(message.headers(), &data)?;
        let schema = self.0.schema(&frame.id).map_err(TransformError::new)?;
        let (path, data) = frame.split_message_path(&schema)?;
        let selected = path.and_then(|path| schema.message_at(&path));
        let schema = selected.as_ref().unwrap_or(&*schema);
        out.push(schema_codec::decode(message, schema, data)?)
    }

    fn is_packed(&self, message: &Message) -> bool {
        let data = message.payload.bytes();
        let Ok(frame) = RegistryFrame::parse(message.headers(), &data) else {
            return false;
        };
        // Unknown until the schema has been fetched, so assume that it expands.
        if !self.0.is_cached(&frame.id) {
            return true;
        }
        let Ok(schema) = self.0.schema(&frame.id) else {
            return false;
        };
        frame.split_message_path(&schema).is_ok_and(|(path, data)| {
            match path.and_then(|path| schema.message_at(&path)) {
                Some(schema) => schema.expands(data),
                None => schema.expands(data),
            }
        })
    }

    fn prepare<'a>(&'a self, message: &'a Message) -> Option<FormatPrepareFuture<'a>> {
        let data = message.payload.bytes();
        let id = RegistryFrame::parse(message.headers(), &data).ok()?.id;
        if self.0.is_cached(&id) {
            return None;
        }
        Some(Box::pin(async move { self.0.fetch(id).await }))
    }
}

struct RegistryEncoder {
    schema: Result<Schema, String>,
    definition: SchemaDefinition,
    subject: String,
    client: Arc<SchemaRegistryClient>,
    id: OnceLock<u32>,
}

impl Encoder for RegistryEncoder {
    fn encode(&self, mut message: Message) -> Result<Message, TransformError> {
        let schema = self.schema.as_ref();
        let schema = schema.map_err(|flaw| TransformError::new(format!("the schema {flaw}")))?;
        let Some(id) = self.id.get() else {
            return Err(TransformError::new("the schema is not registered yet"));
        };
        let data = schema_codec::encode(&mut message, schema)?;
        message.payload = frame::write(*id, schema.message_path().as_deref(), &data).into();
        Ok(message)
    }

    fn prepare(&self) -> Option<FormatPrepareFuture<'_>> {
        if self.id.get().is_some() {
            return None;
        }
        Some(Box::pin(async move {
            let id = self
                .client
                .register(&self.subject, &self.definition)
                .await?;
            self.id.get_or_init(|| id);
            Ok(())
        }))
    }
}

#[cfg(test)]
mod tests;
