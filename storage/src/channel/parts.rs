//! A gRPC request whose payload goes to the connection by reference. tonic would copy it into one buffer.

use std::{
    collections::VecDeque,
    convert::Infallible,
    mem,
    pin::Pin,
    task::{Context, Poll},
};

use bytes::Bytes;
use hermod_proto::cluster::v1::CallRequest;
use http_body::{Body, Frame};
use prost::{
    Message as _,
    encoding::{WireType, encode_key, encode_varint},
};

/// The number of the field `CallRequest.body`.
const BODY_FIELD: u32 = 5;

/// A message begins with a flag for compression, and its length as a big-endian u32.
const PREFIX_BYTES: usize = 5;

#[derive(Clone)]
pub(super) struct RequestParts(VecDeque<Bytes>);

impl RequestParts {
    /// Takes the body out of a request, and continues it with `more`.
    pub(super) fn take_from(request: &mut CallRequest, more: &[Bytes]) -> Self {
        let first = mem::take(&mut request.body);
        let more_bytes: usize = more.iter().map(Bytes::len).sum();

        // Fields may come in any order, so the body is the last.
        let mut head = vec![0; PREFIX_BYTES];
        head.extend(request.encode_to_vec());
        encode_key(BODY_FIELD, WireType::LengthDelimited, &mut head);
        encode_varint((first.len() + more_bytes) as u64, &mut head);
        head.extend_from_slice(&first);

        // h2 closes a connection that sends too many empty frames.
        let more = more.iter().filter(|part| !part.is_empty());
        let length = (head.len() - PREFIX_BYTES + more_bytes) as u32;
        head[1..PREFIX_BYTES].copy_from_slice(&length.to_be_bytes());
        Self([head.into()].into_iter().chain(more.cloned()).collect())
    }
}

impl Body for RequestParts {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        Poll::Ready(self.0.pop_front().map(|part| Ok(Frame::data(part))))
    }

    fn is_end_stream(&self) -> bool {
        self.0.is_empty()
    }
}
