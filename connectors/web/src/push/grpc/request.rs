//! The fields of `hermod.source.grpc.v1.PublishRequest` that the source reads.
//!
//! Connectors depend only on the SDK, so the message is redefined here. A test checks it against
//! the `.proto` file.

use std::collections::BTreeMap;

use bytes::Bytes;
use hermod_sdk::{PushRejection, PushRejectionKind};
use prost::Message as _;

use crate::push::malformed;
use crate::push::verified::VerifiedBody;

/// Maximum number of entries in `metadata`. Each takes far more memory than its encoding (I9).
const METADATA_ENTRIES_MAX: usize = 10_000;

/// A pushed message. Byte fields are zero-copy slices of the request. The path is omitted, because
/// it is only needed for routing.
#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct GrpcPublishRequest {
    #[prost(string, tag = "2")]
    pub(super) id: String,
    #[prost(string, tag = "3")]
    pub(super) operation: String,
    #[prost(string, tag = "4")]
    pub(super) table: String,
    #[prost(string, tag = "5")]
    pub(super) schema: String,
    #[prost(bytes = "bytes", tag = "6")]
    pub(super) before: Bytes,
    #[prost(bytes = "bytes", tag = "7")]
    pub(super) after: Bytes,
    #[prost(bytes = "bytes", tag = "8")]
    pub(super) payload: Bytes,
    // Sorted, so that identical requests produce identical messages.
    #[prost(btree_map = "string, string", tag = "9")]
    pub(super) metadata: BTreeMap<String, String>,
}

/// Counts the entries of `metadata` without allocating.
#[derive(Clone, PartialEq, prost::Message)]
struct MetadataCount {
    #[prost(message, repeated, tag = "9")]
    entries: Vec<()>,
}

impl GrpcPublishRequest {
    pub(super) fn parse(body: VerifiedBody) -> Result<Self, PushRejection> {
        let body = body.into_bytes();
        let invalid = |_| malformed("request is not a valid `PublishRequest`");

        let count = MetadataCount::decode(&*body).map_err(invalid)?;
        if count.entries.len() > METADATA_ENTRIES_MAX {
            let message = format!("`metadata` exceeds the limit of {METADATA_ENTRIES_MAX} entries");
            return Err(PushRejection::new(PushRejectionKind::TooLarge, message));
        }
        Self::decode(body).map_err(invalid)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The fields as declared in the `.proto` file.
    const FIELDS: [(&str, i32, &str); 9] = [
        ("path", 1, "string"),
        ("id", 2, "string"),
        ("operation", 3, "string"),
        ("table", 4, "string"),
        ("schema", 5, "string"),
        ("before", 6, "bytes"),
        ("after", 7, "bytes"),
        ("payload", 8, "bytes"),
        ("metadata", 9, "map"),
    ];

    #[test]
    fn fields_match_proto_file() {
        let root = concat!(env!("CARGO_MANIFEST_DIR"), "/../../proto");
        let set = protox::compile(["hermod/source/grpc/v1/source.proto"], [root]).unwrap();
        let message = set.file[0]
            .message_type
            .iter()
            .find(|message| message.name() == "PublishRequest")
            .unwrap();
        let fields: Vec<_> = message
            .field
            .iter()
            .map(|field| {
                let kind = match field.r#type().as_str_name() {
                    "TYPE_STRING" => "string",
                    "TYPE_BYTES" => "bytes",
                    _ => "map",
                };
                (field.name(), field.number(), kind)
            })
            .collect();
        assert_eq!(fields, FIELDS);
    }

    #[test]
    fn decodes_every_field_by_tag() {
        let mut wire = Vec::new();
        for (name, number, kind) in FIELDS {
            let value = match kind {
                "map" => [&[0x0a, 1, b'k', 0x12, 1, b'v'][..]].concat(),
                _ => name.as_bytes().to_vec(),
            };
            wire.push((number as u8) << 3 | 2);
            wire.push(value.len() as u8);
            wire.extend(value);
        }
        let decoded = GrpcPublishRequest::decode(wire.as_slice()).unwrap();
        let expected = GrpcPublishRequest {
            id: "id".to_owned(),
            operation: "operation".to_owned(),
            table: "table".to_owned(),
            schema: "schema".to_owned(),
            before: Bytes::from_static(b"before"),
            after: Bytes::from_static(b"after"),
            payload: Bytes::from_static(b"payload"),
            metadata: BTreeMap::from([("k".to_owned(), "v".to_owned())]),
        };
        assert_eq!(decoded, expected);
    }
}
