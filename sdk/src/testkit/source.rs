//! Contract tests for pull sources.

use std::{sync::Arc, task::Poll, time::Duration};

use async_trait::async_trait;
use bytes::Bytes;
use tokio::time::Instant;

use super::deadline::{CALL_TIMEOUT, CLOSE_TIMEOUT, TaskLeakCheck, succeeds, within};
use crate::{
    ErrorKind, ErrorPolicy, GapRemedy, Message, Position, ReadLimit, ReadOutcome, ResumeMode,
    Source, SourceBatch, SourceContext, SourceFactory,
};

/// Gives the suite control over a source's external system.
#[async_trait]
pub trait SourceDriver: Send {
    /// Creates an empty system and returns a source configured for it.
    async fn reset(&mut self) -> Arc<dyn SourceFactory>;

    /// Produces `count` more records, which the source must read in order.
    async fn produce(&mut self, count: usize);

    /// Returns whether the source generates its own records, and so emits more than were produced.
    fn is_endless(&self) -> bool {
        false
    }

    /// Kills the external system and restarts it with its data. Returns `false` if there is no such
    /// system.
    async fn restart(&mut self) -> bool {
        false
    }

    /// Returns a key that identifies a message no matter how often or by which route it is read. A
    /// row from a snapshot may arrive as a change event the next time.
    fn identity(&self, message: &Message) -> (String, Bytes) {
        (message.id.to_string(), message.payload.bytes())
    }

    /// Makes the external system discard all records produced so far, like a log whose retention
    /// has expired. Returns `false` if it cannot.
    async fn forget(&mut self) -> bool {
        false
    }
}

const LIMIT: ReadLimit = ReadLimit {
    messages: 1000,
    bytes: 16 << 20,
};

/// Position generation used in all checks.
const GENERATION: u64 = 7;

/// Checks that a source satisfies the contract.
///
/// # Panics
/// Panics on a contract violation.
pub async fn check_source(driver: &mut dyn SourceDriver) {
    let tasks = TaskLeakCheck::count();
    respects_read_limit(driver).await;
    if driver.reset().await.terms().resumes == ResumeMode::Redelivers {
        queue_redelivers_all_unacknowledged_messages(driver).await;
    } else {
        resumes_after_every_position_without_gap(driver).await;
        redelivers_unacknowledged_messages(driver).await;
        acknowledgment_does_not_cover_later_messages(driver).await;
        positions_are_ordered(driver).await;
        reports_gap_instead_of_skipping(driver).await;
    }
    unreadable_position_is_corrupt(driver).await;
    read_is_cancel_safe(driver).await;
    waits_when_idle_and_closes_while_waiting(driver).await;
    survives_external_system_restart(driver).await;
    tasks.assert_no_leaks("the source").await;
}

/// Identifies a message; see [`SourceDriver::identity`].
type MessageIdentity = (String, Bytes);

fn identities(driver: &dyn SourceDriver, messages: &[Message]) -> Vec<MessageIdentity> {
    let identity = |message| driver.identity(message);
    messages.iter().map(identity).collect()
}

/// Returns whether the source reads several parts, which are not ordered relative to each other.
fn has_parts(messages: &[Message]) -> bool {
    let mut positions = messages
        .iter()
        .filter_map(|message| message.position.as_ref());
    positions.any(|position| !position.is_unpartitioned())
}

struct SourceHarness {
    source: Box<dyn Source>,
    position: Option<Position>,
}

impl SourceHarness {
    async fn open_at(factory: &dyn SourceFactory, position: Option<Position>) -> Self {
        // Round-trip the position through its stored form, as the engine does.
        let stored = position
            .as_ref()
            .map(|position| Bytes::from(position.to_bytes()));
        let position = stored.map(|bytes| {
            Position::from_bytes(&bytes).expect("an encoded position can be read back")
        });
        let opening = factory.open(position.clone(), context());
        let source = succeeds(CALL_TIMEOUT, "`open`", opening).await;
        Self { source, position }
    }

    /// Reopens the source after an outage, retrying as the engine does.
    async fn reopen(
        factory: &dyn SourceFactory,
        position: Option<Position>,
        deadline: Instant,
    ) -> Self {
        loop {
            let opening = factory.open(position.clone(), context());
            match within(CALL_TIMEOUT, "`open`", opening).await {
                Ok(source) => return Self { source, position },
                Err(error) => {
                    let report = error.report();
                    assert_eq!(error.kind().policy(), ErrorPolicy::Pause, "{report}");
                    assert!(
                        Instant::now() < deadline,
                        "the source did not recover: {report}"
                    );
                    tokio::time::sleep(Duration::from_millis(50)).await;
                }
            }
        }
    }

    /// Reads until a batch contains messages. A batch may carry only a position.
    async fn next_batch(&mut self, limit: ReadLimit) -> SourceBatch {
        loop {
            match within(CALL_TIMEOUT, "`read`", self.source.read(limit)).await {
                Ok(ReadOutcome::Batch(batch)) => {
                    self.move_to(&batch.position);
                    if !batch.messages.is_empty() {
                        return batch;
                    }
                }
                Ok(ReadOutcome::End) => panic!("the source ended before its last record"),
                Err(error) => panic!("`read` failed: {}", error.report()),
            }
        }
    }

    /// Merges the position as the engine does: each part keeps its latest position.
    fn move_to(&mut self, position: &Position) {
        match &mut self.position {
            Some(previous) => previous.merge(position),
            None => self.position = Some(position.clone()),
        }
    }

    /// Reads exactly `count` messages.
    async fn read(&mut self, count: usize, max_per_read: usize) -> Vec<Message> {
        let mut messages = Vec::new();
        while messages.len() < count {
            let limit = ReadLimit {
                messages: max_per_read.min(count - messages.len()),
                ..LIMIT
            };
            messages.extend(self.next_batch(limit).await.messages);
        }
        messages
    }

    async fn acknowledge(&mut self, position: &Position) {
        let acknowledging = self.source.acknowledge(position);
        succeeds(CALL_TIMEOUT, "`acknowledge`", acknowledging).await;
    }

    async fn close(mut self) {
        succeeds(CLOSE_TIMEOUT, "`close`", self.source.close()).await;
    }
}

fn context() -> SourceContext {
    SourceContext {
        workflow: "suite".into(),
        source: "source".into(),
        generation: GENERATION,
    }
}

async fn respects_read_limit(driver: &mut dyn SourceDriver) {
    let factory = driver.reset().await;
    succeeds(CALL_TIMEOUT, "`probe`", factory.probe()).await;
    driver.produce(20).await;
    let mut harness = SourceHarness::open_at(&*factory, None).await;
    let limit = ReadLimit {
        messages: 3,
        ..LIMIT
    };
    let mut total = 0;
    // However the batches are split, at least one message remains for testing the byte limit.
    while total < 17 {
        let batch = harness.next_batch(limit).await;
        let count = batch.messages.len();
        assert!(
            (1..=3).contains(&count),
            "a read limited to 3 messages returned {count}"
        );
        let last = batch
            .messages
            .last()
            .and_then(|last| last.position.as_ref());
        assert!(
            last.is_none_or(|last| *last == batch.position),
            "the batch's position is not that of its last message"
        );
        total += count;
    }
    let limit = ReadLimit {
        messages: 1000,
        bytes: 1,
    };
    let count = harness.next_batch(limit).await.messages.len();
    assert_eq!(count, 1, "only a single message may exceed the byte limit");
    harness.close().await;
}

async fn resumes_after_every_position_without_gap(driver: &mut dyn SourceDriver) {
    const COUNT: usize = 12;
    let factory = driver.reset().await;
    driver.produce(COUNT).await;
    let mut harness = SourceHarness::open_at(&*factory, None).await;
    let messages = harness.read(COUNT, 5).await;
    harness.close().await;
    let all = identities(driver, &messages);
    for (index, (id, _)) in all.iter().enumerate() {
        let is_first = all[..index].iter().all(|(other, _)| other != id);
        assert!(is_first, "two messages have the id `{id}`");
    }
    let mut resume_at: Option<Position> = None;
    for (index, message) in messages.iter().enumerate() {
        let Some(position) = &message.position else {
            continue;
        };
        match &mut resume_at {
            Some(resume_at) => resume_at.merge(position),
            None => resume_at = Some(position.clone()),
        }
        assert_eq!(
            position.generation(),
            GENERATION,
            "a position's generation differs from the one the source was opened with"
        );
        if index + 1 == COUNT {
            continue;
        }
        let mut harness = SourceHarness::open_at(&*factory, resume_at.clone()).await;
        let rest = harness.read(COUNT - index - 1, 4).await;
        harness.close().await;
        let mut rest = identities(driver, &rest);
        let mut expected = all[index + 1..].to_vec();
        if has_parts(&messages) {
            rest.sort();
            expected.sort();
        }
        assert_eq!(rest, expected, "resumed after message {index}");
    }
}

async fn redelivers_unacknowledged_messages(driver: &mut dyn SourceDriver) {
    let factory = driver.reset().await;
    driver.produce(6).await;
    let mut runs: Vec<Vec<MessageIdentity>> = Vec::new();
    for _ in 0..2 {
        let mut harness = SourceHarness::open_at(&*factory, None).await;
        let messages = harness.read(6, 4).await;
        runs.push(identities(driver, &messages));
        harness.close().await;
    }
    assert_eq!(
        runs[0], runs[1],
        "unacknowledged messages must be redelivered unchanged"
    );
}

/// A queue redelivers all unacknowledged messages, and possibly some acknowledged ones.
async fn queue_redelivers_all_unacknowledged_messages(driver: &mut dyn SourceDriver) {
    let factory = driver.reset().await;
    driver.produce(6).await;
    let mut harness = SourceHarness::open_at(&*factory, None).await;
    let messages = harness.read(6, 2).await;
    let position = messages[2].position.clone();
    let position = position.expect("a source that redelivers gives each message a position");
    harness.acknowledge(&position).await;
    harness.close().await;
    let mut missing = identities(driver, &messages[3..]);
    let previous = identities(driver, &messages);
    // The source must tolerate being given the position stored by an earlier instance.
    let mut harness = SourceHarness::open_at(&*factory, Some(position)).await;
    while !missing.is_empty() {
        let redelivered = harness.read(1, 1).await;
        for redelivered in identities(driver, &redelivered) {
            assert!(
                previous.contains(&redelivered),
                "`{}` is new",
                redelivered.0
            );
            missing.retain(|missing| *missing != redelivered);
        }
    }
    harness.close().await;
}

/// A position whose data has expired must produce a gap error. Messages must never be skipped
/// silently.
async fn reports_gap_instead_of_skipping(driver: &mut dyn SourceDriver) {
    let factory = driver.reset().await;
    driver.produce(4).await;
    let mut harness = SourceHarness::open_at(&*factory, None).await;
    harness.read(2, 1).await;
    let position = harness.position.clone();
    harness.close().await;
    if !driver.forget().await {
        return;
    }
    driver.produce(2).await;
    let opening = factory.open(position.clone(), context());
    let error = match within(CALL_TIMEOUT, "`open`", opening).await {
        Err(error) => error,
        Ok(mut source) => match within(CALL_TIMEOUT, "`read`", source.read(LIMIT)).await {
            Err(error) => {
                drop(source.close().await);
                error
            }
            Ok(read) => panic!("the source skipped expired records: {read:?}"),
        },
    };
    assert!(error.is_gap(), "expected a gap error: {}", error.report());

    if factory.terms().gap_remedies == [GapRemedy::Accept] {
        reads_what_is_left_after_an_accepted_gap(driver, &*factory, position).await;
    }
}

async fn reads_what_is_left_after_an_accepted_gap(
    driver: &mut dyn SourceDriver,
    factory: &dyn SourceFactory,
    position: Option<Position>,
) {
    let opening = factory.open_after_gap(position.clone(), context(), GapRemedy::Accept);
    let source = succeeds(CALL_TIMEOUT, "`open_after_gap`", opening).await;
    let mut harness = SourceHarness { source, position };
    harness.read(2, 2).await;
    let position = harness.position.clone();
    harness.close().await;

    driver.produce(1).await;
    let mut harness = SourceHarness::open_at(factory, position).await;
    harness.read(1, 1).await;
    harness.close().await;
}

async fn acknowledgment_does_not_cover_later_messages(driver: &mut dyn SourceDriver) {
    let factory = driver.reset().await;
    driver.produce(8).await;
    let mut harness = SourceHarness::open_at(&*factory, None).await;
    let messages = harness.read(8, 8).await;
    let all = identities(driver, &messages);
    let Some((index, position)) = messages[..7]
        .iter()
        .enumerate()
        .filter_map(|(index, message)| Some((index, message.position.clone()?)))
        .nth(2)
    else {
        return harness.close().await;
    };
    harness.acknowledge(&position).await;
    harness.close().await;
    let mut harness = SourceHarness::open_at(&*factory, Some(position)).await;
    let rest = harness.read(8 - index - 1, 8).await;
    harness.close().await;
    if has_parts(&messages) {
        // Other parts are redelivered in full, so the remainder cannot be compared.
        return;
    }
    let rest = identities(driver, &rest);
    assert_eq!(
        rest,
        all[index + 1..],
        "acknowledged up to message {index} and resumed there"
    );
}

async fn positions_are_ordered(driver: &mut dyn SourceDriver) {
    let factory = driver.reset().await;
    driver.produce(5).await;
    let mut harness = SourceHarness::open_at(&*factory, None).await;
    let messages = harness.read(5, 5).await;
    harness.close().await;
    if has_parts(&messages) {
        return;
    }
    let positions: Vec<_> = messages
        .iter()
        .filter_map(|message| message.position.clone())
        .collect();
    for (index, position) in positions.iter().enumerate() {
        for (other_index, other) in positions.iter().enumerate() {
            let covers = factory.covers(position, other);
            let covers = covers.expect("positions of the source can be compared");
            assert_eq!(
                covers,
                index >= other_index,
                "position {index} covers position {other_index}: {covers}"
            );
        }
    }
}

async fn unreadable_position_is_corrupt(driver: &mut dyn SourceDriver) {
    let factory = driver.reset().await;
    driver.produce(2).await;
    for body in [
        &b"{\"v\":60000,\"at\":{}}"[..],
        b"{\"v\":1,\"at\":\"x\"}",
        b"\xff",
    ] {
        let bytes = [&GENERATION.to_le_bytes()[..], body].concat();
        let position = Position::from_bytes(&Bytes::from(bytes))
            .expect("the position has at least eight bytes");
        let opened = within(
            CALL_TIMEOUT,
            "`open`",
            factory.open(Some(position), context()),
        )
        .await;
        match opened.map(drop) {
            Ok(()) => panic!("the source accepted an unreadable position"),
            Err(error) => assert_eq!(error.kind(), ErrorKind::Corrupt, "{}", error.report()),
        }
    }
}

async fn read_is_cancel_safe(driver: &mut dyn SourceDriver) {
    const COUNT: usize = 40;
    let factory = driver.reset().await;
    let mut harness = SourceHarness::open_at(&*factory, None).await;
    let (mut received, mut produced) = (Vec::new(), 0);
    let deadline = Instant::now() + CALL_TIMEOUT;
    let mut polls = 0_usize;
    while received.len() < COUNT {
        assert!(
            Instant::now() < deadline,
            "received {} of {COUNT} messages",
            received.len()
        );
        let limit = ReadLimit {
            messages: 7.min(COUNT - received.len()),
            ..LIMIT
        };
        if let Some(batch) = poll_then_cancel(&mut *harness.source, limit, polls % 4).await {
            received.extend(identities(driver, &batch.messages));
        }
        if polls.is_multiple_of(3) && produced < COUNT {
            driver.produce(4).await;
            produced += 4;
        }
        polls += 1;
    }
    harness.close().await;
    let mut harness = SourceHarness::open_at(&*factory, None).await;
    let expected = harness.read(COUNT, COUNT).await;
    harness.close().await;
    let expected = identities(driver, &expected);
    assert_eq!(
        received, expected,
        "messages read with canceled reads in between"
    );
}

/// Polls a read a few times with short pauses, and drops it if it has not completed.
async fn poll_then_cancel(
    source: &mut dyn Source,
    limit: ReadLimit,
    pauses: usize,
) -> Option<SourceBatch> {
    let mut read = source.read(limit);
    for pause in 0..=pauses {
        let polled = std::future::poll_fn(|cx| Poll::Ready(read.as_mut().poll(cx))).await;
        match polled {
            Poll::Ready(Ok(ReadOutcome::Batch(batch))) => return Some(batch),
            Poll::Ready(Ok(ReadOutcome::End)) => panic!("the source ended before its last record"),
            Poll::Ready(Err(error)) => panic!("`read` failed: {}", error.report()),
            Poll::Pending if pause < pauses => {
                tokio::time::sleep(Duration::from_millis(2)).await;
            }
            Poll::Pending => {}
        }
    }
    None
}

async fn waits_when_idle_and_closes_while_waiting(driver: &mut dyn SourceDriver) {
    if driver.is_endless() {
        return;
    }
    let factory = driver.reset().await;
    driver.produce(3).await;
    let mut harness = SourceHarness::open_at(&*factory, None).await;
    harness.read(3, 3).await;
    let idle_read =
        tokio::time::timeout(Duration::from_millis(50), harness.source.read(LIMIT)).await;
    assert!(
        idle_read.is_err(),
        "a read with nothing to return must wait: {idle_read:?}"
    );
    driver.produce(1).await;
    let count = harness.next_batch(LIMIT).await.messages.len();
    assert_eq!(count, 1, "the record produced in the meantime");
    let idle_read =
        tokio::time::timeout(Duration::from_millis(50), harness.source.read(LIMIT)).await;
    assert!(
        idle_read.is_err(),
        "a read with nothing to return must wait: {idle_read:?}"
    );
    harness.close().await;
}

async fn survives_external_system_restart(driver: &mut dyn SourceDriver) {
    const COUNT: usize = 10;
    let factory = driver.reset().await;
    driver.produce(COUNT / 2).await;
    let mut harness = SourceHarness::open_at(&*factory, None).await;
    let first = harness.read(2, 2).await;
    let mut received = identities(driver, &first);
    if !driver.restart().await {
        return harness.close().await;
    }
    driver.produce(COUNT / 2).await;
    let deadline = Instant::now() + CALL_TIMEOUT;
    while received.len() < COUNT {
        assert!(
            Instant::now() < deadline,
            "received {} of {COUNT} messages",
            received.len()
        );
        match within(CALL_TIMEOUT, "`read`", harness.source.read(LIMIT)).await {
            Ok(ReadOutcome::Batch(batch)) => {
                received.extend(identities(driver, &batch.messages));
                harness.move_to(&batch.position);
            }
            Ok(ReadOutcome::End) => panic!("the source ended because its server went down"),
            Err(error) => {
                let is_pause = error.kind().policy() == ErrorPolicy::Pause;
                assert!(
                    is_pause,
                    "an outage must have the policy `Pause`: {}",
                    error.report()
                );
                drop(within(CLOSE_TIMEOUT, "`close`", harness.source.close()).await);
                harness = SourceHarness::reopen(&*factory, harness.position, deadline).await;
            }
        }
    }
    harness.close().await;
    let mut harness = SourceHarness::open_at(&*factory, None).await;
    let expected = harness.read(COUNT, COUNT).await;
    harness.close().await;
    let expected = identities(driver, &expected);
    assert_eq!(received, expected, "messages read across a restart");
}

#[cfg(test)]
mod tests;
