//! Sources that are pushed to, for somebody who has only the API: where senders reach them, and a message as from a sender.

use std::{net::SocketAddr, sync::Arc};

use bytes::Bytes;
use hermod_proto::source::grpc::v1::PublishRequest;
use hermod_sdk::PushProtocol;
use hermod_storage::Kind;
use hmac::{Hmac, KeyInit, Mac};
use hyper::{Method, header::HeaderValue};
use prost::Message as _;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sha2::Sha256;

use super::{
    Shared,
    call::{Call, Reply},
    failure::{conflict, invalid_at},
};
use crate::{
    Code, Forwarded,
    access::hexadecimal,
    problem::Problem,
    push::{forward, path},
};

/// The addresses that senders have for themselves, with the ports that were really taken.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Apart {
    /// Of webhooks and GraphQL.
    pub(crate) http: Option<SocketAddr>,
    /// Of gRPC.
    pub(crate) grpc: Option<SocketAddr>,
}

/// Where this node takes what is pushed to a source.
#[derive(Serialize, JsonSchema)]
pub(crate) struct SourceAddress {
    /// Absent where the source is reached as the API is, and for gRPC on a node that has no port for it.
    #[serde(skip_serializing_if = "Option::is_none")]
    port: Option<u16>,
    /// The IP address that has this port, as a URL spells it; absent where all of the machine's have it.
    #[serde(skip_serializing_if = "Option::is_none")]
    host: Option<String>,
}

/// A message as a sender would publish it.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct TestMessage {
    /// The message itself, usually JSON; for GraphQL the whole request.
    payload: String,
    /// The key that a gRPC or GraphQL source asks of its senders, if it has one.
    api_key: Option<String>,
    /// The secret with which senders to a webhook sign, if it has one.
    secret: Option<String>,
}

/// A message that a workflow has acknowledged.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Published {
    /// The id that it was given; that of the first where the source has made several of it.
    id: String,
}

/// Returns how a source is pushed to, and its path.
async fn entry(shared: &Shared, id: &str) -> Result<(PushProtocol, String), Problem> {
    let source = shared.registry.get(Kind::Source, id).await?.document;
    let protocol = match source.get("type").and_then(|kind| kind.as_str()) {
        Some("webhook") => PushProtocol::Webhook,
        Some("graphql") => PushProtocol::Graphql,
        Some("grpc") => PushProtocol::Grpc,
        _ => {
            return Err(conflict(
                "nothing is pushed to this source: its type is not `webhook`, `graphql` or `grpc`",
            ));
        }
    };
    let said = source
        .get("config")
        .and_then(|config| config["path"].as_str());
    Ok((
        protocol,
        path::configured(protocol, said.unwrap_or_default()),
    ))
}

pub(crate) async fn address(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    let apart = shared.apart.get().copied().unwrap_or_default();
    let address = match entry(&shared, call.id()).await?.0 {
        PushProtocol::Webhook | PushProtocol::Graphql => apart.http,
        PushProtocol::Grpc => apart.grpc,
    };
    let named = address.filter(|address| !address.ip().is_unspecified());
    Ok(Reply::json(&SourceAddress {
        port: address.map(|address| address.port()),
        host: named.map(|address| match address {
            SocketAddr::V4(address) => address.ip().to_string(),
            SocketAddr::V6(address) => format!("[{}]", address.ip()),
        }),
    }))
}

pub(crate) async fn publish(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    let (protocol, path) = entry(&shared, call.id()).await?;
    let request = request(protocol, path, call.body()?)?;
    let entry = call.audit("source.publish").draft_of("source", call.id());
    shared.registry.record(entry).await?;
    // I1: the answer is the one that a sender gets.
    match shared.platform.push(request).await?.outcome() {
        Ok(id) => Ok(Reply::json(&Published { id })),
        // A 401 would say that the caller's session has ended.
        Err(refused) if refused.code() == Code::Unauthenticated => {
            Err(invalid_at(proof_of(protocol), refused.detail()))
        }
        Err(refused) => Err(refused),
    }
}

/// Returns the member with which a sender shows who it is.
fn proof_of(protocol: PushProtocol) -> &'static str {
    match protocol {
        PushProtocol::Webhook => "/secret",
        PushProtocol::Graphql | PushProtocol::Grpc => "/api_key",
    }
}

fn request(
    protocol: PushProtocol,
    path: String,
    message: TestMessage,
) -> Result<Forwarded, Problem> {
    let mut headers = Vec::from_iter(proof(protocol, &message)?);
    let body = if protocol == PushProtocol::Grpc {
        let published = PublishRequest {
            path: path.clone(),
            payload: message.payload.into(),
            ..PublishRequest::default()
        };
        published.encode_to_vec().into()
    } else {
        headers.push(("content-type".to_owned(), "application/json".into()));
        message.payload.into()
    };
    Ok(Forwarded {
        protocol,
        path,
        method: Method::POST.as_str().to_owned(),
        query: String::new(),
        headers,
        body,
        deadline_ms: forward::TIMEOUT.as_millis() as u64,
    })
}

/// Returns the header with which a sender shows who it is, if it has something to show.
fn proof(
    protocol: PushProtocol,
    message: &TestMessage,
) -> Result<Option<(String, Bytes)>, Problem> {
    let given = |text: &Option<String>| text.clone().filter(|text| !text.is_empty());
    if protocol == PushProtocol::Webhook {
        let mac = given(&message.secret)
            .and_then(|secret| Hmac::<Sha256>::new_from_slice(secret.as_bytes()).ok());
        return Ok(mac.map(|mac| {
            let signed = mac.chain_update(&message.payload).finalize().into_bytes();
            let signature = format!("sha256={}", hexadecimal(&signed));
            ("x-hub-signature-256".to_owned(), signature.into())
        }));
    }
    match given(&message.api_key) {
        Some(key) if HeaderValue::from_str(&key).is_err() => {
            Err(invalid_at("/api_key", "must not hold control characters"))
        }
        key => Ok(key.map(|key| ("x-api-key".to_owned(), key.into()))),
    }
}
