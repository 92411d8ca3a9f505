//! The table status that outlives a run, stored as zstd-compressed JSON.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::status::{TableDivergence, TableSchemaChange, TableVerification};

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
    /// For each sink that stores rows by key, a fingerprint of the steps that lead to it.
    pub(super) steps: BTreeMap<String, u64>,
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
    pub(super) schema_change: Option<TableSchemaChange>,
    /// At most one for each cause and sink.
    pub(super) divergences: Vec<TableDivergence>,
    /// The latest for each sink.
    pub(super) verifications: Vec<TableVerification>,
    /// Number of open dead letters, and since when there have been any.
    pub(super) dead_letters: u64,
    pub(super) dead_letters_since_ms: u64,
    /// Ingest time of the latest delivered event that changed existing rows.
    pub(super) rewritten_ms: i64,
}

impl TableRecord {
    pub(super) fn is_diverged(&self) -> bool {
        !self.divergences.is_empty() || self.dead_letters > 0
    }
}

impl StoredTables {
    /// Encodes the status. If it is too large, details are left out, but no divergence is (I12).
    pub(super) fn encode(mut self) -> std::io::Result<Bytes> {
        let complete = self.compress()?;
        if complete.len() <= COMPRESSED_BYTES_MAX {
            return Ok(complete);
        }
        self.tables.retain(|(_, record)| record.is_diverged());
        for (_, record) in &mut self.tables {
            record.schema_change = None;
            record.verifications.clear();
            for divergence in &mut record.divergences {
                OMITTED_REASON.clone_into(&mut divergence.reason);
            }
        }
        self.compress()
    }

    fn compress(&self) -> std::io::Result<Bytes> {
        Ok(zstd::bulk::compress(&serde_json::to_vec(self)?, 1)?.into())
    }

    pub(super) fn decode(bytes: &[u8]) -> std::io::Result<Self> {
        // A part of an earlier, longer status may follow the frame.
        let decoder = zstd::stream::read::Decoder::new(bytes)?.single_frame();
        let json = std::io::Read::take(decoder, JSON_BYTES_MAX);
        Ok(serde_json::from_reader(std::io::BufReader::new(json))?)
    }
}
