//! The bodies of the calls that forward push requests, and of their replies.
//!
//! A single request has the form that every release reads. A batch starts with an empty string in
//! place of the workflow ID.

use std::convert::Infallible;

use bytes::Bytes;
use hermod_api::{ForwardedRequest, ForwardedResponse};
use postcard::{DeserializerError, SerializerError, UnexpectedEnd, serialize_with_flavor};

type EncodeError = SerializerError<Infallible, Infallible>;
type DecodeError = DeserializerError<UnexpectedEnd, Infallible>;

/// Push requests for one workflow.
pub(super) struct PushEnvelope {
    pub(super) workflow: String,
    /// The ownership epoch that the requests are addressed to (I5). A request delayed in the network
    /// must not be accepted under a later ownership, because its sender has retried meanwhile.
    pub(super) epoch: u64,
    pub(super) requests: Vec<ForwardedRequest>,
}

impl PushEnvelope {
    pub(super) fn encode(&self) -> Result<Bytes, EncodeError> {
        let sizes = self.requests.iter().map(|request| request.body.len() + 512);
        let buffer = Vec::with_capacity(sizes.sum());
        let encoded = match &*self.requests {
            [request] => serialize_with_flavor(&(&self.workflow, self.epoch, request), buffer),
            requests => serialize_with_flavor(&("", &self.workflow, self.epoch, requests), buffer),
        };
        encoded.map(Bytes::from)
    }

    pub(super) fn decode(body: &[u8]) -> Result<Self, DecodeError> {
        let (workflow, epoch, requests) = if let [0, batch @ ..] = body {
            postcard::from_bytes(batch)?
        } else {
            let (workflow, epoch, request) = postcard::from_bytes(body)?;
            (workflow, epoch, vec![request])
        };
        Ok(Self {
            workflow,
            epoch,
            requests,
        })
    }
}

/// Encodes the responses in the order of their requests.
pub(super) fn encode_responses(responses: &[ForwardedResponse]) -> Result<Bytes, EncodeError> {
    let mut responses = responses.iter();
    let encoded = responses.try_fold(Vec::new(), |buffer, response| {
        serialize_with_flavor(response, buffer)
    });
    encoded.map(Bytes::from)
}

pub(super) fn decode_responses(
    mut body: &[u8],
    count: usize,
) -> Result<Vec<ForwardedResponse>, DecodeError> {
    let mut responses = Vec::with_capacity(count);
    for _ in 0..count {
        let (response, rest) = postcard::take_from_bytes(body)?;
        responses.push(response);
        body = rest;
    }
    Ok(responses)
}
