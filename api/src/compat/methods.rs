//! Former names of public methods. Each forwards to the method that replaced it.

use std::sync::Arc;

use crate::{
    BindError, ListenerOptions, Node, Options, RestApi, Server, ServerLimits, Tls, Ui,
    platform::{ClusterOverview, DeadLetterJob, DiscoveredDataset, MessageView},
};

#[doc(hidden)]
impl Tls {
    pub fn ends(&self) -> u64 {
        self.expires_at()
    }
}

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
impl<N: Node> Server<N> {
    pub async fn with_entrances(
        options: Options,
        limits: ServerLimits,
        listener_options: ListenerOptions,
        node: Arc<N>,
        api: Option<RestApi>,
    ) -> Result<Self, BindError> {
        Self::with_listeners(options, limits, listener_options, node, api).await
    }
}

#[doc(hidden)]
impl Ui {
    pub fn is_there(&self) -> bool {
        self.is_built()
    }
}

#[doc(hidden)]
impl<Part> DeadLetterJob<Part> {
    #[must_use]
    pub fn seen(self, updated_ms: u64, now_ms: u64) -> Self {
        self.as_of(updated_ms, now_ms)
    }
}
