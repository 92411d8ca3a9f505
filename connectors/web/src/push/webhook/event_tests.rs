//! How each provider's requests become events, and which of those count as the same.

use serde_json::{Value, json};

use super::{
    tests::{headers, open},
    *,
};
use crate::push::raw_json::RawJson;

type HeaderPairs<'a> = &'a [(&'static str, &'a str)];

fn accept(config: &Value, pairs: HeaderPairs<'_>, body: &Value) -> Vec<Message> {
    let request = PushRequest {
        method: &Method::POST,
        path: "a",
        query: "",
        headers: &headers(pairs),
    };
    let source = open(config);
    source.accept(&request, body.to_string().into()).unwrap()
}

fn events(provider: &str, pairs: HeaderPairs<'_>, body: &Value) -> Vec<Message> {
    let config = json!({"path": "a", "provider": provider, "unwrap_batches": true});
    accept(&config, pairs, body)
}

fn is_same(first: &Message, second: &Message) -> bool {
    let mut keys = first.event_keys().iter();
    keys.any(|key| second.event_keys().contains(key))
}

fn document(message: &Message) -> Value {
    serde_json::from_slice(&message.payload.bytes()).unwrap()
}

fn whatsapp(value: &Value) -> Value {
    let entry = json!({"id": "1", "changes": [{"field": "messages", "value": value}]});
    json!({"object": "whatsapp_business_account", "entry": [entry]})
}

#[test]
fn retry_is_the_same_event_although_its_body_has_changed() {
    for (provider, header, field) in [
        ("github", "x-github-delivery", "unused"),
        ("gitlab", "idempotency-key", "unused"),
        ("shopify", "x-shopify-webhook-id", "unused"),
        ("standard_webhooks", "webhook-id", "unused"),
        ("standard_webhooks", "svix-id", "unused"),
        ("stripe", "unused", "id"),
        ("slack", "unused", "event_id"),
        ("event_grid", "unused", "id"),
        ("cloudevents", "unused", "id"),
    ] {
        let event = |id: &str, attempt: u32| {
            let body = json!({field: id, "source": "/s", "attempt": attempt});
            events(provider, &[(header, id)], &body).remove(0)
        };
        assert!(is_same(&event("a", 1), &event("a", 2)), "{provider}");
        assert!(!is_same(&event("a", 1), &event("b", 1)), "{provider}");
    }
}

#[test]
fn i3_events_that_share_an_id_which_is_not_unique_stay_distinct() {
    for (provider, id, origin) in [
        ("telegram", "update_id", "message"),
        ("event_grid", "id", "topic"),
        ("event_grid", "id", "subject"),
        ("event_grid", "id", "data"),
        ("cloudevents", "id", "source"),
        ("cloudevents", "id", "data"),
        ("stripe", "id", "type"),
        ("slack", "event_id", "api_app_id"),
        ("twilio", "unused", "CallStatus"),
    ] {
        let event = |value: &str| {
            let token = [("i-twilio-idempotency-token", "t")];
            events(provider, &token, &json!({id: "1", origin: value})).remove(0)
        };
        assert!(is_same(&event("a"), &event("a")), "{provider} {origin}");
        assert!(!is_same(&event("a"), &event("b")), "{provider} {origin}");
    }

    let event = |source, id| events("cloudevents", &[], &json!({"source": source, "id": id}));
    assert_ne!(event("/a#b", "c")[0].id, event("/a", "b#c")[0].id);
    let command = events("slack", &[], &json!({"command": "/deploy"}));
    assert!(command[0].event_keys().is_empty());
}

#[test]
fn shopify_event_is_recognized_in_another_delivery_but_not_in_another_topic() {
    let event = |delivery, topic, resource: u32| {
        let pairs = [
            ("x-shopify-webhook-id", delivery),
            ("x-shopify-event-id", "e"),
            ("x-shopify-topic", topic),
        ];
        events("shopify", &pairs, &json!({"id": resource})).remove(0)
    };
    let first = event("1", "orders/paid", 7);
    assert!(is_same(&first, &event("2", "orders/paid", 7)));
    assert!(!is_same(&first, &event("2", "orders/updated", 7)));
    assert!(!is_same(&first, &event("2", "orders/paid", 8)));
}

#[test]
fn cloud_event_is_the_same_alone_in_a_batch_and_in_binary_mode() {
    let event = json!({"specversion": "1.0", "id": "a b", "source": "/s", "type": "t"});
    let alone = events("cloudevents", &[], &event).remove(0);

    let batch_type = [("content-type", "application/cloudevents-batch+json")];
    for provider in ["cloudevents", "event_grid", "twilio"] {
        let batched = events(provider, &batch_type, &json!([event])).remove(0);
        assert_eq!(document(&batched), event, "{provider}");
        assert!(is_same(&alone, &batched), "{provider}");
        let content_type = batched.metadata.get("content_type").unwrap();
        assert_eq!(&**content_type, "application/cloudevents+json");
    }
    assert!(events("cloudevents", &batch_type, &json!([])).is_empty());

    let pairs = [("ce-id", "a%20b"), ("ce-source", "/s")];
    let binary = events("cloudevents", &pairs, &json!([{"id": 1}, {"id": 2}]));
    assert_eq!(binary.len(), 1);
    assert!(is_same(&alone, &binary[0]));
}

#[test]
fn own_id_header_wins_over_the_vendors_id() {
    let config = json!({"path": "a", "provider": "stripe", "id_header": "X-Id"});
    let message = accept(&config, &[("x-id", "mine")], &json!({"id": "evt_1"})).remove(0);
    assert_eq!(&*message.id, "mine");
    assert!(message.event_keys().is_empty());
}

#[test]
fn whatsapp_batch_becomes_its_messages_and_statuses() {
    let batch = whatsapp(&json!({
        "contacts": [{"wa_id": "10"}, {"wa_id": "20"}],
        "messages": [{"id": "a", "from": "10"}, {"id": "b", "from": "20"}],
        "statuses": [{"id": "c", "status": "sent"}, {"id": "c", "status": "read"}],
    }));
    let second = whatsapp(&json!({
        "contacts": [{"wa_id": "20"}],
        "messages": [{"id": "b", "from": "20"}],
    }));

    let messages = events("meta", &[], &batch);
    assert_eq!(messages.len(), 4);
    assert_eq!(document(&messages[1]), second);
    assert!(is_same(&messages[1], &events("meta", &[], &second)[0]));
    assert!(!is_same(&messages[2], &messages[3]));
    assert_ne!(messages[2].id, messages[3].id);

    let whole = |body| accept(&json!({"path": "a", "provider": "meta"}), &[], body);
    assert_eq!(document(&whole(&batch)[0]), batch);
    assert!(is_same(&whole(&batch)[0], &whole(&batch)[0]));
    assert!(!is_same(&whole(&batch)[0], &whole(&second)[0]));
}

#[test]
fn i3_equal_changes_in_one_meta_request_are_two_events() {
    let entry = json!({"id": "1", "time": 5, "changes": [{"field": "feed"}]});
    let request = json!({"object": "page", "entry": [entry, entry]});
    let first = events("meta", &[], &request);
    let retry = events("meta", &[], &request);
    assert!(!is_same(&first[0], &first[1]));
    assert!(is_same(&first[1], &retry[1]));
}

#[test]
fn i9_meta_envelope_cannot_be_multiplied_without_bound() {
    let request = json!({"padding": "x".repeat(1 << 20), "entry": vec![json!({}); 100]});
    assert!(meta::split(RawJson::new(request.to_string().as_bytes())).is_err());
}

#[test]
fn size_limit_is_the_providers_unless_it_is_set() {
    let limit = |config: Value| open(&config).body_bytes_max();
    assert_eq!(limit(json!({"path": "a"})), 1 << 20);
    assert_eq!(limit(json!({"path": "a", "provider": "github"})), 25 << 20);
    let lowered = json!({"path": "a", "provider": "github", "body_bytes_max": 1 << 20});
    assert_eq!(limit(lowered), 1 << 20);
}

#[test]
fn twilio_can_call_with_get() {
    use base64::{Engine as _, prelude::BASE64_STANDARD};
    use ring::hmac;

    let url = "https://example.com/calls";
    let config = json!({"path": "a", "provider": "twilio", "secret": "12345", "public_url": url});
    let query = "CallSid=CA1&CallStatus=ringing";
    let key = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, b"12345");
    let signature = BASE64_STANDARD.encode(hmac::sign(&key, format!("{url}?{query}").as_bytes()));
    let get = |query| {
        let request = PushRequest {
            method: &Method::GET,
            path: "a",
            query,
            headers: &headers(&[("x-twilio-signature", &signature)]),
        };
        open(&config).accept(&request, Bytes::new())
    };

    let message = get(query).unwrap().remove(0);
    let expected = json!({"CallSid": "CA1", "CallStatus": "ringing"});
    assert_eq!(document(&message), expected);
    assert!(get("CallSid=CA2").is_err());
}

#[test]
fn i3_unknown_field_at_any_level_tells_meta_events_apart() {
    let item = json!({"id": "a", "timestamp": "5", "recipient_id": "10"});
    let messenger = |list: &str| json!({"entry": [{list: [item]}]});
    let change = |list: &str| whatsapp(&json!({list: [item]}));
    for (request, pointer) in [
        (change("statuses"), "/entry/0/changes/0/value/statuses/0"),
        (change("calls"), "/entry/0/changes/0/value/calls/0"),
        (change("messages"), "/entry/0/changes/0/value"),
        (change("statuses"), "/entry/0/changes/0"),
        (messenger("messaging"), "/entry/0"),
        (messenger("standby"), ""),
    ] {
        for unwraps in [true, false] {
            let config = json!({"path": "a", "provider": "meta", "unwrap_batches": unwraps});
            let event = |unknown: u32, sent_at: u32| {
                let mut request = request.clone();
                request.pointer_mut(pointer).unwrap()["unknown"] = unknown.into();
                request["entry"][0]["time"] = sent_at.into();
                accept(&config, &[], &request).remove(0)
            };
            assert!(is_same(&event(1, 1), &event(1, 2)), "{pointer}");
            assert!(!is_same(&event(1, 1), &event(2, 1)), "{pointer}");
        }
    }
}

#[test]
fn whatsapp_user_without_a_phone_number_keeps_their_own_contact() {
    for (list, field) in [
        ("messages", "from_user_id"),
        ("statuses", "recipient_user_id"),
        ("statuses", "recipient_participant_user_id"),
    ] {
        let contact = |user| json!({"user_id": user, "wa_id": ""});
        let item = |user| json!({"id": user, field: user, "from": ""});
        let batch = whatsapp(&json!({
            "contacts": [contact("DE.1"), contact("DE.2")],
            list: [item("DE.1"), item("DE.2")],
        }));
        let alone = whatsapp(&json!({list: [item("DE.2")], "contacts": [contact("DE.2")]}));

        let second = events("meta", &[], &batch).remove(1);
        assert_eq!(document(&second), alone, "{field}");
        assert!(is_same(&second, &events("meta", &[], &alone)[0]), "{field}");
    }
}

#[test]
fn i3_contact_tells_apart_group_receipts_that_name_no_member() {
    let status = json!({"id": "a", "recipient_id": "g", "recipient_type": "group"});
    let receipt = |user| {
        let value = json!({"contacts": [{"user_id": user}], "statuses": [status]});
        events("meta", &[], &whatsapp(&value)).remove(0)
    };
    assert!(!is_same(&receipt("DE.1"), &receipt("DE.2")));
}

/// Nodes and sinks have stored these IDs.
#[test]
fn whatsapp_message_keeps_its_released_id() {
    let request = whatsapp(&json!({"messages": [{"id": "a", "type": "text"}]}));
    assert_eq!(
        events("meta", &[], &request)[0].id,
        "qWJ3O8ZMSfUmnIG9io8Q5Zaf6dvNL43dVvgY7sI8pz0"
    );
}

#[test]
fn i3_shopify_events_of_one_action_may_differ_only_in_a_header() {
    for header in ["x-shopify-sub-topic", "x-shopify-name", "shopify-handle"] {
        let event = |value| {
            let pairs = [("x-shopify-event-id", "e"), (header, value)];
            events("shopify", &pairs, &json!({})).remove(0)
        };
        assert!(!is_same(&event("a"), &event("b")), "{header}");
    }
}

#[test]
fn twilio_event_is_the_same_in_another_batch_but_not_for_another_tenant() {
    let source = open(&json!({"path": "a", "provider": "twilio", "unwrap_batches": true}));
    let event = |query| {
        let request = PushRequest {
            method: &Method::POST,
            path: "a",
            query,
            headers: &headers(&[]),
        };
        let body = r#"[{"specversion": "1.0", "id": "EZ1", "source": "/s"}]"#;
        source.accept(&request, body.into()).unwrap().remove(0)
    };

    let first = event("tenant=1&bodySHA256=aa");
    assert!(is_same(&first, &event("tenant=1&bodySHA256=bb")));
    assert!(!is_same(&first, &event("tenant=2&bodySHA256=aa")));
}
