//! Finding out why a workflow is behind, and acting on its backlog.

use hermod_testkit::{MockHttpAction, MockHttpServer, PostgresTestServer};
use serde_json::{Value, json};

use super::ClientFixture;
use crate::{
    documents::lines,
    http,
    process::{text, wait_for},
};

impl ClientFixture {
    /// Applies the workflow `orders`, waits until that version runs, and returns the command's notes.
    fn deploy(&self, mut workflow: Value) -> String {
        workflow["edition"] = 2.into();

        self.write("orders.json", &workflow);
        let output = self.run(&["apply", "-f", "orders.json", "--start"]);
        assert!(output.status.success(), "{}", text(&output.stderr));

        self.wait_for_latest_version();
        text(&output.stderr)
    }

    fn wait_for_latest_version(&self) {
        let saved = self.json(&["workflow", "show", "orders"]);
        self.wait_for_status("it runs", |status| {
            status["state"] == "running" && status["version"] == saved["version"]
        });
    }

    fn wait_for_status(&self, description: &str, condition: impl Fn(&Value) -> bool) {
        wait_for(description, || condition(&self.json(&["status", "orders"])));
    }

    fn send(&self, id: &str) {
        let body = json!({"id": id}).to_string();
        assert_eq!(
            http::post(self.node.address, "in", body.as_bytes()).status,
            200
        );
    }

    fn wait_for_output(&self, count: usize, field: &str) -> Vec<Value> {
        let path = self.path().join("node/out.ndjson");
        wait_for("delivery", || lines(&path).len() >= count);
        lines(&path)
            .iter()
            .map(|line| serde_json::from_str::<Value>(line).unwrap()[field].take())
            .collect()
    }
}

fn with_steps(steps: &Value) -> Value {
    json!({
        "sources": {"hook": {"type": "webhook", "path": "in"}},
        "steps": steps,
        "sinks": {"out": {"type": "file", "filename": "out.ndjson"}},
    })
}

#[test]
fn i14_unblock_skip_and_rollback_get_past_a_stuck_lookup() {
    let service = MockHttpServer::start_with(|request| {
        MockHttpAction::status(if request.target.contains("bad") {
            500
        } else {
            200
        })
        .with_body("{}")
    });
    let fixture = ClientFixture::signed_in();
    fixture.deploy(with_steps(&json!([])));
    let mut workflow = with_steps(
        &json!([{"lookup": {"source": "plans", "keys": ["id"], "path": "/{1}", "to": "plan"}}]),
    );
    workflow["sources"]["plans"] = json!({"type": "http", "url": service.url("")});
    fixture.deploy(workflow);

    fixture.send("bad-1");
    fixture.send("first");
    fixture.wait_for_status("the step is blamed", |status| {
        status["source"]["lag"]["bottleneck"] == json!({"kind": "step", "id": "lookup"})
            && status["sinks"][0]["blocking_seq"] == 0
    });
    assert!(
        fixture
            .ok(&["status", "orders"])
            .contains("step `lookup` is the bottleneck; not catching up")
    );
    fixture.ok(&["workflow", "unblock", "orders", "out"]);
    assert_eq!(fixture.wait_for_output(1, "id"), ["first"]);

    fixture.send("bad-2");
    fixture.ok(&["workflow", "skip", "orders", "out"]);
    fixture.send("second");
    assert_eq!(fixture.wait_for_output(2, "id"), ["first", "second"]);

    fixture.send("bad-3");
    fixture.ok(&["workflow", "rollback", "orders", "1"]);
    assert_eq!(
        fixture.wait_for_output(3, "id"),
        ["first", "second", "bad-3"]
    );
    fixture.wait_for_status("only the unblocked message is a dead letter", |status| {
        status["dead_letters"] == 1
    });
}

#[test]
fn backlog_gets_new_steps_only_on_request_and_with_the_same_state() {
    let fixture = ClientFixture::signed_in();
    let pause = || {
        fixture.ok(&["workflow", "pause", "orders"]);
        fixture.wait_for_status("it is paused", |status| {
            status["sinks"][0]["paused"] == true
        });
    };
    fixture.deploy(with_steps(&json!([{"mapping": ".version = 1"}])));
    pause();
    fixture.send("a");

    fixture.write("next.json", &{
        let mut stateful = with_steps(&json!([{"deduplicate": {"by": ["id"], "within": "1h"}}]));
        stateful["id"] = "orders".into();
        stateful["edition"] = 2.into();
        stateful
    });
    let refusal = text(
        &fixture
            .run(&["apply", "-f", "next.json", "--apply-to-backlog"])
            .stderr,
    );
    assert!(
        refusal.contains("stateful step `deduplicate` differs"),
        "{refusal}"
    );

    let notes = fixture.deploy(with_steps(&json!([{"mapping": ".version = 2"}])));
    assert!(
        notes.contains("The backlog of 1 message keeps the old steps"),
        "{notes}"
    );
    fixture.wait_for_status("the status counts it", |status| {
        status["source"]["old_steps"] == 1
    });
    fixture.ok(&["workflow", "apply-to-backlog", "orders"]);
    fixture.wait_for_latest_version();

    // The request does not carry over to a later version.
    fixture.deploy(with_steps(&json!([{"mapping": ".version = 3"}])));
    fixture.send("b");
    fixture.ok(&["workflow", "resume", "orders"]);
    assert_eq!(fixture.wait_for_output(2, "version"), [2, 3]);
}

#[test]
fn fix_reaches_all_of_a_paused_backlog_although_the_sink_is_resumed_at_once() {
    let service = MockHttpServer::start();
    let fixture = ClientFixture::signed_in();
    let deploy = |steps| {
        let mut workflow = with_steps(&steps);
        workflow["sinks"]["out"] =
            json!({"type": "http", "url": service.url("/{payload.version}")});
        fixture.deploy(workflow);
    };
    deploy(json!([{"filter": ".id != \"b\""}, {"mapping": ".version = 1"}]));
    fixture.ok(&["workflow", "pause", "orders"]);
    wait_for("the pause", || {
        fixture
            .ok(&["status", "orders"])
            .contains("sink `out` is paused")
    });
    for id in ["a", "b", "c"] {
        fixture.send(id);
    }

    deploy(json!([{"mapping": ".version = 2"}]));
    fixture.ok(&["workflow", "apply-to-backlog", "orders"]);
    fixture.ok(&["workflow", "resume", "orders"]);

    wait_for("all messages", || service.seen().len() == 3);
    assert!(service.seen().iter().all(|request| request.target == "/2"));
}

#[test]
fn i12_actions_on_captured_tables_do_what_their_previews_say() {
    let server = PostgresTestServer::start_with(&[("wal_level", "logical")]);
    server.psql(
        "CREATE SCHEMA copy;
         CREATE TABLE buyers (id int PRIMARY KEY);
         CREATE TABLE orders (id int PRIMARY KEY CONSTRAINT has_buyer REFERENCES buyers, state text);
         INSERT INTO buyers VALUES (1), (2);
         INSERT INTO orders VALUES (1, 'unpaid'), (2, 'unpaid')",
);
    let service = MockHttpServer::start();
    let fixture = ClientFixture::signed_in();
    fixture.deploy(json!({
        "keep": {"for": "1h"},
        "source": {"type": "postgres_cdc", "connection_string": server.url(), "tables": ["public.*"]},
        "sinks": {
            "copy": {"type": "postgres", "connection_string": server.url(), "table": "copy.{table}"},
            "index": {"type": "http", "url": service.url("/{payload.id}"), "method": "PUT"},
        },
    }));
    fixture.wait_for_status(
        "the foreign key and the shared URLs are reported",
        |status| {
            status["source"]["not_copied"]
                .to_string()
                .contains("has_buyer")
                && status["source"]["tables"]["diverged"] == 2
                && status["sinks"][0]["delivered"].as_u64() >= Some(4)
        },
    );

    let states = || server.psql("SELECT string_agg(state, ' ' ORDER BY id) FROM copy.orders");
    server.psql(
        "UPDATE orders SET state = 'shipped' WHERE id = 1; DELETE FROM copy.orders WHERE id = 2",
    );
    wait_for("the change", || states().trim() == "shipped");
    fixture.ok(&["workflow", "resend", "orders", "--all", "--contains=unpaid"]);
    wait_for("only the missing row is resent", || {
        states().trim() == "shipped unpaid"
    });

    wait_for("the service gets only that row too", || {
        service.seen().len() == 6
    });

    let preview = fixture.ok(&["workflow", "snapshot", "orders", "--dry-run"]);
    assert!(preview.contains("`copy` empties each table"), "{preview}");
    assert!(preview.contains("`index` overwrites each row"), "{preview}");
    fixture.ok(&["workflow", "snapshot", "orders"]);
    wait_for("the service has all rows again", || {
        service.seen().len() == 10
    });
}
