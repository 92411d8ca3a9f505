use bson::rawdoc;
use hermod_sdk::{
    BatchToken, Column, ColumnKind, Message, Operation, Payload, RecordOutcome, RowMetadata,
    RowSchema, SinkRecord,
};
use serde_json::{Value, json};

use super::*;
use crate::mongodb::sink::config::MongodbSinkConfig;

fn target(overrides: &Value) -> MongodbDocumentMapper {
    let mut config = json!({"host": "h", "database": "d", "collection": "c"});
    for (name, value) in overrides.as_object().unwrap() {
        config[name] = value.clone();
    }
    let config: MongodbSinkConfig = serde_json::from_value(config).unwrap();
    MongodbDocumentMapper::from_config(&config).unwrap()
}

fn batch(messages: impl IntoIterator<Item = Message>) -> Batch {
    let records = messages.into_iter().zip(7..);
    let records: Vec<_> = records
        .map(|(message, seq)| SinkRecord { seq, message })
        .collect();
    Batch {
        token: BatchToken {
            stream: "buf/w/1".into(),
            epoch: 1,
            first: 7,
            last: 6 + records.len() as u64,
            position: None,
        },
        records,
    }
}

fn row(operation: Operation, key: &str, payload: impl Into<Payload>) -> Message {
    Message::new("m", payload)
        .with_operation(operation)
        .with_key(key.to_owned())
}

fn reason(outcome: &RecordOutcome) -> &str {
    match outcome {
        RecordOutcome::Rejected { reason } | RecordOutcome::Retry { reason, .. } => reason,
        RecordOutcome::Written => "",
    }
}

#[test]
fn keeps_last_change_per_document() {
    let target = target(&json!({}));
    let batch = batch([
        row(Operation::Create, "1", r#"{"n":1}"#),
        row(Operation::Create, "2", r#"{"n":1}"#),
        row(Operation::Update, "1", r#"{"n":2}"#),
        row(Operation::Delete, "2", Payload::absent()),
        row(Operation::Update, "1", r#"{"n":3}"#),
    ]);
    let folded = FoldedMongodbBatch::new(&target, &batch, &[]);
    let actions: Vec<&DocumentAction> =
        folded.changes.iter().map(|change| &change.action).collect();
    assert_eq!(
        actions,
        [
            &DocumentAction::Put(rawdoc! {"_id": "1", "n": 3}),
            &DocumentAction::Delete
        ]
    );
    let rejected = RecordOutcome::Rejected {
        reason: "no".to_owned(),
    };
    let outcomes = folded.outcomes(&[rejected, RecordOutcome::Written]);
    assert_eq!(
        reason(&outcomes[0]),
        "a later change to the same document was rejected"
    );
    assert_eq!(reason(&outcomes[4]), "no");
    assert_eq!([&outcomes[1], &outcomes[3]], [&RecordOutcome::Written; 2]);
}

#[test]
fn equal_numbers_are_the_same_id() {
    let target = target(&json!({}));
    let mut number = Column::new("id", ColumnKind::Integer);
    number.key = true;
    let schema = RowSchema::new(vec![number]);
    let batch = batch([
        Message::new("a", r#"{"_id":1,"n":1}"#),
        Message::new("b", r#"{"_id":1.0,"n":2}"#),
        row(Operation::Update, "1", r#"{"id":1,"n":3}"#).with_row(RowMetadata::new(schema)),
        Message::new("d", r#"{"_id":"1","n":4}"#),
    ]);
    let folded = FoldedMongodbBatch::new(&target, &batch, &[]);
    assert_eq!(folded.changes.len(), 2);
    let expected = rawdoc! {"_id": 1_i64, "id": 1_i64, "n": 3};
    assert_eq!(folded.changes[0].action, DocumentAction::Put(expected));
}

#[test]
fn unchanged_columns_are_filled_from_previous_change() {
    let columns = ["id", "large", "other"].map(|name| Column::new(name, ColumnKind::Text));
    let schema = RowSchema::new(columns.into());
    for (format, expected) in [
        ("payload", rawdoc! {"_id": "1", "n": 2, "large": "x"}),
        ("json", rawdoc! {"n": 2, "large": "x"}),
    ] {
        let target = target(&json!({"format": format}));
        let row_info = |unchanged: &[u16]| {
            RowMetadata::new(schema.clone()).with_unchanged(unchanged.iter().copied())
        };
        let batch = batch([
            row(Operation::Create, "1", r#"{"n":1,"large":"x"}"#).with_row(row_info(&[2])),
            row(Operation::Update, "1", r#"{"n":2}"#).with_row(row_info(&[1, 2])),
        ]);
        let folded = FoldedMongodbBatch::new(&target, &batch, &[]);
        let change = &folded.changes[0];
        let DocumentAction::Put(document) = &change.action else {
            panic!("expected a put")
        };
        let actual = match document.get_document("payload") {
            Ok(row) => row,
            Err(_) => document,
        };
        assert_eq!(actual, &*expected, "{format}");
        // A column that no change in the batch supplied still has to be read from the target.
        assert_eq!(change.unchanged, ["other"]);
    }
}

#[test]
fn insert_mode_derives_ids_from_log_position() {
    let insert = target(&json!({"operation": "insert", "format": "json"}));
    let batch = batch([
        row(Operation::Update, "1", r#"{"n":1}"#),
        row(Operation::Delete, "1", Payload::absent()),
    ]);
    let folded = FoldedMongodbBatch::new(&insert, &batch, &[]);
    let ids = folded.changes.iter().map(|change| change.id.clone());
    assert_eq!(
        ids.collect::<Vec<_>>(),
        [
            "buf/w/1/00000000000000000007/m",
            "buf/w/1/00000000000000000008/m"
        ]
        .map(Into::into)
    );
    let payload = target(&json!({"operation": "insert"}));
    let outcomes =
        FoldedMongodbBatch::new(&payload, &batch, &[]).outcomes(&[RecordOutcome::Written]);
    assert!(reason(&outcomes[1]).contains("a delete has no document to insert"));
}

#[test]
fn invalid_document_is_rejected_individually_with_reason() {
    let target_with_id_type = |id_type| target(&json!({"id": "{payload.id}", "id_type": id_type}));
    let (object_ids, numbers) = (
        target_with_id_type("object_id"),
        target_with_id_type("number"),
    );
    for (target, text, expected_text) in [
        (&object_ids, r#"{"id":"5e56"}"#, "24 hexadecimal digits"),
        (&object_ids, r#"{"id":"5e56aabbccddeeff00112233"}"#, ""),
        (&numbers, r#"{"id":"x"}"#, "an integer"),
        (&numbers, r#"{"id":7}"#, ""),
        (&numbers, r#"{"id":7,"$set":1}"#, "`$set` starts with `$`"),
        (&numbers, r#"{"id":7,"a":1,"a":2}"#, "is duplicated"),
        (&target(&json!({})), "[1]", "document: text"),
        (&target(&json!({"document": "text"})), "[1]", ""),
    ] {
        let batch = batch([Message::new("m", text)]);
        let folded = FoldedMongodbBatch::new(target, &batch, &[]);
        let written = vec![RecordOutcome::Written; folded.changes.len()];
        let outcomes = folded.outcomes(&written);
        let reason = reason(&outcomes[0]);
        assert!(
            reason.contains(expected_text) && expected_text.is_empty() == reason.is_empty(),
            "{text}: {reason}"
        );
    }
}
