//! Replays dead letters into their workflow as new messages.

use bytes::Bytes;
use hermod_formats::internal::notation;
use hermod_sdk::Message;
use hermod_wal::Batch;

use super::{
    DeadLetter, DeadLetterError, DeadLetterOrigin, DeadLetterQueue, DeadLetterState,
    NewerRowPolicy, QUARANTINED, UNDECODED, pending_replays, replay_buffer::ReplayBuffer,
};
use crate::storage::{
    envelope::{self, ReplayInfo, ReplayOf, ReplayTarget, RowSchemaEncoding},
    log::LogError,
};

impl DeadLetter {
    /// Replaces the payload for a replay, if one is given. The rest of the message is unchanged.
    fn with_payload(mut self, payload: Option<Bytes>) -> Self {
        if let Some(payload) = payload {
            if matches!(self.origin, DeadLetterOrigin::Node(_)) {
                self.sinks.push(ReplayTarget::EDITED.into());
            }
            self.message.payload = payload.into();
        }
        self
    }

    /// Returns the message to replay and its replay metadata.
    pub(crate) fn to_replay(&self) -> (Message, ReplayInfo) {
        let mut message = self.message.clone();
        // A replayed dead letter has no position: it must neither advance the stored position nor
        // be skipped because of it.
        message.position = None;
        notation::check_replay(&mut message);

        let target = match &self.origin {
            DeadLetterOrigin::Sink(_) => ReplayTarget::Sinks(self.sinks.clone()),
            DeadLetterOrigin::Node(_) if [UNDECODED, QUARANTINED].contains(&&*self.kind) => {
                ReplayTarget::Decoder(self.sinks.clone())
            }
            // A `Log` dead letter has no message and was rejected earlier.
            DeadLetterOrigin::Node(_) | DeadLetterOrigin::Log(_) => {
                ReplayTarget::Graph(self.sinks.clone())
            }
        };
        let replay_of = ReplayOf {
            seq: self.seq,
            attempts: self.total_attempts(),
            first_ms: Some(self.first_ms()),
        };
        let replay_of = Some(replay_of);
        (
            message,
            ReplayInfo {
                target,
                origin: replay_of,
            },
        )
    }

    /// Returns the time of the first failure across all replays, in milliseconds since the Unix
    /// epoch.
    pub fn first_ms(&self) -> i64 {
        let previous = self.replay_of.and_then(|previous| previous.first_ms);
        previous.unwrap_or(self.time_ms)
    }

    /// Returns the total number of attempts across all replays.
    pub fn total_attempts(&self) -> u32 {
        let previous = self.replay_of.map_or(0, |previous| previous.attempts);
        previous.saturating_add(self.attempts)
    }
}

impl DeadLetterQueue {
    /// Returns the dead letters in `seqs` for replay. Fails like [`Self::get_open`], or if any of
    /// them has no message.
    pub(crate) fn replayable(&self, seqs: &[u64]) -> Result<Vec<DeadLetter>, DeadLetterError> {
        let dead_letters = self.get_open(seqs)?;
        match dead_letters
            .iter()
            .find(|dead_letter| dead_letter.is_lost())
        {
            Some(dead_letter) => Err(DeadLetterError::Lost {
                seq: dead_letter.seq,
            }),
            None => Ok(dead_letters),
        }
    }

    /// Replays dead letters while their workflow is not running on this node, and returns their
    /// count. Messages and marks are written atomically.
    ///
    /// # Errors
    /// Returns [`DeadLetterError::NeedsRunning`] if the workflow uses an in-memory buffer.
    pub async fn replay_offline(&self, seqs: &[u64]) -> Result<u64, DeadLetterError> {
        let overrides: Vec<_> = seqs.iter().map(|seq| (*seq, None)).collect();
        self.replay_offline_with_payloads(&overrides).await
    }

    /// Like [`Self::replay_offline`], but replaces each payload for which a new one is given.
    ///
    /// # Errors
    /// See [`Self::replay_offline`].
    pub async fn replay_offline_with_payloads(
        &self,
        overrides: &[(u64, Option<Bytes>)],
    ) -> Result<u64, DeadLetterError> {
        self.replay_offline_with_policy(overrides, NewerRowPolicy::Keep)
            .await
    }

    /// Like [`Self::replay_offline_with_payloads`], but says what happens to newer rows.
    ///
    /// # Errors
    /// See [`Self::replay_offline`].
    pub async fn replay_offline_with_policy(
        &self,
        overrides: &[(u64, Option<Bytes>)],
        policy: NewerRowPolicy,
    ) -> Result<u64, DeadLetterError> {
        let _guard = self.lock_updates().await;
        self.replay_dead_letters(self.replayable_with_payloads(overrides, policy)?)
            .await
    }

    /// Like [`Self::replayable`], but applies the given replacement payloads.
    pub(crate) fn replayable_with_payloads(
        &self,
        overrides: &[(u64, Option<Bytes>)],
        policy: NewerRowPolicy,
    ) -> Result<Vec<DeadLetter>, DeadLetterError> {
        let seqs: Vec<_> = overrides.iter().map(|(seq, _)| *seq).collect();
        let dead_letters = self.replayable(&seqs)?.into_iter().zip(overrides);
        Ok(dead_letters
            .map(|(mut dead_letter, (_, payload))| {
                self.mark_if_overtaken(&mut dead_letter, policy);
                dead_letter.with_payload(payload.clone())
            })
            .collect())
    }

    /// Like [`Self::replay_offline`], but replays one dead letter with a new payload.
    ///
    /// # Errors
    /// See [`Self::replay_offline`].
    pub async fn replay_offline_as(
        &self,
        seq: u64,
        payload: Bytes,
    ) -> Result<u64, DeadLetterError> {
        self.replay_offline_with_payloads(&[(seq, Some(payload))])
            .await
    }

    async fn replay_dead_letters(
        &self,
        dead_letters: Vec<DeadLetter>,
    ) -> Result<u64, DeadLetterError> {
        let buffer = if self.is_owned_elsewhere {
            ReplayBuffer::orphaned(self.log.log(), &self.workflow)?
        } else {
            self.active_buffer()?
        };
        buffer.check_sinks(self.log.log(), &dead_letters)?;
        self.replay_into(&buffer, &dead_letters).await?;
        Ok(dead_letters.len() as u64)
    }

    /// Appends the messages to a buffer and marks them as replayed, in one atomic batch.
    pub(crate) async fn replay_into(
        &self,
        buffer: &ReplayBuffer,
        dead_letters: &[DeadLetter],
    ) -> Result<(), LogError> {
        let replays: Vec<_> = dead_letters.iter().map(DeadLetter::to_replay).collect();
        let log = self.log.log();
        let next = log.bounds(buffer.stream).map_or(0, |bounds| bounds.next.0);
        let start = pending_replays::range(log, &buffer.scope).map_or(next, |range| range.start);
        let build_batch = || {
            let mut batch = Batch::new();
            for (message, replay) in &replays {
                let stream = buffer.stream;
                batch.append_with(stream, |out| {
                    envelope::encode(message, Some(replay), RowSchemaEncoding::Inline, out);
                });
            }
            buffer.record(log, dead_letters, &mut batch);
            pending_replays::record(&mut batch, &buffer.scope, start..u64::MAX);
            self.put_marks(dead_letters, DeadLetterState::Replayed, &mut batch);
            batch
        };
        let enqueued = self.log.enqueue_with(|log| {
            // I4: record their sequence numbers before any sink can read them.
            self.key_queues.append_replays(dead_letters, || {
                let ticket = log.append(build_batch())?;
                let first = ticket.first(buffer.stream).map_or(0, |first| first.0);
                Ok((first, ticket))
            })
        });
        let (first, ticket) = enqueued.await?;
        let result = ticket.await.map_err(LogError::from);
        result.inspect_err(|_| self.key_queues.on_replay_failed(dead_letters))?;
        let mut batch = Batch::new();
        let end = first + dead_letters.len() as u64;
        buffer.record_end(end, &mut batch);
        pending_replays::record(&mut batch, &buffer.scope, start..end);
        // No need to wait: until this write lands, the buffer is assumed to contain replays.
        drop(log.append(batch));
        Ok(())
    }

    /// Returns the buffer of a workflow that this node owns.
    pub(crate) fn active_buffer(&self) -> Result<ReplayBuffer, DeadLetterError> {
        let buffer = ReplayBuffer::active(self.log.log(), &self.workflow);
        buffer.ok_or_else(|| DeadLetterError::NeedsRunning {
            workflow: self.workflow.to_string(),
        })
    }
}
