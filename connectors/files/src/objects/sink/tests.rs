//! Tests that need no object store.

use std::sync::Arc;

use hermod_connectors_kit::text::{
    csv_records::CsvEncoderSettings, interpolation::MessageTextTemplate,
};
use hermod_sdk::{Batch, BatchToken, Message, SinkContext, SinkOwnership, SinkRecord};

use super::{
    config::{ObjectCompression, ObjectFormat, ObjectSinkSettings},
    encode::read_text,
    window::{FlushWindowStep, MAX_PENDING_OBJECTS, ObjectFlushWindow},
};
use crate::objects::client::ObjectContentMarker;

fn window() -> ObjectFlushWindow {
    let settings = ObjectSinkSettings {
        prefix: MessageTextTemplate::parse("{table}/").unwrap(),
        suffix: ".x".to_owned(),
        content_type: String::new(),
        format: ObjectFormat::Payload,
        compression: ObjectCompression::None,
        csv: CsvEncoderSettings {
            columns: Vec::new(),
            header: true,
            delimiter: b',',
            guard_formulas: true,
        },
        on_unsupported_value: hermod_connectors_kit::value::UnsupportedValuePolicy::Reject,
        time_field: None,
        spool_dir: None,
        conditional_writes: true,
        segment_bytes_max: Some(255),
    };
    let context = SinkContext {
        workflow: "w".into(),
        sink: "s".into(),
        stream: "b".into(),
        epoch: 1,
        tenure: SinkOwnership::Owner,
    };
    ObjectFlushWindow::new(Arc::new(settings), &context)
}

/// Builds a batch with one message per entry of `tables`, numbered from `first`.
fn batch(first: u64, tables: &[&str]) -> Batch {
    let records = tables.iter().zip(first..).map(|(table, seq)| SinkRecord {
        seq,
        message: Message::new("", format!("{table}{seq}")).with_table((*table).to_owned()),
    });
    Batch {
        records: records.collect(),
        token: BatchToken {
            stream: "b".into(),
            epoch: 1,
            first,
            last: first + tables.len() as u64 - 1,
            position: None,
        },
    }
}

/// Adds a batch to the window, using the callback to look up each existing object. Returns the
/// names that were looked up.
fn add_batch(
    window: &mut ObjectFlushWindow,
    batch: Batch,
    existing: impl Fn(&str) -> Option<ObjectContentMarker>,
) -> Vec<String> {
    let mut looked_up = Vec::new();
    let mut step = window.push_batch(batch).unwrap();
    while let FlushWindowStep::NeedsLookup(name) = step {
        step = window.resume_with_lookup(existing(&name)).unwrap();
        looked_up.push(name);
    }
    assert!(matches!(step, FlushWindowStep::Buffered(_, _)));
    looked_up
}

/// Closes the window and returns each object's number, content marker, whether it already exists,
/// and content.
fn close_window(
    window: &mut ObjectFlushWindow,
) -> Vec<(String, ObjectContentMarker, bool, String)> {
    let FlushWindowStep::Finished(objects) = window.finish(&[]) else {
        panic!("expected objects");
    };
    let object = |object: super::pending::FinishedObject| {
        let number = object
            .name
            .rsplit('-')
            .next()
            .unwrap()
            .trim_start_matches('0');
        (
            number.to_owned(),
            object.marker,
            object.is_stored,
            read_text(object.text),
        )
    };
    objects.into_iter().map(object).collect()
}

#[test]
fn replay_reproduces_previous_object_boundaries() {
    let mut window = window();
    let looked_up = add_batch(&mut window, batch(1, &["a", "b", "a", "a"]), |_| None);
    assert_eq!(looked_up.len(), 2);
    assert!(
        looked_up[0].starts_with("a/w-") && looked_up[0].ends_with("-00000000000000000001.x"),
        "{looked_up:?}"
    );
    let original = close_window(&mut window);
    let texts: Vec<_> = original.iter().map(|(_, _, _, text)| &**text).collect();
    assert_eq!(texts, ["a1\na3\na4\n", "b2\n"]);

    window.reset();
    let existing = |name: &str| {
        let found = original
            .iter()
            .find(|(number, ..)| name.trim_end_matches(".x").ends_with(&format!("0{number}")));
        found.map(|(_, marker, ..)| marker.clone())
    };
    add_batch(
        &mut window,
        batch(1, &["a", "b", "a", "a", "a", "b"]),
        existing,
    );
    let replayed = close_window(&mut window);
    let summary: Vec<_> = replayed
        .iter()
        .map(|(number, _, is_stored, text)| (&**number, *is_stored, &**text))
        .collect();
    assert_eq!(
        summary,
        [
            ("1", true, "a1\na3\na4\n"),
            ("2", true, "b2\n"),
            ("5", false, "a5\n"),
            ("6", false, "b6\n")
        ]
    );
}

#[test]
fn partial_replay_of_existing_object_continues_to_its_end() {
    let mut window = window();
    add_batch(&mut window, batch(1, &["a"; 4]), |_| None);
    let marker = close_window(&mut window).remove(0).1;
    window.reset();
    add_batch(&mut window, batch(1, &["a"; 2]), |_| Some(marker.clone()));
    let FlushWindowStep::Partial(partial) = window.partial_objects() else {
        panic!("expected Partial");
    };
    assert_eq!(partial[0].length, 6);
    let existing = [partial[0].name.clone()];
    assert!(
        matches!(window.finish(&existing), FlushWindowStep::Finished(objects) if objects.is_empty())
    );
    // No new messages have arrived.
    assert!(
        matches!(window.partial_objects(), FlushWindowStep::Partial(partial) if partial.is_empty())
    );
    let looked_up = add_batch(&mut window, batch(3, &["a"; 3]), |_| None);
    assert_eq!(looked_up.len(), 1, "only entries after it are new");
    let summary: Vec<_> = close_window(&mut window)
        .into_iter()
        .map(|(number, _, is_stored, _)| (number, is_stored))
        .collect();
    assert_eq!(summary, [("1".to_owned(), true), ("5".to_owned(), false)]);
}

#[test]
fn window_limits_number_of_objects() {
    let mut window = window();
    window.end_redelivery();
    let tables: Vec<String> = (0..MAX_PENDING_OBJECTS + 44)
        .map(|n| format!("t{n}"))
        .collect();
    let tables: Vec<&str> = tables.iter().map(String::as_str).collect();
    assert!(matches!(
        window.push_batch(batch(0, &tables)).unwrap(),
        FlushWindowStep::Full
    ));
    assert_eq!(close_window(&mut window).len(), 65_536);
    assert!(matches!(
        window.resume().unwrap(),
        FlushWindowStep::Buffered(_, _)
    ));
    assert_eq!(close_window(&mut window).len(), 44);
}

#[test]
fn i13_name_that_is_too_long_fails_only_its_message() {
    use hermod_sdk::{
        RecordOutcome::{Rejected, Written},
        SinkWriteResult,
    };

    let mut window = window();
    window.end_redelivery();
    let step = window.push_batch(batch(0, &[&"x".repeat(256), &"x".repeat(255)]));
    let Ok(FlushWindowStep::Buffered(SinkWriteResult::Each(outcomes), _)) = step else {
        panic!("no message was rejected");
    };
    assert!(matches!(outcomes[..], [Rejected { .. }, Written]));
    assert_eq!(close_window(&mut window).len(), 1);
}
