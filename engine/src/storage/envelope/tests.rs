use std::path::PathBuf;

use hermod_sdk::{Column, ColumnKind, RowMetadata, RowSchema, TableEvent, TypedPosition};
use proptest::prelude::*;
use serde::{Deserialize, Serialize};

use super::*;

#[derive(Serialize, Deserialize)]
struct TestOffsetPosition(u64);

impl TypedPosition for TestOffsetPosition {
    const VERSION: u16 = 1;
    fn covers(&self, other: &Self) -> bool {
        self.0 >= other.0
    }
}

fn full_envelope() -> MessageEnvelope {
    let mut message = Message::new("order-7", r#"{"total": 9007199254740993.10}"#)
        .with_operation(Operation::Update)
        .with_table("orders")
        .with_key(vec![0, 255, 7])
        .with_position(Position::encode(3, &TestOffsetPosition(42)));
    message.database = "shop".into();
    message.schema = "public".into();
    message.before = Some(Bytes::from_static(b"\x00\x01\xff"));
    message.metadata.set("trace", "abc");
    message.event_time_ms = Some(-5);
    message.ingest_time_ms = 1_767_225_600_000;
    MessageEnvelope {
        message,
        replay: Some(ReplayInfo {
            target: ReplayTarget::Graph(vec!["lake".into(), "mail".into()]),
            origin: None,
        }),
    }
}

fn replayed() -> MessageEnvelope {
    let mut envelope = full_envelope();
    let origin = ReplayOf {
        seq: 17,
        attempts: 8,
        first_ms: None,
    };
    envelope.replay.as_mut().unwrap().origin = Some(origin);
    envelope
}

fn replayed_since(first_ms: i64) -> MessageEnvelope {
    let mut envelope = replayed();
    let origin = envelope.replay.as_mut().unwrap().origin.as_mut();
    origin.unwrap().first_ms = Some(first_ms);
    envelope
}

fn encoded(envelope: &MessageEnvelope) -> Bytes {
    let mut out = Vec::new();
    encode(
        &envelope.message,
        envelope.replay.as_ref(),
        RowSchemaEncoding::Inline,
        &mut out,
    );
    out.into()
}

/// Builds a CDC row that uses every feature of format 4.
fn row() -> MessageEnvelope {
    let mut id = Column::new("id", ColumnKind::Integer);
    id.key = true;
    let text = Column::new("text", ColumnKind::Text);
    let document = Column::new("document", ColumnKind::Json);
    let row = RowMetadata::new(RowSchema::new(vec![id, text, document]))
        .with_unchanged([1])
        .with_json_nulls([2]);
    let mut envelope = replayed_since(1_767_225_500_000);
    envelope.message = envelope
        .message
        .with_row(row)
        .with_header("trace", vec![0xff, 0]);
    envelope
}

fn truncate() -> MessageEnvelope {
    let event = TableEvent::truncate(true, false);
    MessageEnvelope {
        message: Message::of_table("0/1", event).with_table("orders"),
        replay: None,
    }
}

#[test]
fn format_4_matches_golden_file() {
    let path = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("testdata/envelope/format-4.bin");
    let golden = Bytes::from(std::fs::read(&path).expect("golden file"));
    assert_eq!(encoded(&row()), golden);
    assert_eq!(decode(&golden, &|_| None).unwrap(), row());
}

/// Builds a dead letter for a message that a stateful operator emitted.
fn emitted() -> MessageEnvelope {
    let mut envelope = replayed_since(1_767_225_500_000);
    let resume_point = StepOutput::new("totals", "late");
    envelope.message.set_resume_point(Some(resume_point));
    envelope
}

#[test]
fn format_5_matches_golden_file() {
    let path = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("testdata/envelope/format-5.bin");
    let golden = Bytes::from(std::fs::read(&path).expect("golden file"));
    assert_eq!(encoded(&emitted()), golden);
    assert_eq!(decode(&golden, &|_| None).unwrap(), emitted());
}

#[test]
fn emitted_message_keeps_its_originating_step() {
    let mut fresh = emitted();
    fresh.replay = None;
    let mut rejected = emitted();
    rejected.replay.as_mut().unwrap().target = ReplayTarget::Sinks(vec!["lake".into()]);
    for envelope in [fresh, rejected, emitted()] {
        assert_eq!(decode(&encoded(&envelope), &|_| None).unwrap(), envelope);
    }
}

#[test]
fn buffered_row_references_its_schema_by_id() {
    let envelope = row();
    let mut out = Vec::new();
    encode(&envelope.message, None, RowSchemaEncoding::ById, &mut out);
    let bytes = Bytes::from(out);
    let schema = envelope.message.row().unwrap().shape().clone();
    let decoded = decode(&bytes, &|id| {
        (id == schema.id()).then(|| CachedRowSchema::new(schema.clone()))
    });
    assert_eq!(decoded.unwrap().message, envelope.message);
    let error = decode(&bytes, &|_| None).unwrap_err();
    assert!(error.to_string().contains("row schema"), "{error}");
}

#[test]
fn preserves_any_number_of_metadata_entries() {
    let mut message = Message::new("1", "x");
    let pairs = (0..66_000).map(|index| (index.to_string().into(), "".into()));
    message.metadata = pairs.collect();
    let envelope = MessageEnvelope {
        message,
        replay: None,
    };
    let decoded = decode(&encoded(&envelope), &|_| None).unwrap();
    assert_eq!(decoded.message.metadata.iter().len(), 66_000);
}

#[test]
fn full_and_minimal_messages_round_trip() {
    let minimal = MessageEnvelope {
        message: Message::new("", ""),
        replay: None,
    };
    for envelope in [
        full_envelope(),
        replayed(),
        replayed_since(-1),
        row(),
        truncate(),
        minimal,
    ] {
        assert_eq!(decode(&encoded(&envelope), &|_| None).unwrap(), envelope);
    }
}

#[test]
fn format_1_matches_golden_file() {
    let path = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("testdata/envelope/format-1.bin");
    let golden = Bytes::from(std::fs::read(&path).expect("golden file"));
    assert_eq!(encoded(&full_envelope()), golden);
    assert_eq!(decode(&golden, &|_| None).unwrap(), full_envelope());
}

#[test]
fn format_3_matches_golden_file() {
    let path = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("testdata/envelope/format-3.bin");
    let golden = Bytes::from(std::fs::read(&path).expect("golden file"));
    let envelope = replayed_since(1_767_225_500_000);
    assert_eq!(encoded(&envelope), golden);
    assert_eq!(decode(&golden, &|_| None).unwrap(), envelope);
}

#[test]
fn format_2_matches_golden_file() {
    let path = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("testdata/envelope/format-2.bin");
    let golden = Bytes::from(std::fs::read(&path).expect("golden file"));
    assert_eq!(encoded(&replayed()), golden);
    assert_eq!(decode(&golden, &|_| None).unwrap(), replayed());
}

#[test]
fn rejects_truncated_input_and_reports_newer_format() {
    let bytes = encoded(&row());
    for length in 0..bytes.len() {
        assert!(
            decode(&bytes.slice(..length), &|_| None).is_err(),
            "prefix of {length} bytes"
        );
    }
    let mut newer = bytes.to_vec();
    newer[0] = 6;
    let error = decode(&newer.into(), &|_| None).unwrap_err();
    assert_eq!(
        error,
        WireError::Newer {
            what: "message",
            found: 6,
            supported: 5
        }
    );
}

proptest! {
    #[test]
    fn arbitrary_bytes_never_panic(bytes in proptest::collection::vec(any::<u8>(), 0..200)) {
        // Decoding either fails or yields an envelope that round-trips.
        if let Ok(envelope) = decode(&Bytes::from(bytes), &|_| None) {
            prop_assert_eq!(decode(&encoded(&envelope), &|_| None).unwrap(), envelope);
        }
    }

    #[test]
    fn any_message_round_trips(id in ".*", payload in proptest::collection::vec(any::<u8>(), 0..300), key in proptest::option::of(proptest::collection::vec(any::<u8>(), 0..20))) {
        let mut message = Message::new(id, payload);
        message.key = key.map(Bytes::from);
        let envelope = MessageEnvelope { message, replay: None };
        prop_assert_eq!(decode(&encoded(&envelope), &|_| None).unwrap(), envelope);
    }
}

#[test]
fn i9_a_position_keeps_no_block_in_memory() {
    let block = encoded(&full_envelope());
    let position = decode(&block, &|_| None).unwrap().message.position;
    assert!(block.is_unique());
    assert_eq!(position, full_envelope().message.position);
}
