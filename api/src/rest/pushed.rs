//! Handlers for push sources: look up their address, and send them a test message.

use std::{net::SocketAddr, sync::Arc};

use bytes::Bytes;
use hermod_model::{
    document::ConnectorRef,
    operations::{PublishedMessage, SourceAddress, TestMessage},
};
use hermod_proto::source::grpc::v1::PublishRequest;
use hermod_sdk::PushProtocol;
use hermod_storage::ObjectKind;
use hermod_storage::internal::AuditKind;
use hmac::{Hmac, KeyInit, Mac};
use hyper::{Method, header::HeaderValue};
use prost::Message as _;
use sha2::Sha256;

use super::{
    context::ApiContext,
    error::{conflict, invalid_at},
    request::{ApiRequest, ApiResponse},
};
use crate::{
    ErrorCode, ForwardedRequest,
    access::hex_encode,
    http::problem::HttpProblem,
    ingress::push::{forward, path},
};

/// Returns a push source's protocol and path.
async fn push_endpoint(
    context: &ApiContext,
    id: &str,
) -> Result<(PushProtocol, String), HttpProblem> {
    let source = context.registry.get(ObjectKind::Source, id).await?.document;
    let source = ConnectorRef::from(&source);
    let protocol = match source.kind() {
        "webhook" => PushProtocol::Webhook,
        "graphql" => PushProtocol::Graphql,
        "grpc" => PushProtocol::Grpc,
        _ => {
            return Err(conflict(
                "this is not a push source; its type must be `webhook`, `graphql` or `grpc`",
            ));
        }
    };
    let configured_path = source.config()["path"].as_str();
    Ok((
        protocol,
        path::normalize_configured(protocol, configured_path.unwrap_or_default()),
    ))
}

pub(crate) async fn address(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let addresses = context.ingress_address.get().copied().unwrap_or_default();
    let address = match push_endpoint(&context, request.id()).await?.0 {
        PushProtocol::Webhook | PushProtocol::Graphql => addresses.http,
        PushProtocol::Grpc => addresses.grpc,
    };
    let specific = address.filter(|address| !address.ip().is_unspecified());
    Ok(ApiResponse::json(&SourceAddress {
        port: address.map(|address| address.port()),
        host: specific.map(|address| match address {
            SocketAddr::V4(address) => address.ip().to_string(),
            SocketAddr::V6(address) => format!("[{}]", address.ip()),
        }),
    }))
}

pub(crate) async fn publish(
    context: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let (protocol, path) = push_endpoint(&context, call.id()).await?;
    let forwarded = build_request(protocol, path, call.body()?)?;
    let entry = call
        .audit(AuditKind::SourcePublish)
        .draft_of("source", call.id());
    context.registry.record(entry).await?;
    // I1: this is the same response that a real client gets.
    match context.platform.workflows.push(forwarded).await?.outcome() {
        Ok(id) => Ok(ApiResponse::json(&PublishedMessage { id })),
        // A 401 would suggest that the caller's own session has expired.
        Err(rejection) if rejection.code() == ErrorCode::Unauthenticated => {
            Err(invalid_at(credential_pointer(protocol), rejection.detail()))
        }
        Err(rejection) => Err(rejection),
    }
}

/// Returns the pointer to the request field that holds the source's credential.
fn credential_pointer(protocol: PushProtocol) -> &'static str {
    match protocol {
        PushProtocol::Webhook => "/secret",
        PushProtocol::Graphql | PushProtocol::Grpc => "/api_key",
    }
}

fn build_request(
    protocol: PushProtocol,
    path: String,
    message: TestMessage,
) -> Result<ForwardedRequest, HttpProblem> {
    let mut headers = Vec::from_iter(auth_header(protocol, &message)?);
    let body = if protocol == PushProtocol::Grpc {
        let publish_request = PublishRequest {
            path: path.clone(),
            payload: message.payload.into(),
            ..PublishRequest::default()
        };
        publish_request.encode_to_vec().into()
    } else {
        headers.push(("content-type".to_owned(), "application/json".into()));
        message.payload.into()
    };
    Ok(ForwardedRequest {
        protocol,
        path,
        method: Method::POST.as_str().to_owned(),
        query: String::new(),
        headers,
        body,
        deadline_ms: forward::TIMEOUT.as_millis() as u64,
    })
}

/// Returns the authentication header for the message, if a credential was provided.
fn auth_header(
    protocol: PushProtocol,
    message: &TestMessage,
) -> Result<Option<(String, Bytes)>, HttpProblem> {
    let non_empty = |text: &Option<String>| text.clone().filter(|text| !text.is_empty());
    if protocol == PushProtocol::Webhook {
        let mac = non_empty(&message.secret)
            .and_then(|secret| Hmac::<Sha256>::new_from_slice(secret.as_bytes()).ok());
        return Ok(mac.map(|mac| {
            let digest = mac.chain_update(&message.payload).finalize().into_bytes();
            let signature = format!("sha256={}", hex_encode(&digest));
            ("x-hub-signature-256".to_owned(), signature.into())
        }));
    }
    match non_empty(&message.api_key) {
        Some(key) if HeaderValue::from_str(&key).is_err() => Err(invalid_at(
            "/api_key",
            "must not contain control characters",
        )),
        key => Ok(key.map(|key| ("x-api-key".to_owned(), key.into()))),
    }
}
