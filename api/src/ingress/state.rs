//! State shared by all push requests and stream readers.

use std::sync::Arc;

use tokio::sync::Semaphore;

use super::{forward_budget::ForwardBudget, receive_budget::ReceiveBudget, sqs::RefusalLog};
use crate::{Options, ServerLimits};

/// The node and the limits that the ingress of all listeners shares.
pub(crate) struct IngressState<N> {
    pub(super) node: Arc<N>,
    pub(super) options: Options,
    /// Memory budget for request bodies that are still arriving.
    pub(super) receive_budget: ReceiveBudget,
    /// Memory budget for request bodies forwarded to other nodes.
    pub(super) forward_budget: ForwardBudget,
    /// Limits the number of concurrent SSE clients.
    pub(super) readers: Arc<Semaphore>,
    pub(super) queue_refusals: RefusalLog,
}

impl<N> IngressState<N> {
    pub(crate) fn new(node: Arc<N>, options: Options, limits: &ServerLimits) -> Self {
        Self {
            node,
            options,
            receive_budget: ReceiveBudget::new(),
            forward_budget: ForwardBudget::new(),
            readers: Arc::new(Semaphore::new(limits.readers_max)),
            queue_refusals: RefusalLog::default(),
        }
    }
}
