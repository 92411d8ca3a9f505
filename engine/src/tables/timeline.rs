//! What happened to a workflow's tables.

/// An entry about a table for the timeline.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct TableTimelineEntry {
    /// When it happened, in milliseconds since the Unix epoch. No two entries of a table share it.
    pub at_ms: u64,
    /// The table's qualified name at the source.
    pub table: String,
    /// What happened.
    pub kind: TableTimelineKind,
    /// The details.
    pub detail: String,
    /// The columns that a schema change concerns, as far as they are known.
    pub columns: Vec<String>,
}

/// The kind of a [`TableTimelineEntry`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TableTimelineKind {
    /// The table's schema changed, or a sink altered its target.
    SchemaChanged,
    /// The table diverged, or did so for another reason.
    Diverged,
    /// The table is no longer diverged.
    Repaired,
}
