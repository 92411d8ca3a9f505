//! Moves the open dead letters of one queue to another, in the order in which they first failed.

use bytes::Bytes;
use sha2::{Digest as _, Sha256};

use super::{
    DeadLetter, DeadLetterEntry, DeadLetterError, DeadLetterQueue, DeadLetterState, NewerRowPolicy,
    WRITE_CHUNK_BYTES, corrupt_error, record,
};
use crate::storage::keys;

/// Maximum number of dead letters per read and per chunk.
const CHUNK_LEN: usize = 1024;

const ID_BYTES: usize = 16;

/// Number of chunk IDs that a queue remembers. Each sender has at most one chunk in doubt.
const IDS_MAX: usize = 16;

/// Open dead letters on their way to another queue.
#[derive(Clone, Debug)]
pub struct DeadLetterChunk {
    /// Lets the receiving queue recognize a chunk that is sent again.
    pub id: [u8; ID_BYTES],
    /// The encoded dead letters.
    pub records: Vec<Bytes>,
}

impl DeadLetterQueue {
    /// Appends the open dead letters of `other`, and closes them there. After a crash in between,
    /// some are in both queues until this is repeated; none is ever in neither (I3).
    pub(crate) async fn absorb(&self, other: &Self) -> Result<(), DeadLetterError> {
        other.hand_over(0, |chunk| self.adopt(chunk)).await
    }

    /// Appends dead letters that another queue [hands over](Self::hand_over), unless it already has.
    pub(crate) async fn adopt(&self, chunk: DeadLetterChunk) -> Result<(), DeadLetterError> {
        let _guard = self.lock_updates().await;
        let name = keys::adopted(&self.workflow);
        let stored = self.log.log().register(&name).unwrap_or_default();
        if chunk.records.is_empty() || stored.chunks(ID_BYTES).any(|id| id == chunk.id) {
            return Ok(());
        }
        let entries: Result<Vec<_>, _> = chunk.records.iter().map(record::decode).collect();
        let entries = entries.map_err(|error| corrupt_error(self.bounds().1, &error))?;
        let mut ids = [&chunk.id[..], &stored].concat();
        ids.truncate(IDS_MAX * ID_BYTES);
        let written = self.write_with(&entries, |batch| batch.set(&name, &ids));
        Ok(written.await?)
    }

    /// Passes the open dead letters to `store`, a chunk at a time, and closes each chunk once it has
    /// been stored. `sender` distinguishes this queue from others with the same dead letters.
    pub(crate) async fn hand_over<E, F>(
        &self,
        sender: u64,
        store: impl Fn(DeadLetterChunk) -> F,
    ) -> Result<(), E>
    where
        E: From<DeadLetterError>,
        F: Future<Output = Result<(), E>>,
    {
        let _guard = self.lock_updates().await;
        let mut seqs = self.open_in_failure_order()?.into_iter();
        loop {
            let dead_letters = self.next_chunk(&mut seqs)?;
            if dead_letters.is_empty() {
                return Ok(());
            }
            store(encode_chunk(sender, &dead_letters)).await?;
            let marked = self.mark(&dead_letters, DeadLetterState::Discarded).await;
            marked.map_err(DeadLetterError::from)?;
        }
    }

    /// Renumbers the open dead letters that precede older ones, which happens if those were adopted.
    /// Replaying all of them then ends with the newest value of each key (I4).
    pub(crate) async fn restore_failure_order(&self) -> Result<(), DeadLetterError> {
        let _guard = self.lock_updates().await;
        if !self.key_queues.is_idle() {
            // The key queues enforce this order, whatever the order of the replays.
            return Ok(());
        }
        let seqs = self.open_in_failure_order()?;
        let Some(last_in_order) = seqs.windows(2).position(|pair| pair[0] > pair[1]) else {
            return Ok(());
        };
        let mut seqs = seqs.into_iter().skip(last_in_order + 1);
        loop {
            let dead_letters = self.next_chunk(&mut seqs)?;
            if dead_letters.is_empty() {
                return Ok(());
            }
            let entries: Vec<_> = dead_letters.iter().map(portable_entry).collect();
            let moved = self.write_with(&entries, |batch| {
                self.put_marks(&dead_letters, DeadLetterState::Discarded, batch);
            });
            moved.await?;
        }
    }

    fn open_in_failure_order(&self) -> Result<Vec<u64>, DeadLetterError> {
        let (mut from, end) = self.bounds();
        let mut ranked = Vec::new();
        while from < end {
            let failures = self.list_failures(from, CHUNK_LEN)?;
            from = failures.last().map_or(end, |last| last.seq + 1);
            let open = failures
                .iter()
                .filter(|failure| failure.state == DeadLetterState::Open);
            ranked.extend(open.map(|failure| (failure.queue_rank(), failure.seq)));
        }
        ranked.sort_unstable();
        Ok(ranked.into_iter().map(|(_, seq)| seq).collect())
    }

    /// Reads as many of the next dead letters as fit in one write.
    fn next_chunk(
        &self,
        seqs: &mut impl Iterator<Item = u64>,
    ) -> Result<Vec<DeadLetter>, DeadLetterError> {
        let (mut dead_letters, mut bytes) = (Vec::new(), 0);
        while dead_letters.len() < CHUNK_LEN
            && bytes < WRITE_CHUNK_BYTES
            && let Some(seq) = seqs.next()
        {
            let mut dead_letter = self.get(seq)?;
            self.mark_if_overtaken(&mut dead_letter, NewerRowPolicy::Keep);
            bytes += dead_letter.message.size() + dead_letter.reason.len();
            dead_letters.push(dead_letter);
        }
        Ok(dead_letters)
    }
}

/// Returns a dead letter as a first failure, without the sequence numbers of its queue.
fn portable_entry(dead_letter: &DeadLetter) -> DeadLetterEntry {
    DeadLetterEntry {
        message: dead_letter.message.clone(),
        origin: dead_letter.origin.clone(),
        sinks: dead_letter.sinks.clone(),
        kind: dead_letter.kind.clone(),
        reason: dead_letter.reason.clone(),
        attempts: dead_letter.total_attempts(),
        time_ms: dead_letter.first_ms(),
        replay_of: None,
        buffer_seq: None,
    }
}

fn encode_chunk(sender: u64, dead_letters: &[DeadLetter]) -> DeadLetterChunk {
    let mut hasher = Sha256::new_with_prefix(sender.to_le_bytes());
    let mut records = Vec::with_capacity(dead_letters.len());
    for dead_letter in dead_letters {
        let mut record = Vec::new();
        record::encode(&portable_entry(dead_letter), &mut record);
        hasher.update(dead_letter.seq.to_le_bytes());
        hasher.update(&record);
        records.push(record.into());
    }
    let digest: [u8; 32] = hasher.finalize().into();
    let id = digest.first_chunk().copied().unwrap_or_default();
    DeadLetterChunk { id, records }
}
