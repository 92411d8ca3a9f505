//! Events are appended exactly once.

use std::ops::RangeInclusive;

use hermod_sdk::{ErrorKind, Message};
use hermod_testkit::{ClickHouseTestServer, is_long_run};
use serde_json::json;

use super::{HELD_REQUESTS, Target, Writer, assert_contains, event, truncate};

pub(super) const PLAIN: &str = "(n Int32) ENGINE = MergeTree ORDER BY n";
pub(super) const TRACEABLE: &str = "(n Int32, _hermod_insert_id UInt64 MATERIALIZED \
    sipHash64(getSetting('insert_deduplication_token'))) ENGINE = MergeTree ORDER BY n";
pub(super) const COUNTS: &str = "SELECT count(), uniqExact(n) FROM $.t";

/// Tables that need a journal or only an intent, with the statements that can be interrupted.
const INTERRUPTIONS: [(&str, &str); 4] = [
    (PLAIN, "INTO `$`.`t`"),
    (PLAIN, "INTO `$`.`hermod_tokens`"),
    (TRACEABLE, "INTO `$`.`t`"),
    (TRACEABLE, "INTO `$`.`hermod_tokens`"),
];

pub(super) fn numbers(range: RangeInclusive<i32>) -> Vec<Message> {
    range.map(|n| event(&json!({"n": n}).to_string())).collect()
}

#[tokio::test]
async fn i3_a_lost_response_repeats_nothing_whatever_the_next_batches_are() {
    for (definition, pattern) in INTERRUPTIONS {
        let target = Target::with_table(definition);
        let mut writer = target.open().await;
        target.lose_response(pattern);
        writer.try_write(&numbers(1..=100)).await.unwrap_err();

        let mut writer = target.open_as("w", "s", 2).await;
        writer.write(&numbers(1..=10)).await;
        writer.write(&numbers(11..=150)).await;
        assert_eq!(target.query(COUNTS), "150,150");
    }
}

#[tokio::test]
#[ignore = "long: a rarer case on a slow server"]
async fn i5_a_request_that_lands_after_a_takeover_repeats_nothing() {
    let _guard = HELD_REQUESTS.lock().await;
    for (definition, pattern) in INTERRUPTIONS {
        let target = Target::with_table(definition);
        let mut writer = target.open().await;
        target.server.hold_request(&target.expand(pattern));
        writer.try_write(&numbers(1..=100)).await.unwrap_err();

        // Another node reads the source again, from what the target has committed.
        let mut writer = target.open_as("w", "other", 2).await;
        let committed = writer
            .sink
            .committed()
            .first()
            .map_or(0, |offset| offset.last);
        writer.write(&numbers(committed as i32 + 1..=150)).await;
        target.server.release_requests();

        target.open_as("w", "s", 3).await;
        assert_eq!(target.query(COUNTS), "150,150");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn i3_equal_batches_are_not_taken_for_duplicates() {
    let mut target = Target::with_table(PLAIN);
    target.config["compression"] = "gzip".into();
    let events = numbers(1..=10_000);

    let mut writer = target.open().await;
    writer.write(&events).await;
    writer.write(&events).await;

    // The log was restored from a backup, and reuses its numbers.
    writer.sink.rewind(None).await.unwrap();
    writer.next = 1;
    writer.write(&events).await;
    assert_eq!(target.query(COUNTS), "30000,10000");
}

#[tokio::test]
async fn i3_too_many_parts_pause_the_sink_and_name_the_table() {
    let target = Target::with_table(&format!("{PLAIN} SETTINGS parts_to_throw_insert = 1"));
    let mut writer = target.open().await;
    writer.write(&numbers(1..=1)).await;

    let error = writer.try_write(&numbers(2..=2)).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Throttled);
    assert_contains(&error.report(), &target.expand("`$.t`"));

    target.query("ALTER TABLE $.t RESET SETTING parts_to_throw_insert");
    writer.write(&numbers(2..=3)).await;
    assert_eq!(target.query(COUNTS), "3,3");
}

#[tokio::test]
#[ignore = "long: writes a thousand partitions"]
async fn i3_an_insert_with_too_many_partitions_is_split() {
    let target = Target::with_table("(n Int32) ENGINE = MergeTree PARTITION BY n ORDER BY n");
    target.open().await.write(&numbers(1..=1001)).await;
    assert_eq!(target.query(COUNTS), "1001,1001");
}

#[tokio::test]
async fn i13_a_violated_constraint_rejects_the_batch_without_committing_it() {
    let target = Target::with_table(
        "(n Int32, CONSTRAINT small CHECK n < 10) ENGINE = MergeTree ORDER BY n",
    );
    let mut writer = target.open().await;

    let error = writer.try_write(&numbers(1..=10)).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Rejected);
    assert_contains(&error.report(), "`small`");
    assert!(!error.report().contains("n = 10"));

    writer.write(&numbers(1..=9)).await;
    assert_eq!(target.query(COUNTS), "9,9");
}

#[tokio::test]
async fn i3_a_failing_materialized_view_pauses_the_sink_and_repeats_nothing() {
    let target = Target::with_table(TRACEABLE);
    let mut writer = target.open().await;
    writer.write(&numbers(0..=0)).await;
    target.query(
        "CREATE MATERIALIZED VIEW $.v ENGINE = Memory AS SELECT throwIf(n = 2) AS x FROM $.t",
    );

    for _ in 0..2 {
        let error = writer.try_write(&numbers(1..=3)).await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Unavailable, "{error}");
    }

    target.query("DROP VIEW $.v");
    writer.write(&numbers(1..=3)).await;
    assert_eq!(target.query(COUNTS), "4,4");
}

#[tokio::test]
async fn i3_requests_override_a_profile_that_does_not_wait() {
    let target = Target::with_table(PLAIN);
    target.open().await.write(&numbers(1..=1)).await;

    let mut statements = target.server.statements();
    statements.retain(|statement| statement.contains(&target.database));
    assert!(!statements.is_empty());
    for statement in statements {
        if statement.starts_with("INSERT") {
            assert_contains(&statement, " async_insert='0'");
            assert_contains(&statement, "distributed_foreground_insert='1'");
        } else {
            assert_contains(&statement, "select_sequential_consistency='1'");
        }
    }
}

#[tokio::test]
async fn i12_a_type_that_somebody_alters_is_noticed() {
    let target = Target::with_table("(n Int32) ENGINE = MergeTree ORDER BY tuple()");
    let mut writer = target.open().await;
    writer.write(&numbers(1..=1)).await;

    target.query("ALTER TABLE $.t MODIFY COLUMN n Float32");
    writer.write(&numbers(2..=2)).await;
    assert_eq!(target.query("SELECT n FROM $.t ORDER BY n"), "1 2");
}

// The restart blocks this thread, so another must notice that the pooled connections are closed.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a rarer order of requests"]
async fn i3_rows_arrive_if_the_server_crashed_between_their_token_and_their_part() {
    let mut server = ClickHouseTestServer::start();
    let definitions = [
        PLAIN,
        TRACEABLE,
        "(n Int32, v Nullable(Float64)) ENGINE = MergeTree PARTITION BY n % 2 ORDER BY n",
        "(n Int32) ENGINE = ReplacingMergeTree PARTITION BY (n % 2, n > 0) ORDER BY n",
        "(n Int32, p Int32 DEFAULT 1) ENGINE = AggregatingMergeTree PARTITION BY p ORDER BY n",
        "(n Int32 EPHEMERAL, m Int32 DEFAULT n) ENGINE = MergeTree ORDER BY m",
    ];

    let count = if is_long_run() { definitions.len() } else { 2 };

    // The interrupted rows equal earlier ones. Without merges, every engine shows how many it got.
    let events = numbers(1..=3);
    let mut writers = Vec::new();
    for (index, definition) in definitions[..count].iter().enumerate() {
        for table in [format!("lost{index}"), format!("kept{index}")] {
            server.query(&format!(
                "CREATE TABLE {table} {definition} SETTINGS max_bytes_to_merge_at_max_space_in_pool = 0"
            ));
            let config = json!({"url": server.url(), "table": table});
            let mut writer = Writer::open(&config, &table, "s", 1).await;
            writer.write(&events).await;

            server.lose_response(&format!("INTO `default`.`{table}`"));
            writer.try_write(&events).await.unwrap_err();
            writers.push((table, writer));
        }
    }

    server.query("OPTIMIZE TABLE kept0 FINAL");
    let parts = server.query(
        "SELECT argMax(path, max_block_number) FROM system.parts WHERE table LIKE 'lost%' GROUP BY table",
    );
    server.kill();
    for part in parts.lines() {
        std::fs::remove_dir_all(part).unwrap();
    }
    server.restart();

    for (table, mut writer) in writers {
        writer.write(&events).await;
        let count = server.query(&format!("SELECT count() FROM {table}"));
        assert_eq!(count, "6", "{table}");
    }
}

#[tokio::test]
async fn i3_a_created_table_gets_its_rows_once_and_without_a_journal() {
    let target = Target::new(json!({"table": "t"}));
    let backlog = vec![event(&"x".repeat(1 << 20)); 5];
    target.open().await.write(&backlog).await;

    // The first writer has vanished before it could store more than its intent.
    let states = "SELECT state FROM $.hermod_tokens FINAL WHERE kind = 'offset'";
    assert_contains(&target.query(states), r#""intent":[{"#);
    let writer = target.open_as("w", "other", 2).await;
    assert_eq!(writer.sink.committed()[0].last, 5);

    target.open_as("w", "s", 3).await.write(&backlog).await;
    assert_eq!(target.query("SELECT count() FROM $.t"), "5");
}

#[tokio::test]
async fn i3_a_closed_sink_keeps_its_offset_if_the_rows_are_deleted() {
    let target = Target::new(json!({"table": "t"}));
    let mut writer = target.open().await;
    writer.write(&[event(&"x".repeat(5 << 20))]).await;
    writer.sink.close().await.unwrap();

    target.query("TRUNCATE TABLE $.t");
    assert_eq!(target.open().await.sink.committed()[0].last, 1);
}

/// Returns a writer whose last insert, the number 1, was large enough to suggest a backlog.
async fn open_in_backlog() -> (Target, Writer) {
    let target = Target::with_table(&TRACEABLE.replace("n Int32", "n Int32, pad String"));
    let large = format!(r#"{{"n":1,"pad":"{}"}}"#, "x".repeat(4 << 20));
    let mut writer = target.open().await;
    writer.write(&[event(&large)]).await;
    (target, writer)
}

#[tokio::test]
#[ignore = "long: a rarer order of requests"]
async fn i3_an_intent_that_is_stored_ahead_of_its_rows_repeats_and_loses_nothing() {
    let _guard = HELD_REQUESTS.lock().await;
    for pattern in ["INTO `$`.`t`", "INTO `$`.`hermod_tokens`"] {
        for fault in [
            ClickHouseTestServer::lose_response,
            ClickHouseTestServer::hold_request,
        ] {
            let (target, mut writer) = open_in_backlog().await;
            fault(target.server, &target.expand(pattern));
            writer.try_write(&numbers(2..=5)).await.unwrap_err();

            writer.write(&numbers(2..=9)).await;
            target.server.release_requests();
            assert_eq!(target.query(COUNTS), "9,9");
        }
    }
}

#[tokio::test]
async fn i3_an_intent_for_a_whole_batch_is_not_used_for_a_part_of_it() {
    let (target, mut writer) = open_in_backlog().await;
    let log = [event(r#"{"n":2}"#), truncate(), event(r#"{"n":3}"#)];
    target.lose_response("INTO `$`.`t`");
    writer.try_write(&log).await.unwrap_err();

    writer.write(&log).await;
    assert_eq!(target.query("SELECT n FROM $.t"), "3");
}

#[tokio::test]
async fn i5_a_former_owner_stops_in_a_backlog() {
    let (target, mut writer) = open_in_backlog().await;
    target.open_as("w", "other", 2).await;

    writer.try_write(&numbers(2..=5)).await.unwrap_err();
    assert_eq!(target.query(COUNTS), "1,1");
}
