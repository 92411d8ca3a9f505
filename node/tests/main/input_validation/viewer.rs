//! No route shows a Viewer what a message contains.

use hermod_testkit::Postgres;
use serde_json::{Value, json};

use super::through;
use crate::{
    http::{Client, Events, get},
    platform::{Platform, call, token},
    process::{text, wait_for},
};

const MARK: &str = "PRIVATE";

/// Tables whose triggers quote the row: one in an error about the data, one in an error that pauses the sink.
const TABLES: &str = "
    CREATE FUNCTION quote_row() RETURNS trigger LANGUAGE plpgsql AS $$
        BEGIN RAISE EXCEPTION 'no space left for %', NEW.data USING ERRCODE = TG_ARGV[0]; END $$;
    CREATE TABLE rejected (id text PRIMARY KEY, data jsonb);
    CREATE TRIGGER quote BEFORE INSERT ON rejected FOR EACH ROW EXECUTE FUNCTION quote_row('P0001');
    CREATE TABLE down (id text PRIMARY KEY, data jsonb);
    CREATE TRIGGER quote BEFORE INSERT ON down FOR EACH ROW EXECUTE FUNCTION quote_row('53100');";

/// Returns workflows whose errors or log lines quote the message, each with a route on which an Editor reads the quote.
fn workflows(database_url: &str) -> Vec<(Value, String)> {
    let schema = json!({"additionalProperties": {"type": "integer"}});
    let steps = [
        ("mapping", json!({"vrl": ".card = to_int!(.card)"})),
        ("lua", json!({"script": "error(msg.card)"})),
        ("validate", json!({"schema": schema})),
    ];
    let letters = |id: &str| format!("/api/workflows/{id}/dead-letters/groups");
    let mut workflows: Vec<_> = steps
        .into_iter()
        .map(|(kind, config)| {
            let id = format!("{kind}-fails");
            (through(&id, &[(kind, config)]), letters(&id))
        })
        .collect();
    let log = through("log", &[("log", json!({"level": "warn", "vrl": ".card"}))]);
    workflows.push((log, "/api/logs".to_owned()));
    for (id, route) in [
        (
            "rejected",
            "/api/workflows/rejected/dead-letters".to_owned(),
        ),
        ("down", "/api/workflows/down/status".to_owned()),
    ] {
        let mut bundle = through(id, &[]);
        bundle["sinks"][0]["type"] = "postgres".into();
        bundle["sinks"][0]["config"] = json!({"connection_string": database_url, "table": id});
        workflows.push((bundle, route));
    }
    workflows
}

/// Returns every GET route of the OpenAPI document but the streams, once for each id.
fn routes(platform: &Platform, ids: &[String]) -> Vec<String> {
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
            let part = |part| match part {
                "{id}" => id.as_str(),
                _ if part.starts_with('{') => "1",
                _ => part,
            };
            routes.push(path.split('/').map(part).collect::<Vec<_>>().join("/"));
        }
    }
    routes.sort();
    routes.dedup();
    routes
}

#[test]
fn i10_no_route_shows_a_viewer_a_value_a_key_or_an_id_of_a_message() {
    let database = Postgres::shared().database();
    database.sql(TABLES);
    let directory = tempfile::tempdir().unwrap();
    let platform = Platform::start(directory.path(), &[]);
    let address = platform.node.address;
    let viewer = token(address, "admin", "Viewer");
    let editor = token(address, "admin", "Editor");
    let read =
        |token: &str, path: &str| text(&call(address, token, "GET", path, &Value::Null).body);
    let mut events = Events::open(address, &viewer, "/api/events?logs=true");
    let mut ids = Vec::new();
    for (bundle, route) in workflows(&database.url()) {
        platform.run(&bundle);
        let id = bundle["workflow"]["id"].as_str().unwrap();
        let body = json!({format!("{MARK}-key"): "x", "card": format!("4111-{MARK}")}).to_string();
        let headers = format!("content-type: application/json\r\nidempotency-key: {MARK}-id\r\n");
        let sent = Client::connect(address)
            .unwrap()
            .post(id, &headers, body.as_bytes());
        assert_eq!(sent.unwrap().status, 200);
        wait_for(&format!("an Editor reads the value at {route}"), || {
            read(&editor, &route).contains(MARK).then_some(())
        });
        ids.push(id.to_owned());
    }
    let reason = json!({"all": true, "reason": format!("line 1: {MARK}")});
    let job = json!({"action": "discard", "which": reason, "dry_run": true});
    let job = platform
        .call("POST", "/api/workflows/lua-fails/dead-letters/jobs", &job)
        .json();
    ids.push(job["id"].as_str().unwrap().to_owned());
    wait_for("the outage is in the timeline", || {
        read(&editor, "/api/timeline").contains(MARK).then_some(())
    });

    let routes = routes(&platform, &ids);
    assert!(routes.len() > 50, "{routes:?}");
    for route in routes {
        let answer = read(&viewer, &route);
        assert!(!answer.contains(MARK), "{route}: {answer}");
    }
    let (mut has_status, mut has_log) = (false, false);
    while !(has_status && has_log) {
        let event = events.event();
        assert!(!event.data.contains(MARK), "{event:?}");
        let is_outage = event
            .data
            .contains("the disk, the data quota or the buffer is full");
        has_status |= is_outage && event.name == "status";
        has_log |= is_outage && event.name == "logs";
    }

    // A Viewer still learns what fails and where, and cannot confirm a guess with a filter.
    let letters = "/api/workflows/lua-fails/dead-letters";
    let listed = read(&viewer, letters);
    assert!(
        listed.contains("a step failed on the message") && listed.contains("step0"),
        "{listed}"
    );
    assert_eq!(read(&viewer, &format!("{letters}?reason=guess")), listed);
    let guess = call(
        address,
        &viewer,
        "GET",
        &format!("{letters}?message=guess"),
        &Value::Null,
    );
    assert_eq!(guess.status, 403);
}
