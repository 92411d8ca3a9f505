//! Finds what in a table's own setup weakens "exactly once".

use hermod_sdk::{FindingSeverity, PreflightFinding};

use super::{
    definition::{DEDUPLICATION_SETTING, DURABILITY_SETTINGS},
    table::TargetTable,
};

/// One insert may span this many partitions, and each needs a place in the window.
const DEDUPLICATION_WINDOW_MIN: u64 = 1000;

pub(super) const UNREADABLE_PARTS: &str =
    "the user cannot read `system.parts`, so a crash of the server can lose appended rows";

/// A way in which a failure can repeat or lose rows.
pub(super) struct Weakness {
    pub(super) text: String,
    /// The statement that removes it.
    pub(super) remedy: Option<String>,
}

impl Weakness {
    pub(super) fn into_finding(self) -> PreflightFinding {
        let finding = PreflightFinding::new(FindingSeverity::Warning, self.text);
        match self.remedy {
            Some(remedy) => finding.with_remedy(remedy),
            None => finding,
        }
    }

    pub(super) fn into_sentence(self) -> String {
        match self.remedy {
            Some(remedy) => format!("{}. Run {remedy}", self.text),
            None => self.text,
        }
    }
}

pub(super) fn weaknesses(table: &TargetTable) -> Vec<Weakness> {
    let engine = table.engine_name();
    let is_merge_tree = engine.ends_with("MergeTree");
    let appends = table.versioning.is_none();
    let is_replicated = engine.starts_with("Replicated") || engine.starts_with("Shared");
    let is_synced = engine.starts_with("Shared") || table.engine.contains("fsync_after_insert = 1");
    let has_small_window = (1..DEDUPLICATION_WINDOW_MIN).contains(&table.deduplication_window());

    let candidates = [
        (
            !is_merge_tree,
            "is not a `MergeTree`, so rows may be repeated after a failure",
            None,
        ),
        (
            is_merge_tree && !is_synced,
            "does not sync inserts, so a power failure can lose confirmed rows",
            Some(DURABILITY_SETTINGS),
        ),
        (
            appends && has_small_window && !table.has_traceable_inserts(),
            "remembers few inserts, so rows may be repeated after a failure",
            Some(DEDUPLICATION_SETTING),
        ),
        (
            appends && is_replicated,
            "is replicated and remembers an insert for a limited time, so rows may be repeated \
             after a long outage",
            None,
        ),
        (
            appends && table.is_distributed,
            "is `Distributed`, so rows may be repeated or lost after a failure of a shard",
            None,
        ),
        (
            appends && table.can_be_fenced() && !table.reveals_lost_parts(),
            "sums or collapses rows, so an insert that a crash of the server has lost is not noticed",
            None,
        ),
        (
            appends && table.has_views,
            "feeds a materialized view, in which rows may be repeated or lost after a failure",
            None,
        ),
        (
            !appends && table.has_views,
            "feeds a materialized view, which gets every version and tombstone of a row, possibly \
             more than once",
            None,
        ),
    ];

    let name = &table.name;
    candidates
        .into_iter()
        .filter(|(applies, ..)| *applies)
        .map(|(_, text, settings)| Weakness {
            text: format!("table `{name}` weakens exactly once delivery: it {text}"),
            remedy: settings
                .map(|settings| format!("ALTER TABLE {} MODIFY SETTING {settings}", name.quoted())),
        })
        .collect()
}
