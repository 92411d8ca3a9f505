//! The contents of a stream at one point in the log.

use crate::Seq;
use crate::seq::SeqRange;

/// A stream's records, from `first` up to but not including `next`, and their size.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct LogStreamContents {
    pub(crate) first: Seq,
    pub(crate) next: Seq,
    /// Size of the records including their headers. A trim or rewind subtracts a proportional
    /// share, so the value is exact if all records have the same size, and becomes exact again
    /// whenever the stream is empty.
    pub(crate) bytes: u64,
}

impl LogStreamContents {
    /// Accounts for records appended up to `next`.
    pub(crate) fn append(&mut self, next: Seq, bytes: u64) {
        self.next = next;
        self.bytes = self.bytes.saturating_add(bytes);
    }

    /// Drops the records below `below`. If that is past the end, empties the stream and advances
    /// `next`.
    pub(crate) fn trim(&mut self, below: Seq) {
        let first = self.first.max(below);
        self.set_range(first, self.next.max(first));
    }

    /// Sets `next` to `to`, but never below `first` and never forward.
    pub(crate) fn rewind(&mut self, to: Seq) {
        self.set_range(self.first, self.next.min(to).max(self.first));
    }

    /// Positions an empty stream at the given sequence number.
    pub(crate) fn start(&mut self, seq: Seq) {
        self.set_range(seq, seq);
    }

    /// Skips lost records by advancing `next` to at least `until`.
    pub(crate) fn skip_to(&mut self, until: Seq) {
        self.next = self.next.max(until);
    }

    pub(crate) fn is_empty(self) -> bool {
        self.first >= self.next
    }

    pub(crate) fn extent(self) -> SeqRange {
        SeqRange {
            first: self.first,
            next: self.next,
        }
    }

    fn set_range(&mut self, first: Seq, next: Seq) {
        let old_count = u128::from(self.next.0.saturating_sub(self.first.0));
        let new_count = u128::from(next.0 - first.0);
        (self.first, self.next) = (first, next);
        self.bytes = match old_count {
            0 => 0,
            _ => (u128::from(self.bytes) * new_count.min(old_count) / old_count) as u64,
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn trim_and_rewind_subtract_proportional_bytes() {
        let mut contents = LogStreamContents::default();
        contents.append(Seq(10), 1000);
        contents.trim(Seq(4));
        assert_eq!((contents.first, contents.bytes), (Seq(4), 600));
        contents.rewind(Seq(5));
        assert_eq!((contents.next, contents.bytes), (Seq(5), 100));
        contents.trim(Seq(9));
        assert_eq!(
            contents.extent(),
            SeqRange {
                first: Seq(9),
                next: Seq(9)
            }
        );
        assert_eq!(contents.bytes, 0);
        contents.append(Seq(10), 50);
        contents.rewind(Seq::ZERO);
        assert!(contents.is_empty());
        assert_eq!(contents.bytes, 0);
    }
}
