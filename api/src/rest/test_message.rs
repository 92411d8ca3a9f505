//! A message for a gRPC source from somebody who cannot speak gRPC, as a browser cannot.

use std::sync::Arc;

use hermod_proto::source::grpc::v1::PublishRequest;
use hermod_sdk::PushProtocol;
use hermod_storage::Kind;
use hyper::{Method, header::HeaderValue};
use prost::Message as _;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    Shared,
    call::{Call, Reply},
    failure::{conflict, invalid_at},
};
use crate::{
    Code, Forwarded,
    problem::Problem,
    push::{forward, grpc},
};

/// A message as a sender would publish it.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct TestMessage {
    /// The message itself, usually JSON.
    payload: String,
    /// The key that the source asks of its senders, if it has one.
    api_key: Option<String>,
}

/// A message that a workflow has acknowledged.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Published {
    /// The id that it was given.
    id: String,
}

pub(crate) async fn publish(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    let source = shared.registry.get(Kind::Source, call.id()).await?.document;
    if source.get("type").is_none_or(|kind| kind != "grpc") {
        return Err(conflict(
            "the source is not of the type `grpc`; send to a webhook or a graphql source at its own address",
        ));
    }
    let path = source
        .get("config")
        .and_then(|config| config["path"].as_str());
    let request = request(path.unwrap_or_default(), call.body()?)?;
    let entry = call.audit("source.publish").draft_of("source", call.id());
    shared.registry.record(entry).await?;
    // I1: the answer is the one that a sender gets.
    match grpc::translated(&shared.platform.push(request).await?) {
        Ok(accepted) => Ok(Reply::json(&Published { id: accepted.id })),
        // A 401 would say that the caller's session has ended.
        Err(refused) if refused.code() == Code::Unauthenticated => {
            Err(invalid_at("/api_key", refused.detail()))
        }
        Err(refused) => Err(refused),
    }
}

fn request(path: &str, message: TestMessage) -> Result<Forwarded, Problem> {
    let key = message.api_key.filter(|key| !key.is_empty());
    if key
        .as_ref()
        .is_some_and(|key| HeaderValue::from_str(key).is_err())
    {
        return Err(invalid_at("/api_key", "must not hold control characters"));
    }
    let published = PublishRequest {
        path: path.to_owned(),
        payload: message.payload.into(),
        ..PublishRequest::default()
    };
    Ok(Forwarded {
        protocol: PushProtocol::Grpc,
        path: grpc::plain_path(path).into_owned(),
        method: Method::POST.as_str().to_owned(),
        query: String::new(),
        headers: Vec::from_iter(key.map(|key| ("x-api-key".to_owned(), key.into()))),
        body: published.encode_to_vec().into(),
        deadline_ms: forward::TIMEOUT.as_millis() as u64,
    })
}
