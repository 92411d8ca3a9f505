//! Writes that SQLite rejects, and their effect on the rest of the batch.

use std::sync::Arc;

use hermod_sdk::{ColumnKind, Message, RecordOutcome, RowSchema, Sink, TableEvent};
use serde_json::json;

use super::{CREATE, DELETE, TempSqliteFile, batch, change, column, key, note_change, write};

/// Writes messages as the engine does: rejected ones become dead letters and the rest are retried.
/// Returns the indexes of the dead letters.
async fn deliver(sink: &mut Box<dyn Sink>, first: u64, messages: &[Message]) -> Vec<usize> {
    let mut remaining: Vec<usize> = (0..messages.len()).collect();
    let mut dead_letters = Vec::new();
    while !remaining.is_empty() {
        let mut retry_batch = batch(first, messages.iter().cloned());
        retry_batch.records = remaining
            .iter()
            .map(|index| retry_batch.records[*index].clone())
            .collect::<Vec<_>>();
        let before = remaining.len();
        let mut outcomes = write(sink, &retry_batch).await.into_iter();
        remaining.retain(|index| match outcomes.next() {
            Some(RecordOutcome::Rejected { .. }) => {
                dead_letters.push(*index);
                false
            }
            outcome => matches!(outcome, Some(RecordOutcome::Retry { .. })),
        });
        assert!(remaining.len() < before, "no progress");
    }
    dead_letters
}

/// Returns the schema of a table with a foreign key that is checked only at commit.
fn child_schema() -> Arc<RowSchema> {
    let parent = column("parent", ColumnKind::Integer, Some(64));
    RowSchema::new(vec![key("id"), parent])
}

#[tokio::test]
async fn deferred_foreign_key_rejects_only_violating_message() {
    let (create, children) = ("CREATE TABLE", child_schema());
    for bad_index in 0..5 {
        let file = TempSqliteFile::new();
        // An existing orphan row must not be blamed on the batch.
        file.sql(&format!(
            "{create} parent (id INTEGER PRIMARY KEY, note TEXT); \
             {create} child (id INTEGER PRIMARY KEY, parent INTEGER REFERENCES parent DEFERRABLE INITIALLY DEFERRED); \
             {create} written (id INTEGER); \
             CREATE TRIGGER t AFTER INSERT ON child BEGIN INSERT INTO written VALUES (NEW.id); END; \
             INSERT INTO parent VALUES (1, 'old'); \
             INSERT INTO child VALUES (100, 77), (101, 1); DELETE FROM written"
        ));
        let mut sink = file.open(json!({})).await;
        let child = |id: u64, parent: u64| {
            change(
                "child",
                CREATE,
                &children,
                &json!({"id": id, "parent": parent}),
            )
        };
        let mut messages = vec![
            // Its parent comes later in the batch, in another table.
            child(1, 5),
            note_change("parent", CREATE, 4, "a"),
            child(2, 4),
            note_change("parent", CREATE, 5, "b"),
        ];
        messages.insert(bad_index, child(66, 99));
        assert_eq!(deliver(&mut sink, 1, &messages).await, [bad_index]);
        // A row that is still referenced cannot be deleted.
        let second_batch = [
            note_change("parent", CREATE, 6, "c"),
            note_change("parent", DELETE, 1, "old"),
            child(3, 6),
        ];
        assert_eq!(deliver(&mut sink, 6, &second_batch).await, [1]);
        assert_eq!(
            file.sql("SELECT * FROM child ORDER BY id; SELECT id FROM parent ORDER BY id"),
            "1|5 2|4 3|6 100|77 101|1 1 4 5 6"
        );
        assert_eq!(file.sql("SELECT * FROM written ORDER BY id"), "1 2 3");
    }
}

#[tokio::test]
async fn trigger_rollback_rejects_only_its_message() {
    for bad_indexes in [vec![0], vec![3], vec![6], vec![0, 1, 5], vec![2, 3, 6]] {
        let file = TempSqliteFile::new();
        file.sql(
            "CREATE TABLE t (id INTEGER PRIMARY KEY, note TEXT); CREATE TABLE written (id INTEGER); \
             CREATE TRIGGER no BEFORE INSERT ON t WHEN NEW.note = 'bad' BEGIN SELECT RAISE(ROLLBACK, 'no'); END; \
             CREATE TRIGGER t AFTER INSERT ON t BEGIN INSERT INTO written VALUES (NEW.id); END",
        );
        let mut sink = file.open(json!({})).await;
        let note = |index: usize| {
            if bad_indexes.contains(&index) {
                "bad"
            } else {
                "good"
            }
        };
        let messages: Vec<_> = (0..7)
            .map(|index| note_change("t", CREATE, index as u64, note(index)))
            .collect();
        assert_eq!(deliver(&mut sink, 1, &messages).await, bad_indexes);
        let good_ids: Vec<_> = (0..7)
            .filter(|index| !bad_indexes.contains(index))
            .collect();
        let good_ids: Vec<_> = good_ids.iter().map(ToString::to_string).collect();
        assert_eq!(file.sql("SELECT id FROM t ORDER BY id"), good_ids.join(" "));
        assert_eq!(
            file.sql("SELECT id FROM written ORDER BY id"),
            good_ids.join(" ")
        );
    }
}

#[tokio::test]
async fn truncates_target_only_if_it_has_single_source_table() {
    let file = TempSqliteFile::new();
    let config = json!({"table": "all", "mapping": "auto"});
    let truncate = || Message::of_table("t", TableEvent::truncate(false, false)).with_table("a");
    let mut sink = file.open(config.clone()).await;
    let single_source = [
        note_change("a", CREATE, 1, ""),
        truncate(),
        note_change("a", CREATE, 2, ""),
    ];
    assert!(deliver(&mut sink, 1, &single_source).await.is_empty());
    assert_eq!(file.sql("SELECT id FROM \"all\""), "2");
    let second_source = [note_change("b", CREATE, 3, "")];
    assert!(deliver(&mut sink, 4, &second_source).await.is_empty());
    drop(sink);
    // Source tables seen before a restart still count.
    let mut sink = file.open(config).await;
    assert_eq!(deliver(&mut sink, 5, &[truncate()]).await, [0]);
    assert_eq!(file.sql("SELECT id FROM \"all\" ORDER BY id"), "2 3");
}
