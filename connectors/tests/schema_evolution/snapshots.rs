//! Large snapshot batches, which are sent in parts, and sinks that get another target.

use super::*;

const ROWS: u64 = 1_700;

fn snapshot(table: &str, value: impl Fn(u64) -> Value) -> Vec<Message> {
    let columns = [key(integer("id", 32)), integer("n", 32)];
    let message = |id| row(table, &columns, Operation::Snapshot, &value(id));
    (0..ROWS).map(message).collect()
}

#[tokio::test]
#[ignore = "long: writes many rows"]
async fn i13_odd_row_in_any_part_of_a_snapshot_affects_no_other() {
    let database = shared().database();
    let config = json!({"connection_string": database.url(), "sslmode": "disable"});
    let client = |sql: &str| database.sql(sql);
    let mut target = Target::new("postgres", config, &client).await;
    for at in [1, 700, ROWS - 1] {
        // An odd row, whether it is written, and the number of rows and the sum of `n` afterward.
        let cases = [
            (json!({"id": at, "n": 1}), true, (ROWS, ROWS)),
            (json!({"id": at}), true, (ROWS, ROWS - 1)),
            (json!({"id": at, "n": 1, "new": 2}), true, (ROWS, ROWS)),
            (json!({"id": at, "n": -1}), false, (ROWS - 1, ROWS - 1)),
            (json!([at]), false, (ROWS - 1, ROWS - 1)),
            (json!({"id": 0, "n": 5}), true, (ROWS - 1, ROWS + 3)),
        ];
        for (case, (odd, is_written, (count, sum))) in cases.into_iter().enumerate() {
            let table = format!("t{at}_{case}");
            target.sql(&format!(
                "CREATE TABLE {table} (id int PRIMARY KEY, n int CHECK (n > 0))"
            ));
            // Forgets that a plain insert has failed.
            target.reopen().await;
            let value = |id| {
                if id == at {
                    odd.clone()
                } else {
                    json!({"id": id, "n": 1})
                }
            };
            let codes = deliver(&mut target, &snapshot(&table, value)).await;
            assert_eq!(codes.len() as u64, ROWS, "{odd}");
            let rejected: Vec<_> = codes.match_indices('x').map(|(at, _)| at as u64).collect();
            assert_eq!(
                rejected,
                Vec::from_iter((!is_written).then_some(at)),
                "{odd}"
            );
            let totals = target.sql(&format!("SELECT count(*), sum(n) FROM {table}"));
            assert_eq!(totals, format!("{count}|{sum}"), "{odd}");
        }
    }
}

#[tokio::test]
async fn i12_changing_the_sinks_table_marks_the_new_copy() {
    let file = crate::sqlite::TempSqliteFile::new();
    let client = |sql: &str| file.sql(sql);
    let mut target = Target::new("sqlite", json!({"path": file.path()}), &client).await;
    target.write(&[numbered("a", 1), numbered("b", 1)]).await;
    target.reopen().await;
    target.write(&[numbered("a", 2)]).await;
    assert_eq!(diverged_tables(&mut target), "");
    target.config["table"] = "new_{table}".into();
    target.reopen().await;
    let copied = numbered("b", 1).with_operation(Operation::Snapshot);
    target
        .write(&[numbered("a", 3), copied, numbered("b", 2)])
        .await;
    assert_eq!(diverged_tables(&mut target), "a");
}
