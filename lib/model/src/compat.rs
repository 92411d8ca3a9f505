//! Former names of public methods. Each forwards to the method that replaced it.

use crate::operations::{ClusterOverview, DeadLetterJob, DiscoveredDataset, MessageView};

#[doc(hidden)]
impl ClusterOverview {
    pub fn hears_majority(&self) -> bool {
        self.has_responsive_quorum()
    }

    pub fn outlook(&self) -> String {
        self.fault_tolerance()
    }
}

#[doc(hidden)]
impl DiscoveredDataset {
    pub fn is_called(&self, name: &str) -> bool {
        self.has_name(name)
    }
}

#[doc(hidden)]
impl MessageView {
    pub fn holds(&self, text: &str) -> bool {
        self.contains(text)
    }
}

#[doc(hidden)]
impl<Part> DeadLetterJob<Part> {
    #[must_use]
    pub fn seen(self, updated_ms: u64, now_ms: u64) -> Self {
        self.as_of(updated_ms, now_ms)
    }
}
