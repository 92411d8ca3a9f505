//! Converts problems to gRPC statuses.

use std::time::Duration;

use bytes::Bytes;
use prost::Message as _;
use tonic::{
    Code as GrpcCode, Status,
    metadata::{MetadataMap, MetadataValue},
};

use crate::{ErrorCode, http::problem::HttpProblem};

/// Metadata key for the Hermod error code, for clients that do not decode status details.
const CODE_KEY: &str = "hermod-code";

/// Metadata key for the retry delay, for clients with automatic retries. Source: gRFC A6.
const PUSHBACK_KEY: &str = "grpc-retry-pushback-ms";

/// The `ErrorInfo` domain of Hermod's error codes.
const DOMAIN: &str = "hermod.io";

// The subset of `google/rpc/status.proto` and `error_details.proto` that is used here.

#[derive(Clone, PartialEq, prost::Message)]
struct RpcStatus {
    #[prost(int32, tag = "1")]
    code: i32,
    #[prost(string, tag = "2")]
    message: String,
    #[prost(message, repeated, tag = "3")]
    details: Vec<ProtobufAny>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct ProtobufAny {
    #[prost(string, tag = "1")]
    type_url: String,
    #[prost(bytes = "bytes", tag = "2")]
    value: Bytes,
}

#[derive(Clone, PartialEq, prost::Message)]
struct ErrorInfo {
    #[prost(string, tag = "1")]
    reason: String,
    #[prost(string, tag = "2")]
    domain: String,
}

#[derive(Clone, PartialEq, prost::Message)]
struct RetryInfo {
    #[prost(message, optional, tag = "1")]
    retry_delay: Option<ProtobufDuration>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct ProtobufDuration {
    #[prost(int64, tag = "1")]
    seconds: i64,
    #[prost(int32, tag = "2")]
    nanos: i32,
}

/// Converts a problem to a status, with the error code and retry delay in both the details and the
/// metadata.
pub(super) fn from_problem(problem: &HttpProblem) -> Status {
    let code = grpc_code(problem.code());
    let mut metadata = MetadataMap::new();
    metadata.insert(CODE_KEY, MetadataValue::from_static(problem.code().text()));
    let info = ErrorInfo {
        reason: problem.code().text().to_owned(),
        domain: DOMAIN.to_owned(),
    };
    let mut details = vec![pack_any("google.rpc.ErrorInfo", &info)];
    if let Some(wait) = problem.retry_delay() {
        metadata.insert(PUSHBACK_KEY, MetadataValue::from(wait.as_millis() as u64));
        details.push(pack_any("google.rpc.RetryInfo", &retry_info(wait)));
    }
    let details = RpcStatus {
        code: code as i32,
        message: problem.detail().to_owned(),
        details,
    };
    let details = Bytes::from(details.encode_to_vec());
    Status::with_details_and_metadata(code, problem.detail(), details, metadata)
}

/// Returns the status for a call that exceeded its deadline.
pub(super) fn deadline_exceeded() -> Status {
    Status::deadline_exceeded(
        "the workflow did not acknowledge in time; the message may have been stored, so retry with the same ID",
    )
}

/// `UNKNOWN` and `DEADLINE_EXCEEDED` mean that the outcome is unknown. Any other code means that
/// nothing was stored.
fn grpc_code(code: ErrorCode) -> GrpcCode {
    match code {
        ErrorCode::NotFound => GrpcCode::NotFound,
        ErrorCode::Unauthenticated => GrpcCode::Unauthenticated,
        ErrorCode::Malformed | ErrorCode::UnsupportedType | ErrorCode::MethodNotAllowed => {
            GrpcCode::InvalidArgument
        }
        // Matches what tonic returns above its own size limit. Clients would retry
        // `RESOURCE_EXHAUSTED`.
        ErrorCode::BodyTooLarge => GrpcCode::OutOfRange,
        ErrorCode::Full | ErrorCode::TooManyConnections => GrpcCode::ResourceExhausted,
        ErrorCode::Draining
        | ErrorCode::NotRunning
        | ErrorCode::Unavailable
        | ErrorCode::NodeUnavailable => GrpcCode::Unavailable,
        ErrorCode::OutcomeUnknown => GrpcCode::Unknown,
        // Push requests never fail with any other code.
        _ => GrpcCode::Internal,
    }
}

fn pack_any(name: &str, message: &impl prost::Message) -> ProtobufAny {
    ProtobufAny {
        type_url: format!("type.googleapis.com/{name}"),
        value: message.encode_to_vec().into(),
    }
}

fn retry_info(wait: Duration) -> RetryInfo {
    RetryInfo {
        retry_delay: Some(ProtobufDuration {
            seconds: wait.as_secs() as i64,
            nanos: wait.subsec_nanos() as i32,
        }),
    }
}

#[cfg(test)]
mod tests {
    use hyper::StatusCode;

    use super::*;

    #[test]
    fn details_include_retry_delay() {
        let problem = HttpProblem::new(ErrorCode::Full, StatusCode::SERVICE_UNAVAILABLE, "no room")
            .retry_after(Some(Duration::from_millis(1500)));
        let status = from_problem(&problem);
        assert_eq!(status.code(), GrpcCode::ResourceExhausted);
        assert_eq!(status.metadata().get(CODE_KEY).unwrap(), "HMD-0107");
        assert_eq!(status.metadata().get(PUSHBACK_KEY).unwrap(), "1500");
        let details = RpcStatus::decode(status.details()).unwrap();
        assert_eq!((details.code, &*details.message), (8, "no room"));
        let info = &details.details[1];
        assert_eq!(info.type_url, "type.googleapis.com/google.rpc.RetryInfo");
        // seconds: 1, nanos: 500,000,000
        let expected = [0x0a, 8, 0x08, 1, 0x10, 0x80, 0xca, 0xb5, 0xee, 0x01];
        assert_eq!(info.value, expected.as_slice());
    }
}
