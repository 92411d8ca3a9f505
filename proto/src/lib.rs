//! Hermod's gRPC services: the internal cluster service, and the push service for clients.
//!
//! The modules are generated from this crate's `.proto` files and named after their packages. The
//! `client` and `server` features add the respective stubs. Neither includes a transport:
//! connecting and listening are up to the caller.

/// The encoded descriptors of all services and messages in this crate.
pub const FILE_DESCRIPTOR_SET: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/descriptors.bin"));

/// The internal service between cluster nodes.
pub mod cluster {
    /// Version 1, generated from `hermod/cluster/v1/cluster.proto` with its comments.
    #[allow(clippy::pedantic, reason = "generated from the `.proto` file")]
    pub mod v1 {
        include!(concat!(env!("OUT_DIR"), "/hermod.cluster.v1.rs"));
    }
}

/// Services that ingest messages.
pub mod source {
    /// The gRPC push source.
    pub mod grpc {
        /// Version 1, generated from `hermod/source/grpc/v1/source.proto` with its comments.
        #[allow(clippy::pedantic, reason = "generated from the `.proto` file")]
        pub mod v1 {
            include!(concat!(env!("OUT_DIR"), "/hermod.source.grpc.v1.rs"));

            /// The encoded descriptors of this package only, for gRPC reflection. The cluster
            /// service is not a client interface.
            pub const DESCRIPTOR_SET: &[u8] =
                include_bytes!(concat!(env!("OUT_DIR"), "/source_descriptors.bin"));
        }
    }
}

#[cfg(test)]
mod tests {
    use prost::Message as _;

    use super::cluster::v1::{CallReply, CallRequest, call_reply::Answer};
    use super::*;

    #[test]
    fn descriptors_include_every_service() {
        let set = descriptors();
        for service in [
            "hermod.cluster.v1",
            "hermod.source.grpc.v1",
            "SourceService",
            "Publish",
        ] {
            assert!(set.contains(service), "`{service}` is not in {set:?}");
        }
    }

    #[test]
    fn reflection_does_not_expose_cluster_service() {
        let set = String::from_utf8_lossy(super::source::grpc::v1::DESCRIPTOR_SET);
        assert!(set.contains("hermod.source.grpc.v1") && set.contains("Publish"));
        assert!(!set.contains("cluster"), "{set:?}");
    }

    fn descriptors() -> String {
        String::from_utf8_lossy(FILE_DESCRIPTOR_SET).into_owned()
    }

    /// Nodes running different versions must interoperate, so the encoding cannot change.
    #[test]
    fn call_wire_format_is_stable() {
        let request = CallRequest {
            cluster: 1,
            from: 2,
            to: 3,
            topic: 5,
            body: b"hi".as_slice().into(),
            timeout_ms: 150,
        };
        let expected = [
            [0x09, 1, 0, 0, 0, 0, 0, 0, 0].as_slice(),
            &[0x11, 2, 0, 0, 0, 0, 0, 0, 0],
            &[0x19, 3, 0, 0, 0, 0, 0, 0, 0],
            &[0x20, 5, 0x2a, 2, b'h', b'i', 0x30, 0x96, 1],
        ]
        .concat();
        assert_eq!(request.encode_to_vec(), expected);
        assert_eq!(CallRequest::decode(expected.as_slice()), Ok(request));

        let rejection = CallReply {
            answer: Some(Answer::Refusal("no".to_owned())),
        };
        assert_eq!(rejection.encode_to_vec(), [0x12, 2, b'n', b'o']);
        let empty = CallReply {
            answer: Some(Answer::Body(bytes::Bytes::new())),
        };
        assert_eq!(
            CallReply::decode(empty.encode_to_vec().as_slice()),
            Ok(empty)
        );
    }
}
