//! The cost of a batch in which the target rejects many rows.

use hermod_sdk::{Message, TableNoticeKind};
use serde_json::json;

use super::{Target, deliver, numbered};
use crate::postgres::{outcome_codes, shared};

/// A sequence is not rolled back, so `attempt` counts every row that was sent.
const TABLES: &str = "CREATE TABLE stores (id int PRIMARY KEY); \
    CREATE TABLE sales (id int PRIMARY KEY, n int REFERENCES stores, attempt serial)";
const ATTEMPTS: &str = "SELECT last_value FROM sales_attempt_seq";

fn sales(ids: std::ops::Range<u64>) -> Vec<Message> {
    ids.map(|id| numbered("sales", id)).collect()
}

fn has_notice(target: &mut Target<'_>, kind: TableNoticeKind) -> bool {
    target
        .sink
        .take_notices()
        .iter()
        .any(|notice| notice.kind == kind)
}

#[tokio::test]
#[ignore = "long: writes many rows"]
async fn finding_rejected_rows_costs_work_in_proportion_to_the_batch() {
    let database = shared().database();
    let client = |sql: &str| database.sql(sql);
    let mut target = Target::new(
        "postgres",
        json!({"connection_string": database.url()}),
        &client,
    )
    .await;
    target.sql(TABLES);
    target.sql("INSERT INTO stores SELECT n FROM generate_series(100, 1999) n WHERE n % 20 > 0");

    let expected: String = (0..2000)
        .map(|id| if id < 100 || id % 20 == 0 { 'x' } else { 'w' })
        .collect();
    assert_eq!(deliver(&mut target, &sales(0..2000)).await, expected);

    let attempts: u64 = target.sql(ATTEMPTS).parse().unwrap();
    assert!(attempts < 8 * 2000, "{attempts}");
}

#[tokio::test]
async fn i13_a_table_whose_rows_all_fail_alike_is_paused_until_one_succeeds() {
    let database = shared().database();
    let client = |sql: &str| database.sql(sql);
    let mut target = Target::new(
        "postgres",
        json!({"connection_string": database.url()}),
        &client,
    )
    .await;
    target.sql(TABLES);

    assert_eq!(
        deliver(&mut target, &sales(0..1000)).await,
        "x".repeat(1000)
    );
    assert!(has_notice(&mut target, TableNoticeKind::Paused));

    // One write clears the way for all rows of the other table.
    let mixed: Vec<_> = (0..100)
        .flat_map(|id| [numbered("sales", id), numbered("visits", id)])
        .collect();
    let codes = outcome_codes(&target.try_write(&mixed).await);
    assert!(
        codes
            .match_indices('x')
            .map(|(index, _)| index)
            .eq((0..200).step_by(2)),
        "{codes}"
    );

    target.sql("INSERT INTO stores VALUES (1)");
    target.write(&sales(1..2)).await;
    assert!(has_notice(&mut target, TableNoticeKind::Resumed));
}
