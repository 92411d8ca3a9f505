use hermod_sdk::{PushRejectionKind, SourceEntry, validate};
use http::{HeaderMap, Method};
use prost::Message as _;

use super::*;

fn open(config: &Value) -> GrpcSource {
    let config =
        validate::<GrpcConfig>(&SourceEntry::push::<GrpcSource>().schema(), config).unwrap();
    GrpcSource::open(config).unwrap()
}

fn send(source: &GrpcSource, key: Option<&str>, body: Bytes) -> Result<Message, PushRejection> {
    let mut headers = HeaderMap::new();
    if let Some(key) = key {
        headers.insert("x-api-key", key.parse().unwrap());
    }
    let request = PushRequest {
        method: &Method::POST,
        path: source.path(),
        query: "",
        headers: &headers,
    };
    let mut messages = source.accept(&request, body)?;
    assert_eq!(messages.len(), 1);
    Ok(messages.remove(0))
}

fn publish(source: &GrpcSource, request: &GrpcPublishRequest) -> Result<Message, PushRejection> {
    send(source, None, request.encode_to_vec().into())
}

fn row() -> GrpcPublishRequest {
    GrpcPublishRequest {
        id: "o-1".to_owned(),
        operation: "update".to_owned(),
        table: "orders".to_owned(),
        schema: "shop".to_owned(),
        before: Bytes::from_static(br#"{"total": 1}"#),
        after: Bytes::from(r#"{ "total": 9007199254740993, "customer": "é" }"#),
        metadata: [("region".to_owned(), "north".to_owned())].into(),
        ..GrpcPublishRequest::default()
    }
}

#[test]
fn row_change_keeps_all_fields() {
    let source = open(&json!({"path": "/orders", "key_field": "customer"}));
    assert_eq!(source.path(), "orders");
    let message = publish(&source, &row()).unwrap();
    assert_eq!(message.id, "o-1");
    assert_eq!(message.operation, Operation::Update);
    assert_eq!((&*message.schema, &*message.table), ("shop", "orders"));
    assert_eq!(message.before.unwrap(), row().before);
    assert_eq!(message.payload.bytes(), row().after);
    assert_eq!(message.key.unwrap(), "é".as_bytes());
    assert_eq!(message.metadata.get("region").unwrap(), "north");
}

#[test]
fn event_has_no_required_fields_and_may_be_binary() {
    let source = open(&json!({}));
    assert_eq!(source.path(), "grpc/default");
    let bytes = Bytes::from_static(&[0xff, 0, b'\n']);
    let request = GrpcPublishRequest {
        payload: bytes.clone(),
        ..GrpcPublishRequest::default()
    };
    let message = publish(&source, &request).unwrap();
    assert_eq!(message.payload.bytes(), bytes);
    assert_eq!(message.operation, Operation::Event);
    assert_eq!((&*message.id, &*message.table), ("", "grpc/default"));
    assert_eq!((message.before, message.key), (None, None));
    assert_eq!(
        publish(&source, &GrpcPublishRequest::default())
            .unwrap()
            .payload
            .bytes(),
        ""
    );
}

#[test]
fn after_image_is_required_except_for_deletes_and_events() {
    let source = open(&json!({"key_metadata": "region"}));
    for name in ["create", "update", "snapshot", "delete", "event"] {
        let request = GrpcPublishRequest {
            operation: name.to_owned(),
            after: Bytes::new(),
            ..row()
        };
        let result = publish(&source, &request);
        assert_eq!(result.is_ok(), matches!(name, "delete" | "event"), "{name}");
    }
    let request = GrpcPublishRequest {
        operation: "delete".to_owned(),
        after: Bytes::new(),
        ..row()
    };
    assert_eq!(publish(&source, &request).unwrap().key.unwrap(), "north");
}

#[test]
fn rejects_malformed_requests() {
    let source = open(&json!({}));
    let reserved = [("_hermod_source".to_owned(), "x".to_owned())].into();
    for request in [
        GrpcPublishRequest {
            operation: "Update".to_owned(),
            ..row()
        },
        GrpcPublishRequest {
            operation: "upsert".to_owned(),
            ..row()
        },
        GrpcPublishRequest {
            payload: Bytes::from_static(b"{}"),
            ..row()
        },
        GrpcPublishRequest {
            id: "x".repeat(256),
            ..row()
        },
        GrpcPublishRequest {
            id: "a\nb".to_owned(),
            ..row()
        },
        GrpcPublishRequest {
            metadata: reserved,
            ..row()
        },
    ] {
        let rejection = publish(&source, &request).unwrap_err();
        assert_eq!(rejection.kind, PushRejectionKind::Malformed, "{rejection}");
    }
    let rejection = send(&source, None, Bytes::from_static(b"{}")).unwrap_err();
    assert_eq!(rejection.kind, PushRejectionKind::Malformed, "{rejection}");
}

#[test]
fn size_and_api_key_are_checked_before_decoding() {
    let source = open(&json!({"api_key": "hunter2", "body_bytes_max": 8}));
    let garbage = Bytes::from_static(&[0xff; 9]);
    let rejection = send(&source, None, garbage.clone()).unwrap_err();
    assert_eq!(rejection.kind, PushRejectionKind::TooLarge);
    for key in [None, Some("wrong")] {
        let rejection = send(&source, key, garbage.slice(1..)).unwrap_err();
        assert_eq!(rejection.kind, PushRejectionKind::Unauthenticated);
    }
    let request = GrpcPublishRequest {
        payload: Bytes::from_static(b"{}"),
        ..GrpcPublishRequest::default()
    };
    assert!(send(&source, Some("hunter2"), request.encode_to_vec().into()).is_ok());
}

#[test]
fn validates_config_across_fields() {
    let schema = SourceEntry::push::<GrpcSource>().schema();
    let config = json!({"path": "//", "api_key": "", "key_field": "a", "key_metadata": "b"});
    let problems = validate::<GrpcConfig>(&schema, &config).unwrap_err();
    let pointers: Vec<_> = problems.iter().map(|problem| &*problem.pointer).collect();
    assert_eq!(pointers, ["/path", "/api_key", "/key_metadata"]);
    let unauthenticated: GrpcConfig = serde_json::from_value(json!({"path": "x"})).unwrap();
    assert!(
        GrpcSource::warning(&unauthenticated)
            .unwrap()
            .contains("`x`")
    );
}

#[test]
fn idempotency_key_in_call_metadata_is_the_default_id() {
    let source = open(&json!({}));
    let mut headers = HeaderMap::new();
    headers.insert("idempotency-key", "k-1".parse().unwrap());
    let call = PushRequest {
        method: &Method::POST,
        path: source.path(),
        query: "",
        headers: &headers,
    };
    for (request, id) in [(GrpcPublishRequest::default(), "k-1"), (row(), "o-1")] {
        let messages = source.accept(&call, request.encode_to_vec().into());
        assert_eq!(messages.unwrap()[0].id, id);
    }
}
