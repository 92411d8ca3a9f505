//! Contract tests for sinks.

use std::{collections::BTreeMap, sync::Arc};

use async_trait::async_trait;
use bytes::Bytes;

use super::deadline::{CALL_TIMEOUT, CLOSE_TIMEOUT, TaskLeakCheck, succeeds, within};
use crate::{
    Batch, BatchToken, ConnectorError, DeliveryGuarantee, ErrorKind, Message, RecordOutcome, Sink,
    SinkContext, SinkFactory, SinkOwnership, SinkRecord, SinkWriteResult, TableEvent,
    TableEventKind, Text,
};

/// Gives the suite control over a sink's external system.
#[async_trait]
pub trait SinkDriver: Send {
    /// Creates an empty target and returns a sink configured for it.
    async fn reset(&mut self) -> Arc<dyn SinkFactory>;

    /// Reads the target's contents in write order, or by ID if the target is unordered.
    async fn effects(&mut self) -> Vec<TargetEffect>;

    /// Returns a payload as the target would store it, or `None` if the sink must reject it.
    fn form(&self, payload: &[u8]) -> Option<Vec<u8>> {
        Some(payload.to_vec())
    }

    /// Returns whether the target preserves write order.
    fn keeps_order(&self) -> bool {
        true
    }

    /// Kills the external system and restarts it from stable storage. Returns `false` if there is
    /// no such system.
    async fn restart(&mut self) -> bool {
        false
    }
}

/// A message as stored in the target.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TargetEffect {
    /// The message ID, or empty if the target does not store it.
    pub id: Text,
    /// The payload as stored.
    pub payload: Vec<u8>,
}

/// Checks that a sink satisfies the contract.
///
/// # Panics
/// Panics on a contract violation.
pub async fn check_sink(driver: &mut dyn SinkDriver) {
    let tasks = TaskLeakCheck::count();
    writes_all_messages_in_order(driver).await;
    payloads_round_trip(driver).await;
    rejection_affects_only_the_bad_message(driver).await;
    redelivery_matches_declared_guarantee(driver).await;
    confirmed_writes_survive_restart(driver).await;
    transactional_sink_fences_stale_owner(driver).await;
    truncate_empties_target_if_supported(driver).await;
    tasks.assert_no_leaks("the sink").await;
}

/// Payloads that commonly get corrupted.
const PAYLOADS: &[&[u8]] = &[
    br#"{"integer":9007199254740993,"more":123456789012345678901234567890,"min":-9223372036854775808}"#,
    br#"{"decimal":0.10,"long":3.141592653589793238462643383279,"exponent":1e400,"zero":-0.0}"#,
    br#"{"null":null,"true":true,"false":false,"empty":"","list":[],"object":{}}"#,
    r#"{"unicode":"Århus 東京 👩‍🚀 é é \u0000","ключ":"\ud83d\ude80","quotes":"\"\\/"}"#.as_bytes(),
    br#"{"z":1,"a":2,"m":{"z":1,"a":2}}"#,
    br#"{"deep":[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[{"a":[1]}]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]}"#,
    b"[1,2,3]",
    b"17",
    b"text that is no JSON, with 'quotes', \"more\", ; and \\ and \t",
    b"several\nlines\r\nof text",
    b"{ \"white\" : \"space\" ,\n\t\"lines\" : [ 1 ,\r\n 2 ] }",
    b"\x00\x01\xfe\xff\x80binary",
    b"",
];

fn context(epoch: u64) -> SinkContext {
    SinkContext {
        workflow: "suite".into(),
        sink: "sink".into(),
        stream: "suite/1".into(),
        epoch,
        tenure: SinkOwnership::Owner,
    }
}

fn message(number: u64) -> Message {
    let payload = format!("{{\"number\":{number},\"text\":\"message {number}\"}}");
    Message::new(Text::from(format!("id-{number:04}")), payload)
        .with_key(format!("key-{}", number % 3))
        .with_table("suite")
}

fn batch(first: u64, messages: impl IntoIterator<Item = Message>) -> Batch {
    let records: Vec<SinkRecord> = messages
        .into_iter()
        .zip(first..)
        .map(|(message, seq)| SinkRecord { seq, message })
        .collect();
    let token = BatchToken {
        stream: "suite/1".into(),
        epoch: 1,
        first,
        last: first + records.len() as u64 - 1,
        position: None,
    };
    Batch { records, token }
}

fn numbered(range: std::ops::Range<u64>) -> Batch {
    batch(range.start, range.map(message))
}

async fn open(factory: &dyn SinkFactory, epoch: u64) -> Box<dyn Sink> {
    succeeds(CALL_TIMEOUT, "`open`", factory.open(context(epoch))).await
}

async fn close(mut sink: Box<dyn Sink>) {
    succeeds(CALL_TIMEOUT, "`flush`", sink.flush()).await;
    succeeds(CLOSE_TIMEOUT, "`close`", sink.close()).await;
}

/// Writes a batch as the engine does, resending messages that must be retried after a rejected one.
async fn write(sink: &mut dyn Sink, batch: &Batch) -> Vec<RecordOutcome> {
    let mut outcomes = write_once(sink, batch).await;
    while outcomes
        .iter()
        .any(|outcome| matches!(outcome, RecordOutcome::Retry { .. }))
    {
        let needs_retry = |outcome: &RecordOutcome| matches!(outcome, RecordOutcome::Retry { .. });
        let mut retry_batch = batch.clone();
        let mut pending = outcomes.iter();
        retry_batch
            .records
            .retain(|_| pending.next().is_some_and(needs_retry));
        retry_batch.token.first = retry_batch.records.first().map_or(0, |record| record.seq);
        let retried = write_once(sink, &retry_batch).await;
        if retried.iter().all(needs_retry) {
            break;
        }
        let pending = outcomes.iter_mut().filter(|outcome| needs_retry(outcome));
        for (outcome, retried) in pending.zip(retried) {
            *outcome = retried;
        }
    }
    outcomes
}

async fn write_once(sink: &mut dyn Sink, batch: &Batch) -> Vec<RecordOutcome> {
    let written = succeeds(CALL_TIMEOUT, "`write`", sink.write(batch)).await;
    match written {
        SinkWriteResult::All => vec![RecordOutcome::Written; batch.records.len()],
        SinkWriteResult::Each(outcomes) => {
            let (requested, returned) = (batch.records.len(), outcomes.len());
            assert_eq!(
                returned, requested,
                "a batch of {requested} has {returned} outcomes"
            );
            outcomes
        }
    }
}

async fn write_all(sink: &mut dyn Sink, batch: &Batch) {
    for (record, outcome) in batch.records.iter().zip(write(sink, batch).await) {
        assert_eq!(
            outcome,
            RecordOutcome::Written,
            "message `{}`",
            record.message.id
        );
    }
}

/// Returns the expected contents of the target, as the driver would report them.
fn expected(driver: &dyn SinkDriver, messages: &[Message], has_ids: bool) -> Vec<TargetEffect> {
    messages
        .iter()
        .filter_map(|message| {
            Some(TargetEffect {
                id: if has_ids {
                    message.id.clone()
                } else {
                    Text::new()
                },
                payload: driver.form(&message.payload.bytes())?,
            })
        })
        .collect()
}

/// Asserts that the target contains each message exactly once.
async fn assert_target_contains(driver: &mut dyn SinkDriver, messages: &[Message], scenario: &str) {
    let mut actual = driver.effects().await;
    let has_ids = actual.iter().any(|effect| !effect.id.is_empty());
    let mut expected = expected(driver, messages, has_ids);
    if !driver.keeps_order() {
        actual.sort();
        expected.sort();
    }
    for (index, (actual, expected)) in actual.iter().zip(&expected).enumerate() {
        let show = |effect: &TargetEffect| String::from_utf8_lossy(&effect.payload).into_owned();
        assert_eq!(show(actual), show(expected), "{scenario}: effect {index}");
        assert_eq!(actual, expected, "{scenario}: effect {index}");
    }
    assert_eq!(
        actual.len(),
        expected.len(),
        "{scenario}: number of effects"
    );
}

fn messages_of(batches: &[&Batch]) -> Vec<Message> {
    let records = batches.iter().flat_map(|batch| &batch.records);
    records.map(|record| record.message.clone()).collect()
}

async fn writes_all_messages_in_order(driver: &mut dyn SinkDriver) {
    let factory = driver.reset().await;
    succeeds(CALL_TIMEOUT, "`probe`", factory.probe()).await;
    let mut sink = open(&*factory, 1).await;
    let batches = [numbered(0..1), numbered(1..40), numbered(40..43)];
    for batch in &batches {
        write_all(&mut *sink, batch).await;
    }
    close(sink).await;
    let [first, second, third] = &batches;
    assert_target_contains(
        driver,
        &messages_of(&[first, second, third]),
        "three batches",
    )
    .await;
    let mut sink = open(&*factory, 1).await;
    let more = numbered(43..45);
    write_all(&mut *sink, &more).await;
    close(sink).await;
    let all = messages_of(&[first, second, third, &more]);
    assert_target_contains(driver, &all, "after reopening").await;
    scan_returns_target_contents(driver, &*factory).await;
}

/// A scan returns the contents of the target.
async fn scan_returns_target_contents(driver: &mut dyn SinkDriver, factory: &dyn SinkFactory) {
    let scan = match within(CALL_TIMEOUT, "`scan`", factory.scan()).await {
        Ok(scan) => scan,
        // This configuration does not support scans.
        Err(error) if error.kind() == ErrorKind::Invalid => None,
        Err(error) => panic!("`scan` failed: {}", error.report()),
    };
    let Some(mut scan) = scan else {
        return;
    };
    let mut scanned = Vec::new();
    loop {
        let next = succeeds(CALL_TIMEOUT, "`next`", scan.next()).await;
        if next.is_empty() {
            break;
        }
        scanned.extend(next);
    }
    let mut stored = driver.effects().await;
    if !driver.keeps_order() {
        scanned.sort();
        stored.sort_by(|a, b| a.payload.cmp(&b.payload));
    }
    assert_eq!(scanned.len(), stored.len(), "number of scanned messages");
    for (scanned, stored) in scanned.iter().zip(&stored) {
        // The payload may be wrapped in the whole message.
        let is_present = scanned
            .windows(stored.payload.len().max(1))
            .any(|part| part == stored.payload);
        assert!(is_present, "{scanned:?} is read back for {stored:?}");
    }
}

async fn payloads_round_trip(driver: &mut dyn SinkDriver) {
    let factory = driver.reset().await;
    let mut sink = open(&*factory, 1).await;
    let messages: Vec<Message> = PAYLOADS
        .iter()
        .enumerate()
        .map(|(index, payload)| {
            let id = Text::from(format!("id-{index:04}"));
            Message::new(id, Bytes::from_static(payload)).with_key(format!("key-{index}"))
        })
        .collect();
    let batch = batch(0, messages.clone());
    let outcomes = write(&mut *sink, &batch).await;
    close(sink).await;
    for (message, outcome) in messages.iter().zip(outcomes) {
        let payload = message.payload.bytes();
        let shown = String::from_utf8_lossy(&payload);
        let is_expected = match &outcome {
            RecordOutcome::Written => driver.form(&payload).is_some(),
            RecordOutcome::Rejected { .. } => driver.form(&payload).is_none(),
            RecordOutcome::Retry { .. } => false,
        };
        assert!(is_expected, "{shown} has the outcome {outcome:?}");
    }
    assert_target_contains(driver, &messages, "edge-case payloads").await;
}

async fn rejection_affects_only_the_bad_message(driver: &mut dyn SinkDriver) {
    let Some(bad) = PAYLOADS
        .iter()
        .find(|payload| driver.form(payload).is_none())
    else {
        return;
    };
    let factory = driver.reset().await;
    let mut sink = open(&*factory, 1).await;
    let mut messages: Vec<Message> = (0..7).map(message).collect();
    for index in [0, 3, 6] {
        messages[index].payload = Bytes::from_static(bad).into();
    }
    let batch = batch(0, messages.clone());
    let outcomes = write(&mut *sink, &batch).await;
    for (index, outcome) in outcomes.iter().enumerate() {
        let rejected = matches!(outcome, RecordOutcome::Rejected { .. });
        assert_eq!(rejected, index % 3 == 0, "message {index}: {outcome:?}");
    }
    let more = numbered(7..9);
    write_all(&mut *sink, &more).await;
    close(sink).await;
    messages.extend(messages_of(&[&more]));
    assert_target_contains(driver, &messages, "around rejected messages").await;
}

/// A batch is redelivered after a lost response, and with different boundaries after a crash.
async fn redelivery_matches_declared_guarantee(driver: &mut dyn SinkDriver) {
    let factory = driver.reset().await;
    let mut sink = open(&*factory, 1).await;
    write_all(&mut *sink, &numbered(0..5)).await;
    write_all(&mut *sink, &numbered(0..5)).await;
    close(sink).await;
    let mut sink = open(&*factory, 1).await;
    let all = numbered(0..9);
    write_all(&mut *sink, &numbered(3..7)).await;
    write_all(&mut *sink, &all).await;
    close(sink).await;
    let messages = messages_of(&[&all]);
    if factory.repeats() > DeliveryGuarantee::AtLeastOnce {
        return assert_target_contains(driver, &messages, "redelivered batches").await;
    }
    let mut counts: BTreeMap<TargetEffect, usize> = BTreeMap::new();
    for effect in driver.effects().await {
        *counts.entry(effect).or_default() += 1;
    }
    let has_ids = counts.keys().any(|effect| !effect.id.is_empty());
    for effect in expected(driver, &messages, has_ids) {
        assert!(
            counts.remove(&effect).is_some(),
            "`{}` is missing",
            effect.id
        );
    }
    assert!(
        counts.is_empty(),
        "the target contains messages that were not written: {counts:?}"
    );
}

async fn confirmed_writes_survive_restart(driver: &mut dyn SinkDriver) {
    let factory = driver.reset().await;
    let mut sink = open(&*factory, 1).await;
    let before = numbered(0..20);
    write_all(&mut *sink, &before).await;
    if factory.terms().confirms_later.is_some() {
        // This sink confirms writes only on flush.
        succeeds(CALL_TIMEOUT, "`flush`", sink.flush()).await;
    }
    if !driver.restart().await {
        return close(sink).await;
    }
    assert_target_contains(driver, &messages_of(&[&before]), "after a restart").await;
    drop(within(CLOSE_TIMEOUT, "`close`", sink.close()).await);
    let mut sink = open(&*factory, 1).await;
    let after = numbered(20..30);
    write_all(&mut *sink, &after).await;
    close(sink).await;
    let all = messages_of(&[&before, &after]);
    assert_target_contains(driver, &all, "after a restart and more writes").await;
}

/// Truncates the table between two batches and in the middle of one.
async fn truncate_empties_target_if_supported(driver: &mut dyn SinkDriver) {
    let factory = driver.reset().await;
    if !factory.terms().events.contains(&TableEventKind::Truncate) {
        return;
    }
    let truncate = || {
        let event = TableEvent::truncate(false, false);
        Message::of_table("truncate", event).with_table("suite")
    };
    let mut sink = open(&*factory, 1).await;
    write_all(&mut *sink, &numbered(0..5)).await;
    write_all(&mut *sink, &batch(5, [truncate()])).await;
    let with_truncate = [message(6), truncate(), message(8), message(9)];
    write_all(&mut *sink, &batch(6, with_truncate)).await;
    close(sink).await;
    assert_target_contains(driver, &[message(8), message(9)], "after a truncate").await;
}

/// I5: an owner that has lost its lease must not be able to write.
async fn transactional_sink_fences_stale_owner(driver: &mut dyn SinkDriver) {
    let factory = driver.reset().await;
    if factory.repeats() < DeliveryGuarantee::Transactional {
        return;
    }
    let mut stale = open(&*factory, 1).await;
    write_all(&mut *stale, &numbered(0..3)).await;
    let owner = open(&*factory, 2).await;
    let committed = owner.committed();
    let stream_offset = committed.iter().find(|row| row.stream == "suite/1");
    assert_eq!(
        stream_offset.map(|row| row.last),
        Some(2),
        "the committed offset"
    );
    let result: Result<SinkWriteResult, ConnectorError> =
        within(CALL_TIMEOUT, "`write`", stale.write(&numbered(3..5))).await;
    match result {
        Ok(written) => panic!("a stale owner has written: {written:?}"),
        Err(error) => assert_eq!(error.kind(), ErrorKind::Fenced, "{}", error.report()),
    }
    drop(within(CLOSE_TIMEOUT, "`close`", stale.close()).await);
    close(owner).await;
    let reopened = within(CALL_TIMEOUT, "`open`", factory.open(context(1))).await;
    let kind = reopened.err().map(|error| error.kind());
    assert_eq!(
        kind,
        Some(ErrorKind::Fenced),
        "a stale owner has opened the sink"
    );
    let messages: Vec<Message> = (0..3).map(message).collect();
    assert_target_contains(driver, &messages, "after a stale owner's write attempt").await;
}

#[cfg(test)]
mod tests;
