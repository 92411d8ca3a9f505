//! Sets of a workflow's sinks.

/// A set of sinks by their index in the plan; at most 64.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct SinkSet(u64);

impl SinkSet {
    /// Maximum number of sinks per workflow.
    pub(crate) const MAX: usize = 64;

    /// Returns the set of the first `count` sinks.
    pub(crate) fn all(count: usize) -> Self {
        let mut set = Self::default();
        (0..count).for_each(|sink| set.insert(sink));
        set
    }

    /// Returns the set of one sink.
    pub(crate) fn of(sink: usize) -> Self {
        let mut set = Self::default();
        set.insert(sink);
        set
    }

    /// Returns the indexes in ascending order.
    pub(crate) fn iter(self) -> impl Iterator<Item = usize> {
        (0..self.capacity()).filter(move |sink| self.contains(*sink))
    }

    /// Returns those of the sinks that meet a condition.
    pub(crate) fn filter(self, mut keeps: impl FnMut(usize) -> bool) -> Self {
        let kept = self.iter().filter(|sink| keeps(*sink));
        kept.map(Self::of).fold(Self::default(), Self::union)
    }

    /// Adds a sink. An index beyond the maximum is ignored, since no plan has one.
    pub(crate) fn insert(&mut self, sink: usize) {
        if sink < Self::MAX {
            self.0 |= 1 << sink;
        }
    }

    /// Returns whether a sink is in the set.
    pub(crate) fn contains(self, sink: usize) -> bool {
        sink < Self::MAX && self.0 >> sink & 1 == 1
    }

    /// Returns whether the set is empty.
    pub(crate) fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// Returns whether the set contains exactly this sink.
    pub(crate) fn is_only(self, sink: usize) -> bool {
        self.contains(sink) && self.0.is_power_of_two()
    }

    /// Returns the intersection.
    #[must_use]
    pub(crate) fn intersection(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }

    /// Returns the union.
    #[must_use]
    pub(crate) fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    /// Returns the sinks that are in `self` but not in `other`.
    #[must_use]
    pub(crate) fn without(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }

    /// Returns whether the sets have a sink in common.
    pub(crate) fn intersects(self, other: Self) -> bool {
        self.0 & other.0 != 0
    }

    /// Returns one more than the highest index.
    pub(super) fn capacity(self) -> usize {
        self.0.bit_width() as usize
    }
}
