//! Checks the rows that the sinks wrote against the acknowledged messages.

use std::collections::{HashMap, HashSet};

use anyhow::Context as _;

use super::{
    database::SinkDatabase,
    pushes::{self, PushRecord},
};

/// A row written by a sink.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct SinkRow {
    /// Order of the rows within a transaction.
    pub(super) seq: u64,
    pub(super) xact: u64,
    pub(super) key: String,
    pub(super) n: u64,
}

/// An update of a sink's committed offset.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct OffsetUpdate {
    pub(super) xact: u64,
    pub(super) stream: String,
    pub(super) epoch: u64,
}

/// One workflow's rows and its offset updates, both in commit order.
#[derive(Default)]
pub(super) struct SinkEffects {
    pub(super) rows: Vec<SinkRow>,
    pub(super) offset_updates: Vec<OffsetUpdate>,
}

/// Result of checking one workflow's output.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct DeliveryVerdict {
    /// Number of distinct messages in the table.
    pub(super) delivered: u64,
    /// Acknowledged messages that are in neither the table nor the dead-letter queue.
    pub(super) lost: Vec<String>,
    /// Number of duplicate rows.
    pub(super) duplicated: u64,
    /// Messages with more rows than requests, whose duplicates the sender cannot have caused.
    pub(super) unexplained_duplicates: Vec<String>,
    /// Rows written under a superseded epoch of their stream, or under no epoch.
    pub(super) stale: u64,
    /// Messages that appear after a later message with the same key in the same stream.
    pub(super) inversions: Vec<String>,
    /// Rows that match no sent message.
    pub(super) unexpected: Vec<String>,
}

impl SinkEffects {
    /// Reads a workflow's rows and offset updates from the database.
    pub(super) fn read(database: &dyn SinkDatabase, workflow: &str) -> anyhow::Result<Self> {
        let rows = database.sql(&format!("SELECT * FROM {workflow}_in_commit_order"))?;
        let parse_row = |line: &str| {
            let mut columns = line.split('\t');
            Some(SinkRow {
                seq: columns.next()?.parse().ok()?,
                xact: columns.next()?.parse().ok()?,
                key: columns.next()?.to_owned(),
                n: columns.next()?.parse().ok()?,
            })
        };
        let offset_updates = database.sql(&format!(
            "SELECT xact, epoch, stream FROM token_history WHERE workflow = '{workflow}' AND stream <> '' ORDER BY serial"
        ))?;
        let parse_update = |line: &str| {
            let mut columns = line.split('\t');
            Some(OffsetUpdate {
                xact: columns.next()?.parse().ok()?,
                epoch: columns.next()?.parse().ok()?,
                stream: columns.next()?.to_owned(),
            })
        };
        Ok(Self {
            rows: rows
                .lines()
                .map(parse_row)
                .collect::<Option<_>>()
                .context("cannot parse the sink's rows")?,
            offset_updates: offset_updates
                .lines()
                .map(parse_update)
                .collect::<Option<_>>()
                .context("cannot parse the offset history")?,
        })
    }

    /// Counts the rows from stale writers and groups the rows by stream in commit order.
    fn by_stream(&self, verdict: &mut DeliveryVerdict) -> HashMap<&str, Vec<&SinkRow>> {
        let mut highest_epochs: HashMap<&str, u64> = HashMap::new();
        let mut stream_by_transaction: HashMap<u64, (usize, &str)> = HashMap::new();
        let mut stale_transactions: HashSet<u64> = HashSet::new();
        for (index, update) in self.offset_updates.iter().enumerate() {
            let current_epoch = highest_epochs.entry(&update.stream).or_default();
            // I5: once an epoch has committed a write, all older epochs are fenced.
            if update.epoch < *current_epoch {
                stale_transactions.insert(update.xact);
            }
            *current_epoch = update.epoch.max(*current_epoch);
            stream_by_transaction.insert(update.xact, (index, &update.stream));
        }
        let mut streams: HashMap<&str, Vec<(usize, &SinkRow)>> = HashMap::new();
        for row in &self.rows {
            match stream_by_transaction.get(&row.xact) {
                None => verdict.stale += 1,
                Some((index, stream)) => {
                    verdict.stale += u64::from(stale_transactions.contains(&row.xact));
                    streams.entry(stream).or_default().push((*index, row));
                }
            }
        }
        let mut ordered = HashMap::new();
        for (stream, mut rows) in streams {
            rows.sort_by_key(|(index, row)| (*index, row.seq));
            ordered.insert(stream, rows.into_iter().map(|(_, row)| row).collect());
        }
        ordered
    }

    /// Verifies the pushed messages, given the IDs of the dead letters.
    pub(super) fn verify_pushed(
        &self,
        pushes: &[PushRecord],
        dead_letters: &HashSet<String>,
    ) -> DeliveryVerdict {
        let mut verdict = DeliveryVerdict::default();
        let mut counts: HashMap<String, u64> = HashMap::new();
        for row in &self.rows {
            *counts.entry(format!("{}-{}", row.key, row.n)).or_default() += 1;
        }
        verdict.delivered = counts.len() as u64;
        verdict.duplicated = self.rows.len() as u64 - verdict.delivered;
        for push in pushes {
            let id = pushes::message_id(push.key, push.n);
            let count = counts.remove(&id).unwrap_or(0);
            if count == 0 && push.acknowledged_at.is_some() && !dead_letters.contains(&id) {
                verdict.lost.push(id);
            } else if count > u64::from(push.attempts) {
                verdict.unexplained_duplicates.push(id);
            }
        }
        verdict.unexpected = counts.into_keys().collect();
        for rows in self.by_stream(&mut verdict).into_values() {
            let mut keys: HashMap<&str, (u64, HashSet<u64>)> = HashMap::new();
            for row in rows {
                let (largest, seen) = keys.entry(&row.key).or_default();
                // Duplicates may appear anywhere. Only the first occurrence counts for ordering.
                if seen.insert(row.n) && row.n < *largest {
                    verdict.inversions.push(format!("{}-{}", row.key, row.n));
                }
                *largest = row.n.max(*largest);
            }
        }
        verdict
    }

    /// Verifies the generated messages. Their numbers must run from 0 without gaps or duplicates,
    /// because the source position is committed in the sink.
    pub(super) fn verify_generated(&self, dead_letters: &HashSet<String>) -> DeliveryVerdict {
        let mut verdict = DeliveryVerdict::default();
        let numbers: HashSet<u64> = self.rows.iter().map(|row| row.n).collect();
        verdict.delivered = numbers.len() as u64;
        verdict.duplicated = self.rows.len() as u64 - verdict.delivered;
        let end = numbers.iter().max().map_or(0, |last| last + 1);
        verdict.lost = (0..end)
            .filter(|n| !numbers.contains(n) && !dead_letters.contains(&format!("gen-0-{n}")))
            .map(|n| format!("gen-0-{n}"))
            .collect();
        let mut seen = HashSet::new();
        for row in &self.rows {
            if !seen.insert(row.n) {
                verdict
                    .unexplained_duplicates
                    .push(format!("gen-0-{}", row.n));
            }
        }
        for rows in self.by_stream(&mut verdict).into_values() {
            let mut largest = 0;
            for row in rows {
                if row.n < largest {
                    verdict.inversions.push(format!("gen-0-{}", row.n));
                }
                largest = row.n.max(largest);
            }
        }
        verdict
    }
}

#[cfg(test)]
mod tests;
