//! Former names of public methods. Each forwards to the method that replaced it.

use std::sync::Arc;

use crate::{
    BindError, ListenerOptions, Node, Options, RestApi, Server, ServerLimits, Tls, Ui,
    platform::{ClusterOverview, DiscoveredDataset, MessageView},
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
        self.sees_majority()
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
