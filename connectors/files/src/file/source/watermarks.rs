//! Watermarks that determine which files count as read when a position does not list them.

use hermod_sdk::Text;
use serde::{Deserialize, Serialize};

use super::{
    identity::{SourceFileIdentity, TIMESTAMP_GRANULARITY},
    natural,
};

/// Marks files as read without listing them, provided that they have not changed since.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct FileWatermark {
    /// Covers files whose ctime is at or before this Unix timestamp in nanoseconds.
    pub(super) changed_ns: i64,
    /// Covers only names that sort at or before this one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) name: Option<Text>,
}

impl FileWatermark {
    pub(super) fn covers(&self, name: &Text, identity: &SourceFileIdentity) -> bool {
        let is_at_or_before =
            |last: &Text| name == last || natural::sort_key(name) < natural::sort_key(last);
        identity.ctime_ns <= i128::from(self.changed_ns)
            && self.name.as_ref().is_none_or(is_at_or_before)
    }
}

/// Tracks read progress over all files by their last change time.
///
/// Two watermarks suffice for any number of files. All files unchanged since the first are read. Of
/// those unchanged since the second, which form the current *round*, all up to a given name are
/// read. This works because files discovered in the same scan are read in name order.
#[derive(Debug, Default)]
pub(super) struct FileWatermarks {
    settled_ns: Option<i64>,
    round: Option<FileWatermark>,
}

impl FileWatermarks {
    pub(super) fn new(stored: Vec<FileWatermark>) -> Self {
        let mut watermarks = Self::default();
        for watermark in stored {
            match watermark.name {
                None => {
                    watermarks.settled_ns = watermarks.settled_ns.max(Some(watermark.changed_ns));
                }
                Some(_) => watermarks.round = Some(watermark),
            }
        }
        watermarks
    }

    /// Returns whether a file that is not otherwise tracked counts as read.
    pub(super) fn covers(&self, name: &Text, identity: &SourceFileIdentity) -> bool {
        self.stored()
            .iter()
            .any(|watermark| watermark.covers(name, identity))
    }

    /// Advances the watermarks after a scan that started at `scan_ns`, given the files that grew
    /// and those not read yet. Returns the ctime up to which unread files belong to the current
    /// round.
    pub(super) fn advance(
        &mut self,
        scan_ns: i128,
        grown: &[SourceFileIdentity],
        unread: &[(usize, SourceFileIdentity)],
    ) -> i128 {
        let grown = grown.iter().map(|identity| identity.ctime_ns - 1);
        // Later changes have later timestamps, except within one clock tick.
        let until = grown.fold(
            scan_ns - TIMESTAMP_GRANULARITY.as_nanos() as i128,
            i128::min,
        );
        let times = unread.iter().map(|(_, identity)| identity.ctime_ns);
        let settled = times
            .clone()
            .fold(until, |earliest, time| earliest.min(time - 1));
        self.settled_ns = self.settled_ns.max(i64::try_from(settled).ok());
        let in_round =
            |round: &FileWatermark| times.clone().any(|time| time <= round.changed_ns.into());
        if !self.round.as_ref().is_some_and(in_round) {
            self.round = i64::try_from(until).ok().map(|changed_ns| FileWatermark {
                changed_ns,
                name: None,
            });
        }
        self.round
            .as_ref()
            .map_or(0, |round| round.changed_ns.into())
    }

    /// Records the name up to which all files of the current round have been read.
    pub(super) fn set_read_through(&mut self, name: Option<Text>) {
        if let Some(round) = &mut self.round {
            round.name = name;
        }
    }

    /// Returns the watermarks to store in a position.
    pub(super) fn stored(&self) -> Vec<FileWatermark> {
        let settled = self.settled_ns.map(|changed_ns| FileWatermark {
            changed_ns,
            name: None,
        });
        let round = self.round.clone().filter(|round| round.name.is_some());
        settled.into_iter().chain(round).collect()
    }
}
