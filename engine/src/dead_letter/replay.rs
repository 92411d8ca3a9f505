//! Dead letters that are put back into their workflow as new messages.

use bytes::Bytes;
use hermod_sdk::Message;
use hermod_wal::Batch;

use super::{
    DeadLetter, DeadLetterError, DeadLetters, Fate, Origin, QUARANTINED, UNDECODED, place::Place,
};
use crate::{
    envelope::{self, Form, Replay, ReplayOf, Target},
    log::LogError,
};

impl DeadLetter {
    /// Returns the letter with another payload. All else of its message stays.
    pub(crate) fn saying(mut self, payload: Option<Bytes>) -> Self {
        if let Some(payload) = payload {
            self.message.payload = payload.into();
        }
        self
    }

    /// Returns the message to put back, and what a replay adds to it.
    pub(crate) fn again(&self) -> (Message, Replay) {
        let mut message = self.message.clone();
        // A replayed dead letter carries no position: it must not move or be skipped by a stored one.
        message.position = None;
        let target = match &self.origin {
            Origin::Sink(_) => Target::Sinks(self.sinks.clone()),
            Origin::Node(_) if [UNDECODED, QUARANTINED].contains(&&*self.kind) => {
                Target::Decoder(self.sinks.clone())
            }
            // One of `Log` has no message and is refused before.
            Origin::Node(_) | Origin::Log(_) => Target::Graph(self.sinks.clone()),
        };
        let of = ReplayOf {
            seq: self.seq,
            attempts: self.attempts_in_all(),
            first_ms: Some(self.first_ms()),
        };
        let of = Some(of);
        (message, Replay { target, of })
    }

    /// Returns when the message failed for the first time, in all its lives, in milliseconds since 1970.
    pub fn first_ms(&self) -> i64 {
        let before = self.replay_of.and_then(|before| before.first_ms);
        before.unwrap_or(self.time_ms)
    }

    /// Returns how often the message was tried, in all its lives.
    pub fn attempts_in_all(&self) -> u32 {
        let before = self.replay_of.map_or(0, |before| before.attempts);
        before.saturating_add(self.attempts)
    }
}

impl DeadLetters {
    /// Returns the open ones among `seqs` with their messages, refusing the whole request as [`Self::open_ones`]
    /// does, or if one has no message.
    pub(crate) fn replayable(&self, seqs: &[u64]) -> Result<Vec<DeadLetter>, DeadLetterError> {
        let letters = self.open_ones(seqs)?;
        match letters.iter().find(|letter| letter.is_lost()) {
            Some(letter) => Err(DeadLetterError::Lost { seq: letter.seq }),
            None => Ok(letters),
        }
    }

    /// Puts dead letters back while their workflow does not run here: message and mark are one atomic write. Returns
    /// how many.
    ///
    /// # Errors
    /// [`DeadLetterError::NeedsRunning`] for a workflow that keeps its messages in memory.
    pub async fn replay_offline(&self, seqs: &[u64]) -> Result<u64, DeadLetterError> {
        let said: Vec<_> = seqs.iter().map(|seq| (*seq, None)).collect();
        self.replay_offline_saying(&said).await
    }

    /// Puts dead letters back as [`Self::replay_offline`] does, each with another payload where one is given.
    ///
    /// # Errors
    /// As [`Self::replay_offline`].
    pub async fn replay_offline_saying(
        &self,
        said: &[(u64, Option<Bytes>)],
    ) -> Result<u64, DeadLetterError> {
        let _changing = self.changing().await;
        self.put_back(self.saying(said)?).await
    }

    /// Returns dead letters as they are to be put back, as [`Self::replayable`] does.
    pub(crate) fn saying(
        &self,
        said: &[(u64, Option<Bytes>)],
    ) -> Result<Vec<DeadLetter>, DeadLetterError> {
        let seqs: Vec<_> = said.iter().map(|(seq, _)| *seq).collect();
        let letters = self.replayable(&seqs)?.into_iter().zip(said);
        Ok(letters
            .map(|(letter, (_, payload))| letter.saying(payload.clone()))
            .collect())
    }

    /// Puts one back as [`Self::replay_offline`] does, with another payload.
    ///
    /// # Errors
    /// As [`Self::replay_offline`].
    pub async fn replay_offline_as(
        &self,
        seq: u64,
        payload: Bytes,
    ) -> Result<u64, DeadLetterError> {
        self.replay_offline_saying(&[(seq, Some(payload))]).await
    }

    async fn put_back(&self, letters: Vec<DeadLetter>) -> Result<u64, DeadLetterError> {
        let place = if self.elsewhere {
            Place::aside(self.log.log(), &self.workflow)?
        } else {
            self.in_use()?
        };
        place.has_sinks(self.log.log(), &letters)?;
        self.replay_into(&place, &letters).await?;
        Ok(letters.len() as u64)
    }

    /// Appends the messages to a buffer and marks them, in one atomic batch.
    pub(crate) async fn replay_into(
        &self,
        place: &Place,
        letters: &[DeadLetter],
    ) -> Result<(), LogError> {
        let replays: Vec<_> = letters.iter().map(DeadLetter::again).collect();
        let log = self.log.log();
        let make = || {
            let mut batch = Batch::new();
            for (message, replay) in &replays {
                let stream = place.stream;
                batch.append_with(stream, |out| {
                    envelope::encode(message, Some(replay), Form::Whole, out);
                });
            }
            place.record(log, letters, &mut batch);
            self.put_marks(letters, Fate::Replayed, &mut batch);
            batch
        };
        let enqueued = self.log.enqueue_by(|log| {
            // I4: no sink comes to them before it is known where they stand.
            self.lines.put_back(letters, || {
                let ticket = log.append(make())?;
                let first = ticket.first(place.stream).map_or(0, |first| first.0);
                Ok((first, ticket))
            })
        });
        let (first, ticket) = enqueued.await?;
        let synced = ticket.await.map_err(LogError::from);
        synced.inspect_err(|_| self.lines.stayed(letters))?;
        let mut batch = Batch::new();
        place.record_end(log, first + letters.len() as u64, &mut batch);
        if !batch.is_empty() {
            // Nobody has to wait for it: until it is there, the buffer counts as one with replays.
            drop(log.append(batch));
        }
        Ok(())
    }

    /// Returns the buffer of a workflow that is this node's.
    pub(crate) fn in_use(&self) -> Result<Place, DeadLetterError> {
        let place = Place::in_use(self.log.log(), &self.workflow);
        place.ok_or_else(|| DeadLetterError::NeedsRunning {
            workflow: self.workflow.to_string(),
        })
    }
}
