//! `hermod tap`, and the workflow ID that it takes like every other command.

use serde_json::json;

use super::ClientFixture;
use crate::process::{text, wait_for};

#[test]
fn tap_shows_the_messages_at_each_step() {
    let fixture = ClientFixture::signed_in();
    let workflow = json!({
        "source": {"type": "generator", "rate": 10},
        "steps": [{"mapping": ".stamped = true"}],
        "sink": {"type": "file", "filename": "out.ndjson"},
    });
    fixture.write("orders.json", &workflow);
    fixture.ok(&["apply", "-f", "orders.json", "--start"]);
    wait_for("a message", || {
        fixture
            .run(&["tap", "orders", "-n1"])
            .status
            .success()
            .then_some(())
    });

    for (step, stamped) in [("source", 0), ("mapping", 2), ("orders-file", 2)] {
        let printed = fixture.ok(&["tap", "orders", step, "--limit", "2"]);
        assert_eq!(printed.lines().count(), 2, "{printed}");
        assert_eq!(printed.matches("stamped").count(), stamped, "{printed}");
    }

    let unknown = fixture.run(&["tap", "orders", "nothing"]);
    assert!(text(&unknown.stderr).contains("its steps are"));
    let listed = fixture.run(&["dlq", "list", "orders"]);
    assert!(listed.status.success());
    assert!(text(&listed.stderr).contains(&fixture.url));
}
