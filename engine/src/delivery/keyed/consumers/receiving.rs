//! Hands records to the polls that wait for them.

use std::{collections::HashSet, mem, num::NonZeroU64, time::Duration};

use hermod_sdk::{Message, OutputFormat, Text};
use tokio::time::Instant;

use super::{
    ConsumerQueue,
    attempts::{Attempt, Custody},
};
use crate::{
    delivery::{
        keyed::{
            attempt::divert,
            record::{BARRIERS, QueuedRecord},
        },
        queue_calls::{
            QueueError, QueueReply, QueueResponse, ReceiveOptions, ReceivedMessage, VISIBILITY_MAX,
        },
    },
    primitives::stop::StopReason,
    storage::{resend_mark::ResendMark, settled::RecordId},
};

/// The most polls that wait at one queue (I9).
const POLLS_MAX: usize = 1_000;

/// A response takes no further message once its bodies have this size.
const RESPONSE_BYTES: usize = 1 << 20;

const BODY_BYTES_MAX: usize = 4 << 20;

/// How long a repeated receive waits at least for its records to be read after a restart.
const REPEAT_WAIT: Duration = Duration::from_secs(2);

pub(super) struct WaitingPoll {
    options: ReceiveOptions,
    reply: QueueReply,
    pub(super) deadline: Instant,
}

#[derive(Debug, thiserror::Error)]
enum BodyError {
    #[error("the body has {0} bytes, but a queue allows {BODY_BYTES_MAX}")]
    TooLarge(usize),
    #[error("the payload is not UTF-8 text. Use `format: json`, which encodes it in base64")]
    Binary,
}

impl ConsumerQueue {
    pub(super) fn add_poll(&mut self, options: ReceiveOptions, reply: QueueReply) {
        if self.polls.len() >= POLLS_MAX {
            self.polls.retain(|poll| !poll.reply.is_closed());
        }
        if self.polls.len() >= POLLS_MAX {
            drop(reply.send(Err(QueueError::TooManyPolls)));
            return;
        }

        let now = Instant::now();
        let wait = match self.earlier_receive(options, now) {
            Some(_) => options.wait.max(REPEAT_WAIT),
            None => options.wait,
        };
        self.polls.push_back(WaitingPoll {
            options,
            reply,
            deadline: now + wait,
        });
    }

    /// Answers the polls for which there are messages, and those that have waited long enough.
    pub(super) async fn answer_polls(&mut self, now: Instant) -> Result<(), StopReason> {
        let mut may_have_more = !self.keyed.delivery.flow.is_paused();

        for poll in mem::take(&mut self.polls)
            .into_iter()
            .filter(|poll| !poll.reply.is_closed())
        {
            let mut messages = Vec::new();
            if let Some(ids) = self.earlier_receive(poll.options, now) {
                messages = self.repeat(&ids, poll.options, now).await?;
            } else if may_have_more {
                messages = self.receive(poll.options, now).await?;
                may_have_more = !messages.is_empty();
            }

            if !messages.is_empty() {
                (self.journal).answer(poll.reply, QueueResponse::Receive(messages));
            } else if poll.deadline <= now {
                drop(poll.reply.send(Ok(QueueResponse::Receive(messages))));
            } else {
                self.polls.push_back(poll);
            }
        }
        Ok(())
    }

    fn earlier_receive(&self, options: ReceiveOptions, now: Instant) -> Option<Vec<RecordId>> {
        let ids = self.attempts.receive(options.attempt?.get(), now)?;
        Some(ids.to_vec())
    }

    /// Returns the messages of an earlier receive again, or none until all have been read.
    async fn repeat(
        &mut self,
        ids: &[RecordId],
        options: ReceiveOptions,
        now: Instant,
    ) -> Result<Vec<ReceivedMessage>, StopReason> {
        for id in ids {
            let Some(attempt) = self.attempts.get(*id) else {
                return Ok(Vec::new());
            };
            if attempt.custody != Custody::Scheduler {
                return Ok(Vec::new());
            }
            self.resume_run(attempt.state.key);
        }
        // Reading a record again may have shown that the steps make another of its message.
        if self.earlier_receive(options, now).is_none() {
            return Ok(Vec::new());
        }

        let scheduler = &mut self.keyed.scheduler;
        let mut records: Vec<QueuedRecord> = ids
            .iter()
            .filter_map(|id| scheduler.take_hidden(*id))
            .collect();
        self.keyed.fill(&mut records).await?;

        let mut messages = Vec::with_capacity(records.len());
        for record in records {
            let id = record.ticket.id;
            let mut attempt = *self.attempts.get(id).expect("the receive has it");
            attempt.is_repeated = true;
            attempt.hide_for(self.visibility(options), now);
            if let Ok(body) = self.body_of(&record) {
                messages.push(self.describe(&record, body, &attempt));
            }
            self.hold(record, attempt);
        }
        Ok(messages)
    }

    async fn receive(
        &mut self,
        options: ReceiveOptions,
        now: Instant,
    ) -> Result<Vec<ReceivedMessage>, StopReason> {
        loop {
            let mut records = self.choose(options.messages, now);
            if records.is_empty() {
                return Ok(Vec::new());
            }

            records.sort_unstable_by_key(|record| record.ticket.id);
            self.keyed.fill(&mut records).await?;
            let messages = self.hand_out(records, options, now).await?;
            if !messages.is_empty() {
                return Ok(messages);
            }
            self.resolve_runs().await?;
        }
    }

    /// Takes the records for one response, as runs of their keys.
    fn choose(&mut self, messages_max: usize, now: Instant) -> Vec<QueuedRecord> {
        let max_receives = self.settings.max_receives;
        let attempts_max = self.attempts_max();
        let mut records: Vec<QueuedRecord> = Vec::new();
        let mut bytes: usize = 0;
        let mut firsts: usize = 0;
        let mut is_repeat_waiting = false;

        while records.len() < messages_max && bytes < RESPONSE_BYTES {
            let run_max = (self.settings.messages_per_key).min(messages_max - records.len());
            let mut room = attempts_max.saturating_sub(self.attempts.len() + firsts);
            if firsts == 0 && self.attempts.len() == self.attempts.unread().len() {
                // Attempts that wait for their record may wait for this one, if an edit has changed the keys.
                room = room.max(1);
            }

            let ready = self
                .keyed
                .scheduler
                .queues()
                .ready_from(RecordId::default());
            let first_key = ready.filter(|_| room > 0).map(|(_, key)| key);
            let repeat = self.attempts.next_repeat(max_receives);
            let goes_alone = repeat.is_some_and(|attempt| attempt.goes_alone(max_receives));
            is_repeat_waiting = goes_alone && !records.is_empty();

            let before = records.len();
            if repeat.is_some()
                && !is_repeat_waiting
                && (self.prefers_repeat || first_key.is_none())
            {
                self.prefers_repeat = false;
                let ids = (self.attempts).take_repeat(if goes_alone { 1 } else { run_max }, now);
                let scheduler = &mut self.keyed.scheduler;
                records.extend(ids.into_iter().filter_map(|id| scheduler.take_hidden(id)));
                if goes_alone {
                    break;
                }
            } else if let Some(key) = first_key {
                self.prefers_repeat = true;
                self.take_run(key, run_max.min(room), RESPONSE_BYTES - bytes, &mut records);
                firsts += records.len() - before;
            } else {
                break;
            }
            let added = records[before..].iter().map(|record| record.ticket.bytes);
            bytes += added.sum::<usize>();
        }
        self.prefers_repeat |= is_repeat_waiting;
        records
    }

    /// Adds the first records of a ready key, unless an earlier run has handed them out.
    fn take_run(
        &mut self,
        key: u64,
        records_max: usize,
        bytes_max: usize,
        records: &mut Vec<QueuedRecord>,
    ) {
        // Each barrier may have a group of its own, which a worker would not keep in order.
        let end = records.len() + if key == BARRIERS { 1 } else { records_max };
        let before = records.len();
        let mut bytes: usize = 0;

        let queues = self.keyed.scheduler.queues_mut();
        queues.take_while(key, records, |taken, record| {
            let fits = taken.len() < end && bytes < bytes_max;
            bytes += record.ticket.bytes;
            fits && self.attempts.get(record.ticket.id).is_none()
        });
        if records.len() == before {
            self.resume_run(key);
        }
    }

    /// Begins an attempt at each record that is for a consumer. They must be loaded, and in log order.
    async fn hand_out(
        &mut self,
        records: Vec<QueuedRecord>,
        options: ReceiveOptions,
        now: Instant,
    ) -> Result<Vec<ReceivedMessage>, StopReason> {
        let mut messages = Vec::with_capacity(records.len());
        let mut bytes: usize = 0;
        let mut served: HashSet<u64> = HashSet::new();
        let mut stopped: HashSet<u64> = HashSet::new();
        let mut left = Vec::new();

        for record in records {
            let key = record.ticket.key;
            let is_first = served.insert(key);
            // I4: a record becomes a dead letter only as the first of its key, and the next one waits for that.
            let may_divert = self.keyed.delivery.dead_letters.may_hold_back();
            if stopped.contains(&key) || bytes >= RESPONSE_BYTES || (may_divert && !is_first) {
                stopped.insert(key);
                left.push(record);
                continue;
            }
            if may_divert && let Some(output) = divert(&self.keyed.delivery, &record).await? {
                stopped.insert(key);
                self.settle_dead_letters(output);
                continue;
            }

            match self.body_of(&record) {
                Ok(body) => {
                    bytes += body.len();
                    messages.push(self.begin_attempt(record, body, options, now));
                    continue;
                }
                Err(error) if is_first => self.give_up(vec![record], &error.to_string()),
                Err(_) => left.push(record),
            }
            stopped.insert(key);
        }

        self.leave(left);
        Ok(messages)
    }

    fn begin_attempt(
        &mut self,
        record: QueuedRecord,
        body: Text,
        options: ReceiveOptions,
        now: Instant,
    ) -> ReceivedMessage {
        let id = record.ticket.id;
        let mut attempt = self.attempts.get(id).copied().unwrap_or_else(|| {
            let digest = self.keyed.window.digest(id.seq).unwrap_or(0);
            Attempt::first(record.ticket.key, digest as u32, now)
        });
        attempt.state.receives = attempt.state.receives.saturating_add(1);
        attempt.state.request = options.attempt.map_or(0, NonZeroU64::get);
        attempt.is_repeated = false;
        attempt.hide_for(self.visibility(options), now);

        let message = self.describe(&record, body, &attempt);
        (self.attempts).add_to_receive(attempt.state.request, id, now);
        self.hold(record, attempt);
        message
    }

    /// Returns records that were chosen and not handed out, in log order.
    fn leave(&mut self, records: Vec<QueuedRecord>) {
        let mut firsts = Vec::new();
        for mut record in records {
            if let Some(mut attempt) = self.attempts.get(record.ticket.id).copied() {
                attempt.deadline = None;
                self.hold(record, attempt);
            } else {
                (self.keyed.parking).unload(std::slice::from_mut(&mut record));
                firsts.push(record);
            }
        }
        self.keyed.scheduler.queues_mut().put_back(firsts);
    }

    /// Keeps a record until its attempt ends.
    pub(super) fn hold(&mut self, mut record: QueuedRecord, attempt: Attempt) {
        (self.attempts).detach_unread_before(record.ticket.key, record.ticket.id);
        self.attempts.put(record.ticket.id, attempt);
        (self.keyed.parking).unload(std::slice::from_mut(&mut record));
        self.keyed.scheduler.hide(record, attempt.since);
    }

    fn visibility(&self, options: ReceiveOptions) -> Duration {
        // Without a minimum, polls that are answered together could get the same message.
        options
            .visibility
            .unwrap_or(self.settings.visibility_timeout)
            .clamp(Duration::from_millis(1), VISIBILITY_MAX)
    }

    fn body_of(&self, record: &QueuedRecord) -> Result<Text, BodyError> {
        let message = record.message().expect("it was just loaded");
        if ResendMark::of(message).is_none() {
            return body_of(message, self.settings.format);
        }

        let mut message = message.clone();
        ResendMark::take(&mut message);
        body_of(&message, self.settings.format)
    }

    fn describe(&self, record: &QueuedRecord, body: Text, attempt: &Attempt) -> ReceivedMessage {
        let id = record.ticket.id;
        let message = record.message().expect("it was just loaded");
        let key = self.keyed.delivery.ordering.lanes.value_of(message);
        ReceivedMessage {
            queue_id: self.issuer.message_id(id),
            receipt: self.issuer.issue(id, attempt.state.receives),
            seq: id.seq,
            body,
            key: key.or_else(|| message.key.clone()).map(Vec::from),
            attributes: attributes_of(message),
            ingest_ms: message.ingest_time_ms,
            first_received_ms: attempt.state.first_received_ms,
            receives: attempt.state.receives,
        }
    }
}

fn body_of(message: &Message, format: OutputFormat) -> Result<Text, BodyError> {
    let mut bytes = format.body(message);
    // A deleted row has no payload, and a body must not be empty.
    if bytes.is_empty() || message.payload.is_absent() {
        bytes = OutputFormat::Json.body(message);
    }

    if bytes.len() > BODY_BYTES_MAX {
        return Err(BodyError::TooLarge(bytes.len()));
    }
    Text::try_from(bytes).map_err(|_| BodyError::Binary)
}

fn attributes_of(message: &Message) -> Vec<(Text, Text)> {
    [
        ("id", message.id.clone()),
        ("operation", Text::from_static(message.operation.name())),
        ("schema", message.schema.clone()),
        ("table", message.table.clone()),
    ]
    .into_iter()
    .filter(|(_, value)| !value.is_empty())
    .map(|(name, value)| (Text::from_static(name), value))
    .collect()
}
