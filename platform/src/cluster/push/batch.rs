//! Gathers the push requests for a workflow that arrive together, so that one call to its owner
//! carries all of them. A call costs several times as much as the request that it forwards.

use std::{
    collections::{HashMap, VecDeque, hash_map::Entry},
    sync::{Arc, Mutex},
    time::Duration,
};

use hermod_api::{ForwardOutcome, ForwardedRequest};
use hermod_engine::TaskGroup;
use tokio::sync::oneshot;

use crate::base::mutex::lock;

/// Maximum number of requests in a batch (I9).
const REQUESTS_MAX: usize = 64;

/// A request with a larger body is forwarded on its own.
pub(super) const BODY_BYTES_MAX: usize = 64 << 10;

/// How long a batch stays open while an earlier one is unanswered. The owner's next group commit
/// would make it wait about as long.
const LINGER: Duration = Duration::from_millis(1);

type PendingRequest = (ForwardedRequest, oneshot::Sender<ForwardOutcome>);

/// The batches of one workflow.
#[derive(Default)]
struct WorkflowBatches {
    /// Those that have not been sent, oldest first. Each has a task that sends one.
    unsent: VecDeque<Vec<PendingRequest>>,
    /// Number of batches that have not been answered, sent or not.
    unanswered: usize,
}

/// Forwards requests in batches.
pub(super) struct PushBatcher {
    workflows: Arc<Mutex<HashMap<String, WorkflowBatches>>>,
    tasks: TaskGroup,
}

impl PushBatcher {
    pub(super) fn new(tasks: TaskGroup) -> Self {
        Self {
            workflows: Arc::default(),
            tasks,
        }
    }

    /// Adds a request to its workflow's newest batch, and returns its outcome. If that starts a
    /// batch, `send` forwards it, and returns one outcome per request.
    ///
    /// # Cancel safety
    /// I4: dropping the future withdraws a request that has not been sent, and the call is canceled
    /// once nobody waits for it.
    pub(super) async fn forward<F: Future<Output = Vec<ForwardOutcome>> + Send>(
        &self,
        workflow: &str,
        request: ForwardedRequest,
        send: impl FnOnce(Vec<ForwardedRequest>) -> F + Send + 'static,
    ) -> ForwardOutcome {
        let (reply, outcome) = oneshot::channel();
        if let Some(earlier_batches) = self.enqueue(workflow, (request, reply)) {
            let (workflows, id) = (self.workflows.clone(), workflow.to_owned());
            self.tasks.spawn("forwarded requests", async move {
                if earlier_batches > 0 {
                    tokio::time::sleep(LINGER).await;
                } else {
                    tokio::task::yield_now().await;
                }
                let batch = lock(&workflows)
                    .get_mut(&id)
                    .and_then(|batches| batches.unsent.pop_front());
                flush(batch.unwrap_or_default(), send).await;
                if let Entry::Occupied(mut batches) = lock(&workflows).entry(id) {
                    batches.get_mut().unanswered -= 1;
                    if batches.get().unanswered == 0 {
                        batches.remove();
                    }
                }
            });
        }
        outcome.await.unwrap_or(ForwardOutcome::OutcomeUnknown)
    }

    /// If the request starts a batch, returns the number of earlier ones that are unanswered.
    fn enqueue(&self, workflow: &str, request: PendingRequest) -> Option<usize> {
        let mut workflows = lock(&self.workflows);
        let batches = workflows.entry(workflow.to_owned()).or_default();
        let newest = batches.unsent.back_mut();
        if let Some(batch) = newest.filter(|batch| batch.len() < REQUESTS_MAX) {
            batch.push(request);
            return None;
        }
        batches.unsent.push_back(vec![request]);
        batches.unanswered += 1;
        Some(batches.unanswered - 1)
    }
}

async fn flush<F: Future<Output = Vec<ForwardOutcome>>>(
    batch: Vec<PendingRequest>,
    send: impl FnOnce(Vec<ForwardedRequest>) -> F,
) {
    let waiting = batch.into_iter().filter(|(_, reply)| !reply.is_closed());
    let (requests, mut replies): (Vec<_>, Vec<_>) = waiting.unzip();
    let abandoned = async {
        for reply in &mut replies {
            reply.closed().await;
        }
    };
    let outcomes = tokio::select! {
        biased;
        () = abandoned => return,
        outcomes = send(requests) => outcomes,
    };
    for (reply, outcome) in replies.into_iter().zip(outcomes) {
        // The client may have disconnected.
        drop(reply.send(outcome));
    }
}

#[cfg(test)]
mod tests {
    use futures_util::{FutureExt as _, future::join_all};
    use hermod_sdk::PushProtocol;

    use super::*;

    fn request(number: u64) -> ForwardedRequest {
        ForwardedRequest {
            protocol: PushProtocol::Webhook,
            path: "orders".to_owned(),
            method: "POST".to_owned(),
            query: String::new(),
            headers: Vec::new(),
            body: bytes::Bytes::new(),
            deadline_ms: number,
        }
    }

    fn outcome(number: u64) -> ForwardOutcome {
        let retry_after = Duration::from_millis(number);
        ForwardOutcome::OwnerUnknown { retry_after }
    }

    /// Forwards a numbered request, and records the numbers in each call.
    async fn forward(
        batcher: &PushBatcher,
        workflow: &str,
        number: u64,
        calls: &Arc<Mutex<Vec<Vec<u64>>>>,
    ) -> ForwardOutcome {
        let calls = calls.clone();
        let send = move |requests: Vec<ForwardedRequest>| async move {
            let numbers: Vec<_> = requests.iter().map(|request| request.deadline_ms).collect();
            lock(&calls).push(numbers.clone());
            numbers.into_iter().map(outcome).collect()
        };
        batcher.forward(workflow, request(number), send).await
    }

    #[tokio::test]
    async fn i1_each_request_gets_its_own_outcome_from_a_bounded_batch_of_its_workflow() {
        let (batcher, calls) = (PushBatcher::new(TaskGroup::new()), Arc::default());
        let workflow = |number| if number == 70 { "b" } else { "a" };
        let requests = (0..100).map(|number| forward(&batcher, workflow(number), number, &calls));
        let outcomes = join_all(requests).await;
        assert_eq!(outcomes, (0..100).map(outcome).collect::<Vec<_>>());
        let calls = lock(&calls);
        assert!(calls.contains(&vec![70]));
        assert_eq!(calls.iter().map(Vec::len).max(), Some(REQUESTS_MAX));
        assert!(lock(&batcher.workflows).is_empty());
    }

    #[tokio::test]
    async fn i4_request_of_a_disconnected_client_is_not_sent() {
        let (batcher, calls) = (PushBatcher::new(TaskGroup::new()), Arc::default());
        assert_eq!(forward(&batcher, "a", 1, &calls).now_or_never(), None);
        assert_eq!(forward(&batcher, "a", 2, &calls).await, outcome(2));
        assert_eq!(*lock(&calls), [[2]]);
    }
}
