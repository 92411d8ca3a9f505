//! Transactions that are invisible to a snapshot although their commits may already be in the WAL.
//! A transaction that waits for a synchronous standby appears in the stream before other sessions
//! can see its changes.

use crate::source::client::connection::PgTextRow;

/// Queries the transactions that are invisible to the current snapshot.
pub(crate) const QUERY: &str = "SELECT txid_snapshot_xmax(now), array_to_string(ARRAY(SELECT txid_snapshot_xip(now)), ' ') \
    FROM txid_current_snapshot() now";

/// The transactions that are invisible to a snapshot. IDs have 32 bits, as in the stream.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct InvisibleXids {
    /// All IDs from this one on are invisible.
    xmax: u32,
    /// Earlier IDs that were still in progress.
    in_progress: Vec<u32>,
}

impl InvisibleXids {
    /// Parses the result of [`QUERY`].
    pub(crate) fn parse(rows: Vec<PgTextRow>) -> Option<Self> {
        let [xmax, ids] = rows.into_iter().next()?.try_into().ok()?;
        let number = |text: &str| text.parse::<u64>().ok().map(|id| id as u32);
        Some(Self {
            xmax: number(&xmax?)?,
            in_progress: ids?.split(' ').filter_map(number).collect(),
        })
    }

    /// Returns the oldest invisible transaction. Everything that was written later, even by a
    /// subtransaction, has this ID or a higher one.
    pub(crate) fn horizon(&self) -> u32 {
        self.in_progress.first().copied().unwrap_or(self.xmax)
    }

    /// Returns whether a visible transaction is no older than `horizon`.
    pub(crate) fn is_since(&self, id: u32, horizon: u32) -> bool {
        id.wrapping_sub(horizon) < self.xmax.wrapping_sub(horizon)
    }

    /// Returns whether a transaction is invisible. IDs wrap around, so they are compared modulo
    /// 2^32.
    pub(crate) fn contains(&self, id: u32) -> bool {
        id.wrapping_sub(self.xmax) < 1 << 31 || self.in_progress.contains(&id)
    }
}

#[cfg(test)]
impl InvisibleXids {
    pub(crate) fn new(xmax: u32, in_progress: &[u32]) -> Self {
        Self {
            xmax,
            in_progress: in_progress.to_vec(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn later_xids_are_invisible_across_wraparound() {
        let row = vec![
            Some("4294967300".to_owned()),
            Some("4294967290 2".to_owned()),
        ];
        let invisible = InvisibleXids::parse(vec![row]).unwrap();
        assert_eq!(invisible, InvisibleXids::new(4, &[4_294_967_290, 2]));
        for (id, expected) in [(4, true), (5, true), (3, false), (2, true)] {
            assert_eq!(invisible.contains(id), expected, "{id}");
        }
        assert!(invisible.contains(4_294_967_290) && !invisible.contains(4_294_967_291));
        let row = vec![Some("7".to_owned()), Some(String::new())];
        assert_eq!(
            InvisibleXids::parse(vec![row]),
            Some(InvisibleXids::new(7, &[]))
        );
    }
}
