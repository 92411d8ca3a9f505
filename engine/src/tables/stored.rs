//! The table status that outlives a run, stored as zstd-compressed JSON.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use hermod_model::operations::{
    DivergenceCause, TableDivergence, TableSchemaChange, TableVerification,
};
use hermod_sdk::Text;
use serde::{Deserialize, Serialize};

use super::{
    copy::{CopyState, TableCopy},
    losses::{AwaitedOwner, SinkLosses},
    snapshot::{SnapshotStage, TableSnapshot},
};

/// Maximum size of the stored status, compressed and uncompressed (I9).
const COMPRESSED_BYTES_MAX: usize = 512 << 10;
const JSON_BYTES_MAX: u64 = 256 << 20;

/// Replaces the reasons of divergences that do not fit.
const OMITTED_REASON: &str = "the reason is in the log";

/// The stored status of a workflow's tables.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct StoredTables {
    /// The buffer of the run that stored it.
    pub(super) stream: String,
    /// Whether the source lists its tables in its report.
    pub(super) is_listed: bool,
    pub(super) tables: Vec<(String, TableRecord)>,
    /// The workflow's sinks, and for a database the offset that it is known to have committed.
    pub(super) sinks: BTreeMap<String, Option<ConfirmedOffset>>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) losses: BTreeMap<String, SinkLosses>,
    /// The sinks that have yet to write their first row.
    pub(super) unwritten_sinks: BTreeSet<String>,
    /// Whether acknowledged changes may exist only in that run's buffer, unknown to its successor.
    pub(super) may_strand_changes: bool,
    /// Whether that run has ended in order, but left such changes for its node to deliver.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) has_backlog: bool,
    /// The node of that run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) node: Option<u64>,
    /// The nodes that may still have such changes, oldest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) awaited_owners: Vec<AwaitedOwner>,
}

/// An offset that a sink's target has committed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ConfirmedOffset {
    pub(super) stream: String,
    pub(super) seq: u64,
}

/// What is stored about one table.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct TableRecord {
    /// Whether the source has ever listed the table.
    pub(super) is_captured: bool,
    /// Whether it has left the workflow since.
    pub(super) is_retired: bool,
    /// The sources that capture it. Empty until its copies have been recorded.
    pub(super) sources: Vec<Text>,
    /// Its copies, by sink.
    pub(super) copies: BTreeMap<String, TableCopy>,
    pub(super) snapshot: TableSnapshot,
    /// Why the source leaves it out.
    pub(super) not_captured: Option<String>,
    pub(super) schema_change: Option<TableSchemaChange>,
    /// The marks that events have raised, at most one for each cause and sink.
    pub(super) divergences: Vec<TableDivergence>,
    /// The latest for each sink.
    pub(super) verifications: Vec<TableVerification>,
    /// Number of open dead letters, and since when there have been any.
    pub(super) dead_letters: u64,
    pub(super) dead_letters_since_ms: u64,
    /// Ingest time of the latest delivered event that changed existing rows.
    pub(super) rewritten_ms: i64,
    /// Number of values that sinks have replaced, as they are configured to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) values_replaced: Option<u64>,
}

impl TableRecord {
    pub(super) fn is_diverged(&self) -> bool {
        !self.divergences.is_empty() || self.dead_letters > 0 || self.doubts().next().is_some()
    }

    /// Returns a divergence for each copy that is not trusted.
    pub(super) fn doubts(&self) -> impl Iterator<Item = TableDivergence> {
        self.copies
            .iter()
            .filter_map(|(sink, copy)| copy.state.to_divergence(sink))
    }

    /// Returns the doubts as marks that version 0.2.0 reads, so that they hold if such a node takes
    /// the workflow over during an upgrade.
    fn legacy_marks(&self) -> Vec<TableDivergence> {
        self.doubts()
            .map(|mut doubt| {
                doubt.cause = DivergenceCause::Skipped;
                doubt
            })
            .collect()
    }

    fn omit_details(&mut self) {
        self.schema_change = None;
        self.verifications.clear();
        for divergence in &mut self.divergences {
            OMITTED_REASON.clone_into(&mut divergence.reason);
        }
        for copy in self.copies.values_mut() {
            if let CopyState::Unverified(doubt) | CopyState::Rebuilding(doubt) = &mut copy.state {
                OMITTED_REASON.clone_into(&mut doubt.reason);
            }
        }
    }
}

impl StoredTables {
    /// Encodes the status. If it is too large, details are left out, but no divergence is (I12).
    pub(super) fn encode(mut self) -> std::io::Result<Bytes> {
        for (_, record) in &mut self.tables {
            let marks = record.legacy_marks();
            record.divergences.extend(marks);
        }
        let complete = self.compress()?;
        if complete.len() <= COMPRESSED_BYTES_MAX {
            return Ok(complete);
        }

        for (_, record) in &mut self.tables {
            record.omit_details();
        }
        let brief = self.compress()?;
        if brief.len() <= COMPRESSED_BYTES_MAX {
            return Ok(brief);
        }

        self.tables.retain(|(_, record)| record.is_diverged());
        self.compress()
    }

    fn compress(&self) -> std::io::Result<Bytes> {
        Ok(zstd::bulk::compress(&serde_json::to_vec(self)?, 1)?.into())
    }

    pub(super) fn decode(bytes: &[u8]) -> std::io::Result<Self> {
        // A part of an earlier, longer status may follow the frame.
        let decoder = zstd::stream::read::Decoder::new(bytes)?.single_frame();
        let json = std::io::Read::take(decoder, JSON_BYTES_MAX);
        let mut stored: Self = serde_json::from_reader(std::io::BufReader::new(json))?;

        for (_, record) in &mut stored.tables {
            let marks = record.legacy_marks();
            record
                .divergences
                .retain(|divergence| !marks.contains(divergence));
            // Version 0.2.0 stored no progress. The source reports a snapshot that it has not finished.
            if record.is_captured && record.snapshot.stage == SnapshotStage::Unlisted {
                record.snapshot.stage = SnapshotStage::Delivered;
            }
        }
        Ok(stored)
    }
}
