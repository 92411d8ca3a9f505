//! Verifying and repairing a copy in ClickHouse.

use hermod_testkit::{ClickHouseTestServer, wait_for};
use serde_json::{Value, json};

use super::{check_planted_differences, start_copy, start_items, verify, workflow};

#[test]
#[ignore = "long: repeats the scenario with another server"]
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

#[test]
#[ignore = "long: a rarer case, with several verifications"]
fn i12_text_keys_that_are_one_number_in_the_target_are_told_apart() {
    let source = start_items(3);
    source.psql("ALTER TABLE items ALTER id TYPE text, DROP total, DROP flag, DROP note");
    let target = ClickHouseTestServer::start();
    target.query(
        "CREATE TABLE items (id Int32, ver UInt128, del UInt8) \
         ENGINE = ReplacingMergeTree(ver, del) ORDER BY id",
    );
    let directory = tempfile::tempdir().unwrap();
    let sink = ("clickhouse", json!({"url": target.url()}));
    let platform = start_copy(directory.path(), &workflow(&source, sink, None), 3);

    source.psql("INSERT INTO items VALUES ('003')");
    let (code, report) = verify(&platform, directory.path(), &[]);
    let difference = &report["tables"][0]["differences"][0];
    assert_eq!(code, 3, "{report}");
    assert_eq!(difference["key"]["id"], "003", "{report}");
}

#[test]
#[ignore = "long: repeats the scenario with another server"]
fn i4_replayed_dead_letters_restore_their_rows_but_no_outdated_one() {
    let source = start_items(3);
    let target = ClickHouseTestServer::start();
    let directory = tempfile::tempdir().unwrap();
    let sink = ("clickhouse", json!({"url": target.url()}));
    let platform = start_copy(directory.path(), &workflow(&source, sink, None), 3);
    let path = "/api/workflows/shop/dead-letters";
    let wait_until = |totals: &str, dead_letters: usize| {
        wait_for(totals, || {
            let page = platform.call("GET", path, &Value::Null).json();
            page["data"].as_array().map(Vec::len) == Some(dead_letters)
                && target.query("SELECT total FROM items FINAL ORDER BY id") == totals
        });
    };

    target.query("ALTER TABLE items ADD CONSTRAINT small CHECK total < 100");
    source.psql("UPDATE items SET total = 210 / id");
    wait_until("0.25\n0.5\n70", 2);
    source.psql("UPDATE items SET total = 2 WHERE id = 2");
    wait_until("0.25\n2\n70", 1);

    target.query("ALTER TABLE items DROP CONSTRAINT small");
    platform.call("POST", &format!("{path}/replay"), &json!({"all": true}));
    wait_until("210\n2\n70", 0);

    let (code, report) = verify(&platform, directory.path(), &[]);
    assert_eq!(code, 0, "{report}");
}
