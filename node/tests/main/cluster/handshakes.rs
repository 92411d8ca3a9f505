//! Senders verify a webhook through any node, not only the workflow's owner.

use serde_json::json;

use super::held_requests::start_bundle;
use crate::{
    documents::webhook_to_file,
    http::TestHttpClient,
    platform::post,
    process::{text, wait_for},
};

#[test]
fn every_node_answers_handshakes_and_none_is_stored() {
    let mut bundle = webhook_to_file();
    bundle["sources"][0]["config"]["verify_token"] = "agreed".into();
    let (cluster, service) = start_bundle(bundle);
    assert_eq!(post(cluster.running_node(0).address, "in", b"first"), 200);
    for (_, node) in cluster.running_nodes() {
        let send = |method: &str, query: &str, headers: &str, body: &str| {
            let mut client = TestHttpClient::connect(node.address).unwrap();
            let path = format!("/api/webhooks/in{query}");
            client
                .request(method, &path, headers, body.as_bytes())
                .unwrap()
        };
        let meta = "?hub.mode=subscribe&hub.challenge=%3Cb%3E&hub.verify_token=";
        let verified = send("GET", &format!("{meta}agreed"), "", "");
        assert_eq!((verified.status, &*text(&verified.body)), (200, "<b>"));
        assert_eq!(verified.header("x-content-type-options"), Some("nosniff"));
        assert_eq!(send("GET", &format!("{meta}guessed"), "", "").status, 401);
        assert_eq!(send("GET", "", "", "").status, 405);

        let allowed = send("OPTIONS", "", "webhook-request-origin: events.test\r\n", "");
        assert_eq!(
            allowed.header("webhook-allowed-origin"),
            Some("events.test")
        );

        let body = r#"{"type":"url_verification","challenge":"c"}"#;
        let slack = send("POST", "", "x-slack-signature: v0=00\r\n", body);
        assert_eq!(slack.json(), json!({"challenge": "c"}));

        let body = r#"[{"data":{"validationCode":"v"}}]"#;
        let event_grid = send(
            "POST",
            "",
            "aeg-event-type: SubscriptionValidation\r\n",
            body,
        );
        assert_eq!(event_grid.json(), json!({"validationResponse": "v"}));
    }
    assert_eq!(post(cluster.running_node(0).address, "in", b"last"), 200);
    wait_for("delivery", || {
        service.received().contains("last").then_some(())
    });
    assert_eq!(service.received().len(), 2);
}
