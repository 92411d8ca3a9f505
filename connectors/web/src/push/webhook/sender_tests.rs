//! Requests as real senders make them.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::{Value, json};

use super::{
    tests::{headers, open, sign},
    *,
};

fn send(
    source: &WebhookEndpoint,
    (method, query): (Method, &str),
    pairs: &[(&'static str, &str)],
    body: &str,
) -> Result<Result<Message, PushReply>, PushRejection> {
    let request = PushRequest {
        method: &method,
        path: "a",
        query,
        headers: &headers(pairs),
    };
    let body = Bytes::from(body.to_owned());
    Ok(match source.handshake(&request, &body)? {
        Some(reply) => Err(reply),
        None => Ok(source.accept(&request, body)?.remove(0)),
    })
}

fn post(
    source: &WebhookEndpoint,
    pairs: &[(&'static str, &str)],
    body: &str,
) -> Result<Message, PushRejection> {
    send(source, (Method::POST, ""), pairs, body).map(Result::unwrap)
}

fn metadata(message: &Message) -> Value {
    let pairs = message.metadata.iter();
    pairs
        .map(|(name, value)| (name.to_string(), value.to_string()))
        .collect()
}

fn now() -> String {
    jiff::Timestamp::now().as_second().to_string()
}

#[test]
fn i10_selected_headers_reach_the_message_but_credentials_never_do() {
    let source = open(
        &json!({"path": "a", "secret": "hunter2", "include_headers": ["X-*", "auth*", "cook*"]}),
    );
    let pairs = [
        ("x-github-event", "delete"),
        ("x-tenant", "7"),
        ("user-agent", "curl"),
        ("authorization", "Bearer hunter2"),
        ("cookie", "a=b"),
        ("x-api-key", "other"),
        ("x-hub-signature", "sha1=00"),
        ("x-custom", "hunter2"),
    ];
    let message = send(
        &source,
        (Method::POST, "token=hunter2&shop=1"),
        &pairs,
        "{}",
    )
    .unwrap()
    .unwrap();
    let expected = json!({"query": "shop=1", "event": "delete", "header_x_github_event": "delete", "header_x_tenant": "7"});
    assert_eq!(metadata(&message), expected);
    assert!(message.headers().is_empty());
}

#[test]
fn secret_is_accepted_as_a_token_unless_the_provider_signs() {
    let any = open(&json!({"path": "a", "secret": "hunter2"}));
    let github = open(&json!({"path": "a", "secret": "hunter2", "provider": "github"}));
    for (name, value) in [
        ("x-gitlab-token", "hunter2"),
        ("x-telegram-bot-api-secret-token", "hunter2"),
        ("authorization", "Bearer hunter2"),
        ("authorization", "Basic YW06aHVudGVyMg=="),
    ] {
        assert!(post(&any, &[(name, value)], "{}").is_ok(), "{name}");
        let wrong = value.replace('2', "3").replace("Mg==", "Mw==");
        assert_eq!(
            post(&any, &[(name, &wrong)], "{}").unwrap_err().message,
            "token does not match the secret"
        );
        assert!(
            post(&github, &[(name, value)], "{}")
                .unwrap_err()
                .message
                .contains("x-hub-signature-256")
        );
    }
    assert!(post(&any, &[("authorization", "Bearer ")], "{}").is_err());
}

#[test]
fn provider_sets_the_event_name_and_the_idempotency_key() {
    let body = r#"{"id":"evt_1","type":"charge.failed"}"#;
    let now = now();
    let signature = format!("t={now},v1={}", sign(format!("{now}.{body}").as_bytes()));
    let stripe = open(&json!({"path": "a", "secret": "hunter2", "provider": "stripe"}));
    let message = post(&stripe, &[("stripe-signature", &signature)], body).unwrap();
    assert_eq!(
        (&*message.id, metadata(&message)),
        ("evt_1", json!({"event": "charge.failed"}))
    );
    // A signature without a timestamp could be replayed.
    assert!(
        post(
            &stripe,
            &[("x-hub-signature-256", &sign(body.as_bytes()))],
            body
        )
        .is_err()
    );

    let github = open(&json!({"path": "a", "provider": "github"}));
    let pairs = [
        ("x-github-delivery", "d-1"),
        ("content-type", "application/x-www-form-urlencoded"),
    ];
    let message = post(&github, &pairs, "payload=%7B%22n%22%3A+1.10%7D").unwrap();
    assert_eq!(
        (&*message.id, &*message.payload.bytes()),
        ("d-1", &br#"{"n": 1.10}"#[..])
    );
}

/// The vectors are those of `test_request_validator.py` in twilio-python.
#[test]
fn verifies_twilio_signatures_of_forms_and_json() {
    let config = json!({"path": "a", "secret": "12345", "provider": "twilio", "public_url": "https://mycompany.com/myapp.php"});
    let source = open(&config);
    let form = "CallSid=CA1234567890ABCDE&Digits=1234&From=%2B14158675309&To=%2B18005551212&Caller=%2B14158675309";
    let pairs = [
        ("x-twilio-signature", "RSOYDt4T1cUTdK1PDd93/VVr8B8="),
        ("content-type", "application/x-www-form-urlencoded"),
    ];
    let mut message = send(&source, (Method::POST, "foo=1&bar=2"), &pairs, form)
        .unwrap()
        .unwrap();
    assert_eq!(message.payload.value().unwrap()["From"], "+14158675309");
    assert!(
        send(
            &source,
            (Method::POST, "foo=1&bar=2"),
            &pairs,
            &form.replace("1234&", "1235&")
        )
        .is_err()
    );

    let query =
        "foo=1&bar=2&bodySHA256=0a1ff7634d9ab3b95db5c9a2dfe9416e41502b283a80c7cf19632632f96e6620";
    let pairs = [("x-twilio-signature", "a9nBmqA0ju/hNViExpshrM61xv4=")];
    assert!(
        send(
            &source,
            (Method::POST, query),
            &pairs,
            r#"{"property": "value", "boolean": true}"#
        )
        .is_ok()
    );
    assert!(send(&source, (Method::POST, query), &pairs, "{}").is_err());
}

#[test]
fn handshakes_are_answered_only_with_the_right_credentials() {
    let source = open(&json!({"path": "a", "secret": "hunter2", "verify_token": "meta"}));
    let reply = |result: Result<Result<Message, PushReply>, _>| result.map(Result::unwrap_err).ok();

    let (body, now) = (r#"{"type":"url_verification","challenge":"c1"}"#, now());
    let slack = |signed: &str| {
        let signature = format!("v0={}", sign(format!("v0:{now}:{signed}").as_bytes()));
        reply(send(
            &source,
            (Method::POST, ""),
            &[
                ("x-slack-request-timestamp", &now),
                ("x-slack-signature", &signature),
            ],
            body,
        ))
    };
    assert_eq!(slack(body).unwrap().body, r#"{"challenge":"c1"}"#);
    assert_eq!(slack("other"), None);

    let meta = |token: &str| {
        reply(send(
            &source,
            (
                Method::GET,
                &format!("hub.mode=subscribe&hub.challenge=7&hub.verify_token={token}"),
            ),
            &[],
            "",
        ))
    };
    assert_eq!(meta("meta").unwrap().body, "7");
    assert_eq!(meta("hunter2"), None);

    let grid = |query| {
        reply(send(
            &source,
            (Method::POST, query),
            &[("aeg-event-type", "SubscriptionValidation")],
            r#"[{"data":{"validationCode":"v"}}]"#,
        ))
    };
    assert_eq!(
        grid("token=hunter2").unwrap().body,
        r#"{"validationResponse":"v"}"#
    );
    assert_eq!(grid(""), None);

    let consent = reply(send(
        &source,
        (Method::OPTIONS, ""),
        &[("webhook-request-origin", "eventgrid.azure.net")],
        "",
    ));
    assert_eq!(
        consent.unwrap().headers["webhook-allowed-origin"],
        "eventgrid.azure.net"
    );
}

#[test]
fn attributes_of_a_binary_cloud_event_are_percent_decoded() {
    let source = open(&json!({"path": "a"}));
    let pairs = [
        ("ce-specversion", "1.0"),
        ("ce-type", "placed"),
        ("ce-subject", "k%C3%B8b%201"),
        ("ce-rate", "100%"),
    ];
    let message = post(&source, &pairs, "{}").unwrap();
    let expected = json!({"ce_specversion": "1.0", "event": "placed", "ce_type": "placed", "ce_subject": "k\u{f8}b 1", "ce_rate": "100%"});
    assert_eq!(metadata(&message), expected);
    assert_eq!(message.headers().len(), 4);
}

#[test]
fn cloud_events_from_different_sources_get_different_ids() {
    let source = open(&json!({"path": "a", "provider": "cloudevents"}));
    let id = |origin: &str| {
        let pairs = [
            ("ce-specversion", "1.0"),
            ("ce-id", "1"),
            ("ce-source", origin),
        ];
        post(&source, &pairs, "{}").unwrap().id
    };
    assert_eq!((&*id("/a"), &*id("/b")), ("/a#1", "/b#1"));
    let long = "/".repeat(300);
    assert!(!id(&long).is_empty() && id(&long) != id(&format!("{long}x")));
    let batch = post(&source, &[], r#"[{"id":"1","source":"/a","type":"t"}]"#).unwrap();
    assert_eq!(&*batch.id, "/a#1");
}

#[test]
fn i10_token_in_a_forwarded_url_is_not_stored() {
    let source = open(&json!({"path": "a", "secret": "s3cret", "include_headers": ["*"]}));
    let pairs = [("x-original-uri", "/a?x=1&access_token=s3cret")];
    let message = send(
        &source,
        (Method::POST, "x=1&access_token=s3cret"),
        &pairs,
        "{}",
    );
    assert_eq!(
        metadata(&message.unwrap().unwrap()),
        json!({"query": "x=1"})
    );
}

#[test]
fn i10_key_header_that_reveals_the_secret_is_masked_on_request() {
    let key = |is_masked: bool, values: &[&str]| {
        let source = open(&json!({
            "path": "a", "secret": "s3cret", "key_header": "x-shop", "mask_key": is_masked,
        }));
        let pairs: Vec<_> = values.iter().map(|value| ("x-shop", *value)).collect();
        let message = send(&source, (Method::POST, "token=s3cret"), &pairs, "{}");
        message.unwrap().unwrap().key.unwrap()
    };

    assert_eq!(key(true, &["north", "south"]), "north");
    for values in [
        &["s3cret"][..],
        &["Bearer s3cret"],
        &["/a?token=s3cret"],
        &["north", "s3cret"],
    ] {
        assert_eq!(key(true, values), "***", "{values:?}");
        assert_eq!(key(false, values), values[0]);
    }
}

#[test]
fn i3_each_event_of_a_batch_has_its_own_id_and_name() {
    let first = r#"{"id":"a","source":"/s","type":"created","data":1.50}"#;
    let second = r#"{"id":"b","source":"/s","type":"deleted"}"#;
    for provider in ["cloudevents", "event_grid"] {
        let source = open(&json!({"path": "a", "provider": provider}));
        let accept = |pairs: &[(&'static str, &str)]| {
            let request = PushRequest {
                method: &Method::POST,
                path: "a",
                query: "",
                headers: &headers(pairs),
            };
            source
                .accept(&request, format!("[{first}, {second}]").into())
                .unwrap()
        };

        let messages = accept(&[]);
        let events: Value = messages
            .iter()
            .map(|message| json!([&*message.id, metadata(message)["event"]]))
            .collect();
        assert_eq!(events, json!([["/s#a", "created"], ["/s#b", "deleted"]]));
        assert_eq!(messages[0].payload.bytes(), format!("[{first}]"));
        assert_eq!(accept(&[("ce-id", "1")]).len(), 1);
    }
}

fn sign_base64(text: &str) -> String {
    BASE64_STANDARD.encode(signature::parse_digest(&sign(text.as_bytes())).unwrap())
}

#[test]
fn gitlab_authenticates_with_a_signing_token_or_a_secret_token() {
    let secret = "whsec_aHVudGVyMg==";
    let source = open(&json!({"path": "a", "provider": "gitlab", "secret": secret}));
    let now = now();
    let signature = format!("v1,{}", sign_base64(&format!("m.{now}.[]")));
    let pairs = [
        ("webhook-id", "m"),
        ("webhook-timestamp", &now),
        ("webhook-signature", &signature),
        ("x-gitlab-token", "another"),
    ];

    assert_eq!(post(&source, &pairs, "[]").unwrap().id, "m");
    assert!(post(&source, &pairs, "[1]").is_err());
    assert!(post(&source, &[("x-gitlab-token", secret)], "[]").is_ok());
}

#[test]
fn shopify_events_have_headers_without_a_prefix() {
    let source = open(&json!({"path": "a", "provider": "shopify", "secret": "hunter2"}));
    let pairs = [
        ("shopify-hmac-sha256", &*sign_base64("{}")),
        ("shopify-webhook-id", "w"),
        ("shopify-topic", "Product"),
        ("shopify-action", "update"),
    ];

    let message = post(&source, &pairs, "{}").unwrap();
    assert_eq!(message.id, "w");
    assert_eq!(metadata(&message)["event"], "Product");
    assert_eq!(metadata(&message)["header_shopify_action"], "update");
    assert!(post(&source, &pairs, "[]").is_err());
}

/// The signature was computed with twilio-python 9.14.1.
#[test]
fn twilio_names_the_algorithm_of_a_shared_key() {
    let url = "https://example.com/in";
    let source =
        open(&json!({"path": "a", "provider": "twilio", "secret": "12345", "public_url": url}));
    let send = |algorithm: &str, repeats: usize| {
        let settings = format!("key=k, algorithm={algorithm}");
        let pairs = [
            (
                "x-twilio-signature",
                "1e69Kc7cIeXnIewX0lcfhDkKGxKw4xYeMTbJSXUVm+c=",
            ),
            ("x-twilio-webhooks-signature-settings", &settings),
        ];
        let form = format!("b=%C3%A9+%2B&a!&a+b=100%&b=%31{}", "&b=1".repeat(repeats));
        post(&source, &pairs, &form)
    };

    assert!(send("HMAC_SHA256", form::FIELDS_MAX - 4).is_ok());
    assert!(send("HMAC_SHA1", 0).is_err());
    assert!(send("none", 0).unwrap_err().message.contains("algorithm"));
    let rejection = send("HMAC_SHA256", form::FIELDS_MAX - 3).unwrap_err();
    assert!(rejection.message.contains("2000 fields"), "{rejection}");
}

#[test]
fn i9_form_with_too_many_fields_is_stored_as_it_is() {
    let source = open(&json!({"path": "a", "provider": "slack"}));
    let pairs = [("content-type", "application/x-www-form-urlencoded")];
    for (fields, is_converted) in [(form::FIELDS_MAX, true), (form::FIELDS_MAX + 1, false)] {
        let form = "a=1&".repeat(fields);
        let message = post(&source, &pairs, &form).unwrap();
        assert_eq!(message.payload.bytes() != form, is_converted);
    }
}

#[test]
fn slack_checks_the_certificate_without_a_signature() {
    let is_answered = |provider: &str, body: &str| {
        let source = open(&json!({"path": "a", "provider": provider, "secret": "hunter2"}));
        send(&source, (Method::POST, ""), &[], body)
            .map(Result::unwrap_err)
            .is_ok()
    };

    assert!(is_answered("slack", "token=t&ssl_check=1"));
    assert!(!is_answered("github", "token=t&ssl_check=1"));
    assert!(!is_answered("slack", "command=deploy"));
    assert!(!is_answered(
        "slack",
        &format!("ssl_check=1&{}", "x".repeat(1 << 10))
    ));
}

/// The response was computed with the Python library `standardwebhooks` 1.4.2.
#[test]
fn standard_webhooks_challenge_is_answered_and_not_stored() {
    let challenge = |config: Value| {
        send(
            &open(&config),
            (Method::POST, ""),
            &[("webhook-challenge", "abc")],
            "{}",
        )
        .map(Result::unwrap_err)
    };

    for config in [
        json!({"path": "a", "secret": "whsec_aHVudGVyMg=="}),
        json!({"path": "a", "secret": "aHVudGVyMg", "provider": "standard_webhooks"}),
    ] {
        assert_eq!(
            challenge(config).unwrap().headers["webhook-challenge-response"],
            "v1,onhnUnZfZQo9YQ8THTeiksI/9OVZqaULCnSUWmWgcPU="
        );
    }
    assert!(challenge(json!({"path": "a", "secret": "hunter2"})).is_err());
}
