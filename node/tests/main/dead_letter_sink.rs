//! Tests the template bundle with a dead-letter sink: rows that one table rejects go to a second
//! table and are replayed first on the next start.

use std::fs;

use hermod_testkit::{DatabaseServer as _, PostgresTestServer};

use crate::{
    checkout::root,
    http::post,
    process::{NodeProcess, hermod, wait_for},
};

const BUNDLE: &str = "reliability_recovery_dlq.json";

#[test]
fn i3_rejected_rows_are_replayed_on_next_start_even_after_disk_loss() {
    for disk_lost in [false, true] {
        let server = PostgresTestServer::shared();
        let database = server.database();
        database.sql(
            "CREATE TABLE orders (id text PRIMARY KEY, data jsonb, at timestamptz DEFAULT clock_timestamp(), \
             CONSTRAINT small CHECK ((data->>'total')::int < 100))",
        );
        let directory = tempfile::tempdir().unwrap();
        let bundle = root().join("examples/templates").join(BUNDLE);
        fs::copy(bundle, directory.path().join(BUNDLE)).unwrap();
        let start = || {
            let mut command = hermod(directory.path());
            command.env("SHOP_DB", database.url());
            NodeProcess::start_with_command(command, directory.path(), &["run", BUNDLE])
        };
        let mut node = start();
        for total in [5, 500, 7] {
            let order = format!(r#"{{"total": {total}}}"#);
            let response = post(node.address, "orders", order.as_bytes());
            assert_eq!(response.status, 200);
        }
        let dead_letter_query =
            "SELECT data->>'state', data->'message'->'payload'->>'total' FROM dead_letters";
        wait_for("the dead letter row", || {
            let exists = server
                .run(database.name(), dead_letter_query)
                .is_ok_and(|rows| rows == "open|500");
            exists.then_some(())
        });
        wait_for("the valid orders", || {
            database.sql("SELECT count(*) FROM orders") == "2"
        });
        node.kill();

        if disk_lost {
            fs::remove_dir_all(directory.path().join("data")).unwrap();
        }
        database.sql("ALTER TABLE orders DROP CONSTRAINT small");
        let node = start();
        node.wait_for_log("replayed dead letters ahead of new messages");
        assert_eq!(post(node.address, "orders", br#"{"total": 9}"#).status, 200);
        wait_for("all orders", || {
            (database.sql("SELECT count(*) FROM orders") == "4").then_some(())
        });
        let last_two_query = "SELECT data->>'total' FROM orders ORDER BY at DESC LIMIT 2";
        assert_eq!(database.sql(last_two_query), "9\n500", "{}", node.stderr());
        wait_for("no open dead letters", || {
            let open_count_query =
                "SELECT count(*) FROM dead_letters WHERE data->>'state' = 'open'";
            (database.sql(open_count_query) == "0").then_some(())
        });
        node.stop();
    }
}
