//! A codec that leaves requests undecoded, so that the source can decode them on this or another
//! node.

use bytes::{Buf, Bytes};
use hermod_proto::source::grpc::v1::PublishResponse;
use tonic::{
    Status,
    codec::{Codec, DecodeBuf, Decoder},
};
use tonic_prost::ProstEncoder;

/// Passes requests through as bytes and encodes responses as Protobuf.
pub(super) struct RawRequestCodec;

/// Takes a message's bytes from the buffer without copying.
pub(super) struct RawDecoder;

impl Codec for RawRequestCodec {
    type Encode = PublishResponse;
    type Decode = Bytes;
    type Encoder = ProstEncoder<PublishResponse>;
    type Decoder = RawDecoder;

    fn encoder(&mut self) -> Self::Encoder {
        ProstEncoder::default()
    }

    fn decoder(&mut self) -> Self::Decoder {
        RawDecoder
    }
}

impl Decoder for RawDecoder {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, source: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(source.copy_to_bytes(source.remaining())))
    }
}
