//! The `graphql` source: ingests the body of each `POST /api/graphql/PATH` as one message.

use bytes::Bytes;
use hermod_sdk::{
    ConfigProblems, ConnectorConfig, ConnectorError, ConnectorLocality, ConnectorSpec,
    ConnectorStability, DeliveryGuarantee, Message, MessageMetadata, Payload, PushConnector,
    PushProtocol, PushRejection, PushRequest, PushSource, Secret, SinkDurability, Text,
};
use http::{HeaderMap, Method};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::push::{
    self, PushBody, api_key::ApiKey, key::field_key, malformed, verified::VerifiedBody,
};

/// Configuration of the `graphql` source.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct GraphqlConfig {
    /// Path of the endpoint under `/api/graphql/`.
    #[schemars(length(min = 1, max = 200), example = &"orders")]
    pub path: String,
    /// API key that each request must send as `X-API-Key: KEY` or `Authorization: Bearer KEY`. If
    /// unset, requests are not authenticated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub api_key: Option<Secret>,
    /// Maximum size of a request body, both before and after decompression. Larger requests are
    /// rejected with status 413.
    #[serde(default = "push::default_body_bytes_max")]
    #[schemars(range(min = 1, max = 16_777_216), extend("x-unit" = "bytes", "x-advanced" = true))]
    pub body_bytes_max: usize,
    /// Header that carries the message ID. Retries with the same value get the same ID, so that
    /// sinks can deduplicate them. If the header is absent, a UUIDv7 is generated.
    #[serde(default = "push::default_id_header")]
    #[schemars(extend("x-advanced" = true))]
    pub id_header: String,
    /// Dotted path of the body field to use as the ordering key, such as `variables.customer.id`. A
    /// message without this field has no key, and is ordered with the others that have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), extend("x-advanced" = true))]
    pub key_field: Option<String>,
    /// Header to use as the ordering key. Cannot be combined with `key_field`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), extend("x-advanced" = true))]
    pub key_header: Option<String>,
}

impl GraphqlConfig {
    fn clean_path(&self) -> &str {
        PushProtocol::Graphql.clean_path(&self.path)
    }
}

impl ConnectorConfig for GraphqlConfig {
    fn check(&self, problems: &mut ConfigProblems) {
        push::check_path(self.clean_path(), problems);
        ApiKey::check_configured(self.api_key.as_ref(), problems);
        push::check_header("/id_header", Some(&self.id_header), problems);
        push::check_header("/key_header", self.key_header.as_ref(), problems);
        if self.key_field.is_some() && self.key_header.is_some() {
            problems.add(
                "/key_header",
                "cannot be combined with `key_field`. Set only one of them",
            );
        }
    }

    fn example() -> Value {
        json!({
            "path": "orders",
            "api_key": "${env:ORDERS_API_KEY}",
            "key_field": "variables.customer.id",
        })
    }
}

/// An open GraphQL endpoint. It authenticates requests; the engine appends the messages and
/// responds.
///
/// Queries are not executed. The payload is the whole body, whatever it contains. In a GraphQL
/// request, `query`, `variables` and `operationName` are therefore its fields; a bare query becomes
/// `{"query": …}`. `table` is set to the path, and the payload's content type is stored in the
/// `content_type` metadata.
pub struct GraphqlSource {
    config: GraphqlConfig,
    table: Text,
    api_key: Option<ApiKey>,
}

impl GraphqlSource {
    fn key(&self, headers: &HeaderMap, payload: &mut Payload) -> Option<Bytes> {
        if let Some(name) = &self.config.key_header {
            let value = headers.get(name)?;
            return Some(Bytes::copy_from_slice(value.as_bytes()));
        }
        field_key(payload, self.config.key_field.as_ref()?)
    }
}

impl PushSource for GraphqlSource {
    fn path(&self) -> &str {
        &self.table
    }

    fn body_bytes_max(&self) -> usize {
        self.config.body_bytes_max
    }

    fn accept(
        &self,
        request: &PushRequest<'_>,
        body: Bytes,
    ) -> Result<Vec<Message>, PushRejection> {
        if request.method != Method::POST {
            return Err(malformed("only `POST` is supported"));
        }
        let body = VerifiedBody::verify(&self.api_key, request, body, self.body_bytes_max())?;
        let id = push::message_id(request.headers, &self.config.id_header)?;
        let body = PushBody::decode(request.headers, body, self.config.body_bytes_max)?;
        if body.bytes().trim_ascii().is_empty() {
            return Err(malformed("the body is empty"));
        }

        let (mut payload, content_type) = to_payload(&body);
        let key = self.key(request.headers, &mut payload);
        let mut message = Message::new(id, payload).with_table(self.table.clone());
        message.key = key;
        if let Some(content_type) = content_type {
            message
                .metadata
                .set(MessageMetadata::CONTENT_TYPE, content_type);
        }
        Ok(vec![message])
    }
}

/// Returns the payload and its content type. Only a bare query is changed: it is wrapped in JSON, so
/// that it has a `query` field too.
fn to_payload<'a>(body: &'a PushBody<'_>) -> (Payload, Option<&'a str>) {
    let content_type = body.content_type();
    let is_bare_query = content_type
        .and_then(|content_type| content_type.split(';').next())
        .is_some_and(|name| name.trim().eq_ignore_ascii_case("application/graphql"));

    match std::str::from_utf8(body.bytes()) {
        Ok(query) if is_bare_query => {
            // Serialize now, because the log stores bytes.
            let payload = Payload::from(json!({ "query": query }).to_string());
            (payload, Some("application/json"))
        }
        _ => (Payload::from(body.bytes().clone()), content_type),
    }
}

impl PushConnector for GraphqlSource {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "graphql",
        title: "GraphQL",
        summary: "Receives each GraphQL POST request as one message, and responds once it is stored.",
        stability: ConnectorStability::Stable,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Accepted,
        repeats: DeliveryGuarantee::AtLeastOnce,
        rereadable: false,
        partial: false,
    };
    const PROTOCOL: PushProtocol = PushProtocol::Graphql;
    type Config = GraphqlConfig;

    fn open(config: Self::Config) -> Result<Self, ConnectorError> {
        let path = config.clean_path();
        let key = config.api_key.as_ref();
        let api_key = key.map(|key| ApiKey::open(key, path)).transpose()?;
        Ok(Self {
            table: Text::from(path),
            config,
            api_key,
        })
    }

    fn warning(config: &Self::Config) -> Option<String> {
        config.api_key.is_none().then(|| {
            let path = config.clean_path();
            format!("graphql `{path}` has no `api_key`: anyone who can reach it can send messages")
        })
    }
}

#[cfg(test)]
mod tests;
