//! Verifying and repairing a copy in ClickHouse.

use hermod_testkit::ClickHouseTestServer;
use serde_json::json;

use super::{check_planted_differences, start_copy, start_items, verify, workflow};

#[test]
fn i12_every_planted_difference_is_found_and_repaired() {
    let source = start_items(5_000);
    let target = ClickHouseTestServer::start();
    let directory = tempfile::tempdir().unwrap();
    let sink = ("clickhouse", json!({"url": target.url()}));
    let platform = start_copy(directory.path(), &workflow(&source, sink, None), 5_000);

    target.query(
        "ALTER TABLE items (UPDATE total = total + 1 WHERE id % 20 = 0), \
         (UPDATE note = NULL WHERE id % 40 IN (1, 2)), (DELETE WHERE id % 20 = 5) \
         SETTINGS mutations_sync = 1",
    );
    target.query("INSERT INTO items (id) SELECT number FROM numbers(5001, 250)");
    check_planted_differences(&platform, directory.path());

    let (code, report) = verify(&platform, directory.path(), &["--repair"]);
    assert_eq!((code, &report["repaired"]), (0, &json!(1_000)), "{report}");
    let rows = "SELECT concat_ws(' ', id, CAST(total * 100 AS int), note) FROM items";
    assert_eq!(
        target.query(&format!("{rows} FINAL ORDER BY id")),
        source.psql(&format!("{rows} ORDER BY id"))
    );
}
