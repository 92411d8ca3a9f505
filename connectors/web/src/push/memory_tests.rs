//! What a request costs the push sources in memory, besides its body (I9).

use base64::{Engine as _, prelude::BASE64_STANDARD};
use bytes::Bytes;
use hermod_connectors_kit::connection::compression::RequestCompression;
use hermod_sdk::{PushConnector, PushRejectionKind, PushRequest, PushSource};
use hermod_testkit::{AllocationMeter, CountingAllocator};
use http::{HeaderMap, Method};
use ring::{digest, hmac};
use serde_json::{Value, json};

use super::{GraphqlSource, GrpcSource, WebhookEndpoint, WebhookProvider};

#[global_allocator]
static ALLOCATOR: CountingAllocator = CountingAllocator;

const SECRET: &str = "open sesame";
const URL: &str = "https://example.com/in";
const BODY_BYTES: usize = 192 << 10;

/// Less than one copy of the body.
const UNVERIFIED_BYTES_MAX: usize = 128 << 10;

/// A tree of the body's values takes about forty copies.
const VERIFIED_BYTES_MAX: usize = 4 * BODY_BYTES;

#[derive(Clone, Default)]
struct TestRequest {
    query: String,
    headers: HeaderMap,
    body: Bytes,
}

impl TestRequest {
    fn new(body: impl Into<Bytes>) -> Self {
        Self {
            body: body.into(),
            ..Self::default()
        }
    }

    fn with(mut self, name: &'static str, value: &str) -> Self {
        self.headers.insert(name, value.parse().unwrap());
        self
    }

    /// Adds the credentials of every scheme.
    fn signed(mut self, secret: &str) -> Self {
        let now = jiff::Timestamp::now().as_second();
        let key = hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes());
        let body = self.body.clone();
        let sign = |prefix: &str| {
            BASE64_STANDARD.encode(hmac::sign(&key, &[prefix.as_bytes(), &body].concat()))
        };

        self.query = "bodySHA256=".to_owned();
        for byte in digest::digest(&digest::SHA256, &body).as_ref() {
            self.query += &format!("{byte:02x}");
        }
        let twilio = hmac::sign(&key, format!("{URL}?{}", self.query).as_bytes());
        let stripe = sign(&format!("{now}."));
        let slack = sign(&format!("v0:{now}:"));
        let standard = sign(&format!("m.{now}."));

        self.with("x-api-key", secret)
            .with("x-hub-signature-256", &sign(""))
            .with("x-shopify-hmac-sha256", &sign(""))
            .with("stripe-signature", &format!("t={now},v1={stripe}"))
            .with("x-slack-request-timestamp", &now.to_string())
            .with("x-slack-signature", &format!("v0={slack}"))
            .with("webhook-id", "m")
            .with("webhook-timestamp", &now.to_string())
            .with("webhook-signature", &format!("v1,{standard}"))
            .with(
                "x-twilio-webhooks-signature-settings",
                "algorithm=HMAC_SHA256",
            )
            .with("x-twilio-signature", &BASE64_STANDARD.encode(twilio))
    }

    /// Passes the request to a source as the server does. Returns its rejection and its memory.
    fn send(&self, source: &dyn PushSource) -> (Option<PushRejectionKind>, usize) {
        let request = PushRequest {
            method: &Method::POST,
            path: "in",
            query: &self.query,
            headers: &self.headers,
        };

        let meter = AllocationMeter::start();
        let rejection = match source.handshake(&request, &self.body) {
            Ok(None) => source.accept(&request, self.body.clone()).err(),
            answered => answered.err(),
        };
        (rejection.map(|error| error.kind), meter.peak_bytes())
    }
}

fn open<S: PushConnector>(config: Value) -> Box<dyn PushSource> {
    Box::new(S::open(serde_json::from_value(config).unwrap()).unwrap())
}

fn webhook(provider: &Value) -> Box<dyn PushSource> {
    open::<WebhookEndpoint>(json!({
        "path": "in", "secret": SECRET, "provider": provider, "public_url": URL,
        "unwrap_batches": true,
    }))
}

/// Returns every kind of push source, with a webhook for each provider in the schema.
fn sources() -> Vec<(String, Box<dyn PushSource>)> {
    let keyed = json!({"path": "in", "secret": SECRET, "key_field": "id"});
    let with_api_key = json!({"path": "in", "api_key": SECRET, "key_field": "id"});
    let mut sources = vec![
        ("webhook".to_owned(), open::<WebhookEndpoint>(keyed)),
        (
            "graphql".to_owned(),
            open::<GraphqlSource>(with_api_key.clone()),
        ),
        ("grpc".to_owned(), open::<GrpcSource>(with_api_key)),
    ];

    let schema = schemars::schema_for!(WebhookProvider).to_value();
    for variant in schema["oneOf"].as_array().unwrap() {
        let provider = &variant["const"];
        sources.push((provider.as_str().unwrap().to_owned(), webhook(provider)));
    }
    sources
}

/// Returns requests that have tiny values wherever some source looks.
fn large_requests() -> Vec<TestRequest> {
    let zeros = format!("[{}0]", "0,".repeat(BODY_BYTES / 2));
    let json = |text: &str| TestRequest::new(text.replace("ZEROS", &zeros));
    let form = |text: String| {
        TestRequest::new(text).with("content-type", "application/x-www-form-urlencoded")
    };
    vec![
        json("ZEROS").with("aeg-event-type", "SubscriptionValidation"),
        json(r#"[{"id":"1","data":ZEROS},{"id":"2"}]"#),
        json(r#"{"id":"1","type":"url_verification","entry":ZEROS}"#),
        json(r#"{"entry":[{"changes":[{"value":{"statuses":[{"id":"1","a":ZEROS},{}]}}]}]}"#),
        form("a&".repeat(BODY_BYTES / 2)),
        form(format!("payload=+{zeros}")),
    ]
}

#[tokio::test]
async fn i9_request_takes_hardly_any_memory_before_it_is_authenticated() {
    let mut requests = Vec::new();
    for unsigned in large_requests() {
        let forged = unsigned.clone().signed("wrong");
        // Without the hash in the query, Twilio's signature covers the fields of a form.
        let without_hash = TestRequest {
            query: String::new(),
            ..forged.clone()
        };
        requests.extend([unsigned, forged, without_hash]);
    }

    let bomb = RequestCompression::Gzip
        .compress(vec![0; 1 << 20].into())
        .await
        .unwrap();
    requests.push(
        TestRequest::new(bomb)
            .with("content-encoding", "gzip")
            .signed("wrong"),
    );
    requests.push(
        TestRequest::new("{}")
            .signed("wrong")
            .with("host", &"h".repeat(20_000))
            .with("webhook-id", &"m".repeat(20_000))
            .with("webhook-signature", &"a ".repeat(10_000)),
    );

    for (name, source) in sources() {
        for (index, request) in requests.iter().enumerate() {
            let (rejection, bytes) = request.send(&*source);
            assert_eq!(
                rejection,
                Some(PushRejectionKind::Unauthenticated),
                "{name} {index}"
            );
            assert!(bytes < UNVERIFIED_BYTES_MAX, "{name} {index}: {bytes}");
        }
    }
}

#[test]
fn i9_authenticated_request_takes_a_few_times_its_size() {
    let sources = sources();
    for (index, request) in large_requests().into_iter().enumerate() {
        let signed = request.signed(SECRET);
        for (name, source) in &sources {
            let mut request = signed.clone();
            if name != "slack" {
                // It would hide the other handshakes.
                request.headers.remove("x-slack-signature");
            }
            if name == "grpc" {
                // The key of the field `payload`, and its length.
                let mut head = vec![0x42];
                prost::encode_length_delimiter(request.body.len(), &mut head).unwrap();
                request.body = [&head, &*request.body].concat().into();
            }

            // For some providers, the zeros are too many events.
            let (rejection, bytes) = request.send(&**source);
            assert!(
                matches!(rejection, None | Some(PushRejectionKind::TooLarge)),
                "{name} {index}: {rejection:?}"
            );
            assert!(bytes < VERIFIED_BYTES_MAX, "{name} {index}: {bytes}");
        }
    }
}

#[test]
fn i9_batch_is_limited_in_events_and_in_what_they_repeat() {
    let source = webhook(&json!("cloudevents"));
    for (events, query_bytes, expected) in [
        (5_000, 1_000, None),
        (5_001, 0, Some(PushRejectionKind::TooLarge)),
        (5_000, 4_000, Some(PushRejectionKind::TooLarge)),
    ] {
        let mut request = TestRequest::new(json!(vec![0; events]).to_string()).signed(SECRET);
        request.query = "q".repeat(query_bytes);
        assert_eq!(request.send(&*source).0, expected, "{events} {query_bytes}");
    }
}

#[test]
fn i9_grpc_metadata_is_counted_before_it_is_decoded() {
    let source = open::<GrpcSource>(json!({}));
    let send = |entries: usize| {
        let mut body = String::new();
        for index in 0..entries {
            // An entry of `metadata` with a name of five digits.
            body += &format!("\x4a\x07\x0a\x05{index:05}");
        }
        TestRequest::new(body).send(&*source)
    };

    assert_eq!(send(10_000).0, None);
    let (rejection, bytes) = send(10_001);
    assert_eq!(rejection, Some(PushRejectionKind::TooLarge));
    assert!(bytes < UNVERIFIED_BYTES_MAX, "{bytes}");
}
