use hermod_sdk::{ErrorKind, SourceEntry, validate};
use hmac::{Hmac, KeyInit, Mac};
use http::HeaderMap;
use serde_json::{Value, json};
use sha2::Sha256;

use super::*;

/// HMAC-SHA256 of `{"a":1}` with the key `hunter2`, computed with
/// `openssl dgst -sha256 -hmac hunter2`.
const SIGNATURE: &str = "6e73a1a57a6e6edb9dff174d2a53bc61a27cfc639a2964743ed35fd59c8bc82d";

pub(super) fn sign(body: &[u8]) -> String {
    let mac = Hmac::<Sha256>::new_from_slice(b"hunter2").unwrap();
    let bytes = mac.chain_update(body).finalize().into_bytes();
    let digits = bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]);
    digits
        .filter_map(|digit| char::from_digit(digit.into(), 16))
        .collect()
}

pub(super) fn open(config: &Value) -> WebhookEndpoint {
    let config =
        validate::<WebhookOptions>(&SourceEntry::push::<WebhookEndpoint>().schema(), config)
            .unwrap();
    WebhookEndpoint::open(config).unwrap()
}

pub(super) fn headers(pairs: &[(&'static str, &str)]) -> HeaderMap {
    let parse = |(name, value): &(&'static str, &str)| {
        (http::HeaderName::from_static(name), value.parse().unwrap())
    };
    pairs.iter().map(parse).collect()
}

fn post(
    source: &WebhookEndpoint,
    pairs: &[(&'static str, &str)],
    body: &'static [u8],
) -> Result<Message, PushRejection> {
    let request = PushRequest {
        method: &Method::POST,
        path: "orders",
        query: "shop=7",
        headers: &headers(pairs),
    };
    let mut messages = source.accept(&request, Bytes::from_static(body))?;
    assert_eq!(messages.len(), 1);
    Ok(messages.remove(0))
}

#[test]
fn accepts_valid_signature_in_either_header_and_rejects_others() {
    let source = open(&json!({"path": "orders", "secret": "hunter2"}));
    let body = br#"{"a":1}"#;
    let prefixed = format!("sha256={SIGNATURE}");
    let upper = SIGNATURE.to_uppercase();
    for header in signature::BODY_SIGNATURE_HEADERS {
        for signature in [&prefixed, SIGNATURE, &upper] {
            let message = post(&source, &[(header, signature)], body).unwrap();
            assert_eq!(message.payload.bytes(), &body[..]);
        }
    }
    let flipped = SIGNATURE.replace(|c| c == SIGNATURE.chars().next().unwrap(), "0");
    for pairs in [
        &[][..],
        &[("x-hub-signature-256", "")],
        &[("x-hub-signature-256", "sha256=00")],
        &[("x-hub-signature-256", &flipped)],
        &[(
            "x-hub-signature-256",
            "sha1=da39a3ee5e6b4b0d3255bfef95601890afd80709",
        )],
    ] {
        let rejection = post(&source, pairs, body).unwrap_err();
        assert_eq!(
            rejection.kind,
            PushRejectionKind::Unauthenticated,
            "{pairs:?}"
        );
        assert!(!rejection.to_string().contains("hunter2"));
    }
    let rejection = post(
        &source,
        &[("x-webhook-signature", SIGNATURE)],
        br#"{"a":2}"#,
    )
    .unwrap_err();
    assert_eq!(rejection.kind, PushRejectionKind::Unauthenticated);
}

#[test]
fn non_utf8_body_is_verified_over_raw_bytes() {
    let source = open(&json!({"path": "orders", "secret": "hunter2"}));
    let body: &[u8] = &[0xff, 0xfe, 0x00, b'\n', 0x80];
    let hex = sign(body);
    let message = post(&source, &[("x-hub-signature-256", &hex)], body).unwrap();
    assert_eq!(message.payload.bytes(), body);
}

#[test]
fn signature_stays_valid_when_proxy_compresses_body() {
    let source = open(&json!({"path": "orders", "secret": "hunter2"}));
    // `{"a":1}`, compressed with `gzip -n`.
    let compressed: &[u8] = &[
        0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 3, 0xab, 0x56, 0x4a, 0x54, 0xb2, 0x32, 0xac, 5, 0, 0xaf,
        0xac, 0x1b, 0x56, 7, 0, 0, 0,
    ];
    let encoding = ("content-encoding", "gzip");
    for signed in [SIGNATURE, &sign(compressed)] {
        let message = post(
            &source,
            &[encoding, ("x-hub-signature-256", signed)],
            compressed,
        )
        .unwrap();
        assert_eq!(message.payload.bytes(), &br#"{"a":1}"#[..]);
    }
    let wrong = sign(b"other");
    let rejection = post(
        &source,
        &[encoding, ("x-hub-signature-256", &wrong)],
        compressed,
    )
    .unwrap_err();
    assert_eq!(rejection.kind, PushRejectionKind::Unauthenticated);
}

#[test]
fn multipart_body_is_verified_like_any_other() {
    let source = open(&json!({"path": "orders", "secret": "hunter2"}));
    let body = b"--b\r\nContent-Disposition: form-data; name=\"f\"\r\n\r\nx\r\n--b--\r\n";
    let hex = sign(b"");
    let multipart = ("content-type", "multipart/form-data; boundary=b");
    let rejected = post(&source, &[multipart, ("x-hub-signature-256", &hex)], body);
    assert_eq!(
        rejected.unwrap_err().kind,
        PushRejectionKind::Unauthenticated
    );
}

#[test]
fn idempotency_key_becomes_message_id() {
    let source = open(&json!({"path": "/api/webhooks/orders/"}));
    let post_with_key = |value: &str| post(&source, &[("idempotency-key", value)], b"x");
    assert_eq!(post_with_key("order-1").unwrap().id, "order-1");
    assert_eq!(post_with_key(" \"order-1\" ").unwrap().id, "order-1");
    for bad in ["", "\"\"", &"x".repeat(256)] {
        assert_eq!(
            post_with_key(bad).unwrap_err().kind,
            PushRejectionKind::Malformed
        );
    }
    assert_eq!(post(&source, &[], b"x").unwrap().id, "");
}

#[test]
fn message_has_table_content_type_query_and_key() {
    let source = open(&json!({"path": "orders", "key_field": "customer.id"}));
    let json = ("content-type", "application/json");
    let message = post(
        &source,
        &[json],
        br#"{ "customer": {"id": 9007199254740993} }"#,
    )
    .unwrap();
    assert_eq!(message.table, "orders");
    assert_eq!(
        message.metadata.get("content_type").unwrap(),
        "application/json"
    );
    assert_eq!(message.metadata.get("query").unwrap(), "shop=7");
    assert_eq!(message.key.unwrap(), "9007199254740993");
    let spaced = br#"{ "customer": {"id": 9007199254740993} }"#;
    assert_eq!(
        message.payload.bytes(),
        &spaced[..],
        "the bytes are unchanged"
    );
    for keyless in [&b"not json"[..], b"{}", br#"{"customer":{"id":null}}"#] {
        assert_eq!(post(&source, &[], keyless).unwrap().key, None);
    }
    let source = open(&json!({"path": "orders", "key_header": "X-Tenant"}));
    let message = post(&source, &[("x-tenant", "seven")], b"x").unwrap();
    assert_eq!(message.key.unwrap(), "seven");
}

#[test]
fn rejects_other_methods_and_oversized_bodies() {
    let source = open(&json!({"path": "orders", "body_bytes_max": 3}));
    assert_eq!(source.body_bytes_max(), 3);
    let rejection = post(&source, &[], b"four").unwrap_err();
    assert_eq!(rejection.kind, PushRejectionKind::TooLarge);
    let request = PushRequest {
        method: &Method::GET,
        path: "orders",
        query: "",
        headers: &HeaderMap::new(),
    };
    let rejection = source.accept(&request, Bytes::new()).unwrap_err();
    assert_eq!(rejection.kind, PushRejectionKind::Malformed);
}

#[test]
fn validates_config_across_fields() {
    let schema = SourceEntry::push::<WebhookEndpoint>().schema();
    let problems = |config: &Value| validate::<WebhookOptions>(&schema, config).unwrap_err();
    for path in ["", "a//b", "a/../b", "a b", "a?b", "/"] {
        let reported = problems(&json!({ "path": path }));
        assert_eq!(reported.iter().next().unwrap().pointer, "/path", "{path}");
    }
    let reported =
        problems(&json!({"path": "x", "secret": "", "key_field": "a", "key_header": "é"}));
    assert_eq!(reported.len(), 3, "{reported}");
}

#[test]
fn unauthenticated_webhook_warns_and_empty_secret_fails_to_open() {
    let unauthenticated: WebhookOptions = serde_json::from_value(json!({"path": "x"})).unwrap();
    assert!(
        WebhookEndpoint::warning(&unauthenticated)
            .unwrap()
            .contains("`x`")
    );
    let file = tempfile::NamedTempFile::new().unwrap();
    let reference = format!("${{file:{}}}", file.path().display());
    let config = json!({"path": "x", "secret": reference});
    let config: WebhookOptions = serde_json::from_value(config).unwrap();
    assert_eq!(WebhookEndpoint::warning(&config), None);
    let error = WebhookEndpoint::open(config).err().unwrap();
    assert_eq!(error.kind(), ErrorKind::ACTION_REQUIRED);
}

#[test]
fn rotated_secret_file_is_reloaded_on_demand() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), "old").unwrap();
    let secret = format!("${{file:{}}}", file.path().display());
    let source = open(&json!({"path": "orders", "secret": secret}));
    let send = || {
        post(
            &source,
            &[("x-webhook-signature", SIGNATURE)],
            br#"{"a":1}"#,
        )
    };
    assert_eq!(send().unwrap_err().kind, PushRejectionKind::Unauthenticated);
    std::fs::write(file.path(), "hunter2").unwrap();
    send().unwrap();
}
