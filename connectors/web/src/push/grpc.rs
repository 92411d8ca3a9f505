//! The `grpc` source: ingests each `SourceService.Publish` call as one message.

mod request;

use bytes::Bytes;
use hermod_sdk::{
    ConfigProblems, ConnectorConfig, ConnectorError, ConnectorLocality, ConnectorSpec,
    ConnectorStability, DeliveryGuarantee, Message, Operation, Payload, PushConnector,
    PushProtocol, PushRejection, PushRequest, PushSource, Secret, SinkDurability, Text,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use self::request::GrpcPublishRequest;
use crate::push::{self, api_key::ApiKey, key::field_key, malformed, verified::VerifiedBody};

/// Prefix of the metadata keys that are reserved for the engine.
const RESERVED_PREFIX: &str = "_hermod_";

/// Call metadata that carries the message ID if the request has no `id`.
const ID_METADATA: &str = "idempotency-key";

/// Configuration of the `grpc` source.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct GrpcConfig {
    /// Path that requests specify, with or without a leading slash. A request without a path uses
    /// `/grpc/default`.
    #[serde(default = "default_path")]
    #[schemars(length(min = 1, max = 200), example = &"/orders")]
    pub path: String,
    /// API key that each request must send in the metadata, as `x-api-key: KEY` or
    /// `authorization: Bearer KEY`. If unset, requests are not authenticated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub api_key: Option<Secret>,
    /// Maximum size of a request. Larger requests are rejected with `OUT_OF_RANGE`.
    #[serde(default = "push::default_body_bytes_max")]
    #[schemars(range(min = 1, max = 16_777_216), extend("x-unit" = "bytes", "x-advanced" = true))]
    pub body_bytes_max: usize,
    /// Dotted path of the JSON payload field to use as the ordering key. A message without this
    /// field has no key, and is ordered with the others that have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), extend("x-advanced" = true))]
    pub key_field: Option<String>,
    /// Entry of the request's `metadata` to use as the ordering key. Cannot be combined with
    /// `key_field`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), extend("x-advanced" = true))]
    pub key_metadata: Option<String>,
}

fn default_path() -> String {
    "/grpc/default".to_owned()
}

impl GrpcConfig {
    fn clean_path(&self) -> &str {
        PushProtocol::Grpc.clean_path(&self.path)
    }
}

impl ConnectorConfig for GrpcConfig {
    fn check(&self, problems: &mut ConfigProblems) {
        push::check_path(self.clean_path(), problems);
        ApiKey::check_configured(self.api_key.as_ref(), problems);
        if self.key_field.is_some() && self.key_metadata.is_some() {
            problems.add(
                "/key_metadata",
                "cannot be combined with `key_field`. Set only one of them",
            );
        }
    }

    fn example() -> Value {
        json!({
            "path": "/orders",
            "api_key": "${env:ORDERS_API_KEY}",
            "key_field": "customer.id",
        })
    }
}

/// An open gRPC source. It authenticates and decodes requests; the engine appends the messages and
/// responds.
///
/// It receives the encoded `PublishRequest` as the body and the gRPC metadata as the headers. The
/// bytes of `payload` (or `after`) and `before` are preserved unchanged.
pub struct GrpcSource {
    config: GrpcConfig,
    path: Text,
    api_key: Option<ApiKey>,
}

impl GrpcSource {
    fn build_message(&self, request: GrpcPublishRequest) -> Result<Message, PushRejection> {
        check_id(&request.id)?;
        let operation = parse_operation(&request.operation)?;
        for (name, image) in [
            ("`payload`", &request.payload),
            ("`after`", &request.after),
            ("`before`", &request.before),
        ] {
            push::check_nesting(name, image)?;
        }
        let mut payload = Payload::from(match (request.payload, request.after) {
            (payload, after) if after.is_empty() => payload,
            (payload, after) if payload.is_empty() => after,
            _ => return Err(malformed("set only one of `payload` and `after`")),
        });
        let needs_row = match operation {
            Operation::Create | Operation::Update | Operation::Snapshot => true,
            Operation::Event | Operation::Delete => false,
        };
        if needs_row && payload.is_empty() {
            let name = operation.name();
            return Err(malformed(format!("`{name}` requires `after` or `payload`")));
        }
        if request
            .metadata
            .keys()
            .any(|name| name.starts_with(RESERVED_PREFIX))
        {
            let message = format!("`metadata` keys must not start with `{RESERVED_PREFIX}`");
            return Err(malformed(message));
        }
        let key = match (&self.config.key_metadata, &self.config.key_field) {
            (Some(name), _) => {
                let text = request.metadata.get(name);
                text.map(|text| Bytes::copy_from_slice(text.as_bytes()))
            }
            (None, Some(field)) => field_key(&mut payload, field),
            (None, None) => None,
        };
        let table = match request.table {
            table if table.is_empty() => self.path.clone(),
            table => Text::from(table),
        };
        let id = Text::from(request.id);
        let mut message = Message::new(id, payload)
            .with_operation(operation)
            .with_table(table);
        message.schema = Text::from(request.schema);
        message.before = Some(request.before).filter(|before| !before.is_empty());
        message.key = key;
        message.metadata = request
            .metadata
            .into_iter()
            .map(|(name, value)| (name.into(), value.into()))
            .collect();
        Ok(message)
    }
}

impl PushSource for GrpcSource {
    fn path(&self) -> &str {
        &self.path
    }

    fn body_bytes_max(&self) -> usize {
        self.config.body_bytes_max
    }

    fn accept(
        &self,
        request: &PushRequest<'_>,
        body: Bytes,
    ) -> Result<Vec<Message>, PushRejection> {
        let body = VerifiedBody::verify(&self.api_key, request, body, self.body_bytes_max())?;
        let decoded = GrpcPublishRequest::parse(body)?;
        let mut message = self.build_message(decoded)?;
        if message.id.is_empty() {
            message.id = push::message_id(request.headers, ID_METADATA)?;
        }
        Ok(vec![message])
    }
}

/// Validates a message ID. If it is empty, the engine generates one and counts the message as
/// having no client-supplied ID.
fn check_id(id: &str) -> Result<(), PushRejection> {
    if id.len() > push::ID_BYTES_MAX {
        return Err(malformed("`id` is longer than 255 bytes"));
    }
    if id.chars().any(char::is_control) {
        return Err(malformed("`id` contains control characters"));
    }
    Ok(())
}

fn parse_operation(name: &str) -> Result<Operation, PushRejection> {
    if name.is_empty() {
        return Ok(Operation::Event);
    }
    let operation = Operation::ALL
        .into_iter()
        .find(|candidate| candidate.name() == name);
    operation.ok_or_else(|| {
        malformed("`operation` is not one of `create`, `update`, `delete`, `snapshot`, or empty")
    })
}

impl PushConnector for GrpcSource {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "grpc",
        title: "gRPC",
        summary: "Receives each `SourceService.Publish` call as one message, and responds once it is stored.",
        stability: ConnectorStability::Stable,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Accepted,
        repeats: DeliveryGuarantee::AtLeastOnce,
        rereadable: false,
        partial: false,
    };
    const PROTOCOL: PushProtocol = PushProtocol::Grpc;
    type Config = GrpcConfig;

    fn open(config: Self::Config) -> Result<Self, ConnectorError> {
        let path = config.clean_path();
        let key = config.api_key.as_ref();
        let api_key = key.map(|key| ApiKey::open(key, path)).transpose()?;
        Ok(Self {
            path: Text::from(path),
            config,
            api_key,
        })
    }

    fn warning(config: &Self::Config) -> Option<String> {
        config.api_key.is_none().then(|| {
            let path = config.clean_path();
            format!("grpc `{path}` has no `api_key`: anyone who can reach it can send messages")
        })
    }
}

#[cfg(test)]
mod tests;
