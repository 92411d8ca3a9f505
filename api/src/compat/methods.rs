//! Former names of public methods. Each forwards to the method that replaced it.

use std::sync::Arc;

use crate::{BindError, ListenerOptions, Node, Options, RestApi, Server, ServerLimits, Tls, Ui};

#[doc(hidden)]
impl Tls {
    pub fn ends(&self) -> u64 {
        self.expires_at()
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
