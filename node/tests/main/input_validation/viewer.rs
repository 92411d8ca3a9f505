//! No API route exposes message content to a Viewer.

use hermod_testkit::PostgresTestServer;
use serde_json::{Value, json};

use super::workflow_with_steps;
use crate::{
    http::{SseStream, TestHttpClient, get},
    platform::{TestPlatform, call, create_token},
    process::{text, wait_for},
};

const SENSITIVE_MARKER: &str = "PRIVATE";

/// Tables whose triggers include the row in an error: one raises a data error, the other an error
/// that blocks the sink.
const TABLES: &str = "
    CREATE FUNCTION quote_row() RETURNS trigger LANGUAGE plpgsql AS $$
        BEGIN RAISE EXCEPTION 'no space left for %', NEW.data USING ERRCODE = TG_ARGV[0]; END $$;
    CREATE TABLE rejected (id text PRIMARY KEY, data jsonb);
    CREATE TRIGGER quote BEFORE INSERT ON rejected FOR EACH ROW EXECUTE FUNCTION quote_row('P0001');
    CREATE TABLE down (id text PRIMARY KEY, data jsonb);
    CREATE TRIGGER quote BEFORE INSERT ON down FOR EACH ROW EXECUTE FUNCTION quote_row('53100');";

/// Returns workflows whose errors or log lines include message content, each with a route where an
/// Editor can read it.
fn leaking_workflows(database_url: &str) -> Vec<(Value, String)> {
    let schema = json!({"additionalProperties": {"type": "integer"}});
    let steps = [
        ("mapping", json!({"vrl": ".card = to_int!(.card)"})),
        ("lua", json!({"script": "error(msg.card)"})),
        ("validate", json!({"schema": schema})),
    ];
    let dead_letters_path = |id: &str| format!("/api/workflows/{id}/dead-letters/groups");
    let mut workflows: Vec<_> = steps
        .into_iter()
        .map(|(kind, config)| {
            let id = format!("{kind}-fails");
            (
                workflow_with_steps(&id, &[(kind, config)]),
                dead_letters_path(&id),
            )
        })
        .collect();
    let log = workflow_with_steps("log", &[("log", json!({"level": "warn", "vrl": ".card"}))]);
    workflows.push((log, "/api/logs".to_owned()));
    for (id, route) in [
        (
            "rejected",
            "/api/workflows/rejected/dead-letters".to_owned(),
        ),
        ("down", "/api/workflows/down/status".to_owned()),
    ] {
        let mut bundle = workflow_with_steps(id, &[]);
        bundle["sinks"][0]["type"] = "postgres".into();
        bundle["sinks"][0]["config"] = json!({"connection_string": database_url, "table": id});
        workflows.push((bundle, route));
    }
    workflows
}

/// Returns every non-streaming GET route in the OpenAPI document, expanded once per ID.
fn routes(platform: &TestPlatform, ids: &[String]) -> Vec<String> {
    let document = get(platform.node.address, "/api/openapi.json").json();
    let mut routes = vec!["/metrics".to_owned(), "/readyz".to_owned()];
    for (path, methods) in document["paths"].as_object().unwrap() {
        let Some(operation) = methods.get("get") else {
            continue;
        };
        if operation.to_string().contains("text/event-stream") {
            continue;
        }
        for id in ids {
            let segment = |segment| match segment {
                "{id}" => id.as_str(),
                _ if segment.starts_with('{') => "1",
                _ => segment,
            };
            routes.push(path.split('/').map(segment).collect::<Vec<_>>().join("/"));
        }
    }
    routes.sort();
    routes.dedup();
    routes
}

#[test]
fn i10_no_route_exposes_message_values_keys_or_ids_to_viewer() {
    let database = PostgresTestServer::shared().database();
    database.sql(TABLES);
    let directory = tempfile::tempdir().unwrap();
    let platform = TestPlatform::start(directory.path(), &[]);
    let address = platform.node.address;
    let viewer = create_token(address, "admin", "Viewer");
    let editor = create_token(address, "admin", "Editor");
    let read =
        |token: &str, path: &str| text(&call(address, token, "GET", path, &Value::Null).body);
    let mut events = SseStream::open(address, &viewer, "/api/events?logs=true");
    let mut ids = Vec::new();
    for (bundle, route) in leaking_workflows(&database.url()) {
        platform.run(&bundle);
        let id = bundle["workflow"]["id"].as_str().unwrap();
        let body = json!({format!("{SENSITIVE_MARKER}-key"): "x", "card": format!("4111-{SENSITIVE_MARKER}")}).to_string();
        let headers =
            format!("content-type: application/json\r\nidempotency-key: {SENSITIVE_MARKER}-id\r\n");
        let sent = TestHttpClient::connect(address)
            .unwrap()
            .post(id, &headers, body.as_bytes());
        assert_eq!(sent.unwrap().status, 200);
        wait_for(&format!("an Editor reads the value at {route}"), || {
            read(&editor, &route)
                .contains(SENSITIVE_MARKER)
                .then_some(())
        });
        ids.push(id.to_owned());
    }
    let reason = json!({"all": true, "reason": format!("line 1: {SENSITIVE_MARKER}")});
    let job = json!({"action": "discard", "which": reason, "dry_run": true});
    let job = platform
        .call("POST", "/api/workflows/lua-fails/dead-letters/jobs", &job)
        .json();
    ids.push(job["id"].as_str().unwrap().to_owned());
    wait_for("the outage is in the timeline", || {
        read(&editor, "/api/timeline")
            .contains(SENSITIVE_MARKER)
            .then_some(())
    });

    let routes = routes(&platform, &ids);
    assert!(routes.len() > 50, "{routes:?}");
    for route in routes {
        let response = read(&viewer, &route);
        assert!(!response.contains(SENSITIVE_MARKER), "{route}: {response}");
    }
    let (mut has_status, mut has_log) = (false, false);
    while !(has_status && has_log) {
        let event = events.next_event();
        assert!(!event.data.contains(SENSITIVE_MARKER), "{event:?}");
        let is_outage = event
            .data
            .contains("the disk, the data quota or the buffer is full");
        has_status |= is_outage && event.name == "status";
        has_log |= is_outage && event.name == "logs";
    }

    // A Viewer can still see what failed and where, but cannot use a filter to confirm a guess.
    let dead_letters_path = "/api/workflows/lua-fails/dead-letters";
    let listed = read(&viewer, dead_letters_path);
    assert!(
        listed.contains("a step failed on the message") && listed.contains("step0"),
        "{listed}"
    );
    assert_eq!(
        read(&viewer, &format!("{dead_letters_path}?reason=guess")),
        listed
    );
    let path = format!("{dead_letters_path}?message=guess");
    let guess = call(address, &viewer, "GET", &path, &Value::Null);
    assert_eq!(guess.status, 403);
}
