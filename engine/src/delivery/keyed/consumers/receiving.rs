//! Hands records to the polls that wait for them.

use std::{mem, time::Duration};

use hermod_sdk::{Message, OutputFormat, Text};
use tokio::time::Instant;

use super::{ConsumerAttempt, ConsumerQueue};
use crate::{
    delivery::{
        keyed::{attempt::divert, request::KeyedRequest},
        queue_calls::{
            QueueError, QueueReply, QueueResponse, ReceiveOptions, ReceivedMessage, VISIBILITY_MAX,
        },
    },
    primitives::{clock, stop::StopReason},
    storage::{receipts::ReceiveState, resend_mark::ResendMark},
};

/// The most polls that wait at one queue (I9).
const POLLS_MAX: usize = 1_000;

/// A response takes no further message once its bodies have this size.
const RESPONSE_BYTES: usize = 1 << 20;

const BODY_BYTES_MAX: usize = 4 << 20;

pub(super) struct WaitingPoll {
    options: ReceiveOptions,
    reply: QueueReply,
    pub(super) deadline: Instant,
}

#[derive(Debug, thiserror::Error)]
enum BodyError {
    #[error("the body has {0} bytes, but a queue allows {BODY_BYTES_MAX}")]
    TooLarge(usize),
    #[error("the payload is not UTF-8 text; use `format: json`, which encodes it in base64")]
    Binary,
}

impl ConsumerQueue {
    pub(super) fn add_poll(&mut self, options: ReceiveOptions, reply: QueueReply) {
        if self.polls.len() >= POLLS_MAX {
            self.polls.retain(|poll| !poll.reply.is_closed());
        }

        if self.polls.len() < POLLS_MAX {
            self.polls.push_back(WaitingPoll {
                options,
                reply,
                deadline: Instant::now() + options.wait,
            });
        } else {
            drop(reply.send(Err(QueueError::TooManyPolls)));
        }
    }

    /// Answers the polls for which there are messages, and those that have waited long enough.
    pub(super) async fn answer_polls(&mut self, now: Instant) -> Result<(), StopReason> {
        let mut may_have_more = !self.keyed.delivery.flow.is_paused();

        for poll in mem::take(&mut self.polls)
            .into_iter()
            .filter(|poll| !poll.reply.is_closed())
        {
            let messages = if may_have_more {
                self.receive(poll.options, now).await?
            } else {
                Vec::new()
            };
            may_have_more = !messages.is_empty();

            if !messages.is_empty() {
                self.unsynced
                    .push((poll.reply, QueueResponse::Receive(messages)));
            } else if poll.deadline <= now {
                drop(poll.reply.send(Ok(QueueResponse::Receive(messages))));
            } else {
                self.polls.push_back(poll);
            }
        }
        Ok(())
    }

    async fn receive(
        &mut self,
        options: ReceiveOptions,
        now: Instant,
    ) -> Result<Vec<ReceivedMessage>, StopReason> {
        // Without a minimum, one response could have the same message twice.
        let visibility = options
            .visibility
            .unwrap_or(self.settings.visibility_timeout)
            .clamp(Duration::from_millis(1), VISIBILITY_MAX);
        let mut messages = Vec::new();
        let mut bytes = 0;

        while messages.len() < options.messages
            && bytes < RESPONSE_BYTES
            && let Some(request) = self.next_request(now)
        {
            if let Some(message) = self.hand_out(request, visibility).await? {
                bytes += message.body.len();
                messages.push(message);
            }
        }
        Ok(messages)
    }

    fn next_request(&mut self, now: Instant) -> Option<KeyedRequest> {
        let scheduler = &mut self.keyed.scheduler;
        let repeat = scheduler.hidden().next().filter(|(until, _)| *until <= now);

        // Attempts that wait for their record may wait for this one, if an edit has changed the keys.
        let has_room =
            self.attempts.len() < self.attempts_max || scheduler.hidden().next().is_none();
        let has_first = has_room && scheduler.queues().ready().next().is_some();

        if let Some((until, id)) = repeat
            && (self.prefers_repeat || !has_first)
        {
            self.prefers_repeat = false;
            return scheduler.take_hidden(id, until);
        }

        self.prefers_repeat = true;
        has_first.then(|| scheduler.take_oldest(now))?
    }

    /// Begins an attempt. Returns `None` if the record is not for a consumer after all.
    async fn hand_out(
        &mut self,
        mut request: KeyedRequest,
        visibility: Duration,
    ) -> Result<Option<ReceivedMessage>, StopReason> {
        let id = request.first().id;
        let previous = self.attempts.get(&id).copied();
        if previous.is_some_and(|attempt| !attempt.is_loaded) {
            self.resume(request).await?;
            return Ok(None);
        }

        self.keyed.fill(&mut request.records).await?;
        if let Some(output) = divert(&self.keyed.delivery, &request.records[0]).await? {
            self.settle(output).await?;
            return Ok(None);
        }

        let mut message = request.records[0]
            .message()
            .expect("it was just loaded")
            .clone();
        ResendMark::take(&mut message);
        let body = match body_of(&message, self.settings.format) {
            Ok(body) => body,
            Err(error) => {
                self.give_up(request.records, &error.to_string());
                return Ok(None);
            }
        };

        let mut attempt = previous.unwrap_or_else(|| {
            ConsumerAttempt::new(
                ReceiveState {
                    receives: 0,
                    first_received_ms: clock::now_ms(),
                    visible_ms: 0,
                    is_deleted: false,
                    digest: self.keyed.window.digest(id.seq).unwrap_or(0) as u32,
                },
                true,
            )
        });
        attempt.state.receives = attempt.state.receives.saturating_add(1);
        attempt.hide_for(visibility);
        self.attempts.insert(id, attempt);
        self.keyed.parking.unload(&mut request.records);
        self.keyed.scheduler.hide(request, attempt.visible_at);

        Ok(Some(ReceivedMessage {
            queue_id: self.issuer.message_id(id),
            receipt: self.issuer.issue(id, attempt.state.receives),
            seq: id.seq,
            body,
            key: self
                .keyed
                .delivery
                .ordering
                .lanes
                .value_of(&message)
                .or_else(|| message.key.clone())
                .map(Vec::from),
            attributes: attributes_of(&message),
            ingest_ms: message.ingest_time_ms,
            first_received_ms: attempt.state.first_received_ms,
            receives: attempt.state.receives,
        }))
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
