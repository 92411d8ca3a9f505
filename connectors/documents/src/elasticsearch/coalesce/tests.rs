use hermod_sdk::{
    BatchToken, Column, ColumnKind, Message, Operation, RecordOutcome, RowMetadata, RowSchema,
    SinkRecord,
};

use super::*;
use crate::elasticsearch::config::{ElasticsearchOperation, ElasticsearchOptions};

fn batch(messages: impl IntoIterator<Item = Message>) -> Batch {
    let records = messages.into_iter().enumerate();
    Batch {
        records: records
            .map(|(index, message)| SinkRecord {
                seq: index as u64,
                message,
            })
            .collect(),
        token: BatchToken {
            stream: "s".into(),
            epoch: 1,
            first: 0,
            last: 9,
            position: None,
        },
    }
}

fn row(key: &str, operation: Operation, payload: &'static str) -> Message {
    Message::new("x", payload)
        .with_key(key.to_owned())
        .with_operation(operation)
}

fn target(operation: ElasticsearchOperation) -> DocumentMapper {
    let mut options = ElasticsearchOptions::new("http://a:9200", "i");
    options.operation = operation;
    DocumentMapper::from_options(&options).unwrap()
}

#[test]
fn keeps_last_change_per_document() {
    let batch = batch([
        row("a", Operation::Create, r#"{"n":1}"#),
        row("b", Operation::Create, r#"{"n":2}"#),
        row("a", Operation::Update, r#"{"n":3}"#),
        row("b", Operation::Delete, ""),
        Message::new("c", "no object"),
    ]);
    let coalesced = CoalescedBatch::new(&target(ElasticsearchOperation::Index), None, &batch, &[]);
    let actions: Vec<_> = coalesced
        .changes
        .iter()
        .map(|change| (&*change.id, change.action.clone()))
        .collect();
    assert_eq!(
        actions,
        [
            ("a", IndexChangeAction::Put(r#"{"n":3}"#.into())),
            ("b", IndexChangeAction::Delete)
        ]
    );
    let rejected = RecordOutcome::Rejected {
        reason: "date".to_owned(),
    };
    let outcomes = coalesced.outcomes(&[rejected.clone(), RecordOutcome::Written]);
    // The change that the rejected one superseded is retried on its own.
    assert!(matches!(outcomes[0], RecordOutcome::Retry { .. }));
    assert_eq!(
        outcomes[1..4],
        [RecordOutcome::Written, rejected, RecordOutcome::Written]
    );
    assert!(
        matches!(&outcomes[4], RecordOutcome::Rejected { reason } if reason.contains("not a JSON object"))
    );
}

#[test]
fn unchanged_columns_are_filled_from_previous_change() {
    let schema = RowSchema::new(
        ["id", "large", "huge", "n"]
            .map(|name| Column::new(name, ColumnKind::Text))
            .into(),
    );
    let update = |payload, unchanged: &[u16]| {
        let row_info = RowMetadata::new(schema.clone()).with_unchanged(unchanged.iter().copied());
        row("a", Operation::Update, payload).with_row(row_info)
    };
    let target = target(ElasticsearchOperation::Index);
    let two_updates = batch([
        update(r#"{"id":1,"large":"x","n":1.0}"#, &[2]),
        update(r#"{"id":1,"n":2.0}"#, &[1, 2]),
    ]);
    let coalesced = CoalescedBatch::new(&target, None, &two_updates, &[]);
    let change = &coalesced.changes[0];
    assert_eq!(
        change.action,
        IndexChangeAction::Put(r#"{"id":1,"n":2.0,"large":"x"}"#.into())
    );
    assert_eq!(change.unchanged, ["huge"]);
    let after_delete = batch([row("a", Operation::Delete, ""), update(r#"{"id":1}"#, &[1])]);
    let coalesced = CoalescedBatch::new(&target, None, &after_delete, &[]);
    assert!(coalesced.changes[0].unchanged.is_empty());
}

#[test]
fn create_mode_rejects_same_id_with_different_content() {
    let target = target(ElasticsearchOperation::Create);
    let text = r#"{"@timestamp":1}"#;
    let batch = batch([
        Message::new("a", text),
        Message::new("a", text),
        Message::new("a", "{}"),
    ]);
    let outcomes =
        CoalescedBatch::new(&target, None, &batch, &[]).outcomes(&[RecordOutcome::Written]);
    assert_eq!(
        outcomes[..2],
        [RecordOutcome::Written, RecordOutcome::Written]
    );
    assert!(
        matches!(&outcomes[2], RecordOutcome::Rejected { reason } if reason.contains("different content"))
    );
}
