//! Gathers the push requests for a workflow that arrive together, so that one call to its owner
//! carries all of them. A call costs several times as much as the request that it forwards.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use hermod_api::{ForwardOutcome, ForwardedRequest};
use hermod_engine::TaskGroup;
use tokio::sync::oneshot;

/// Maximum number of requests in a batch (I9).
const REQUESTS_MAX: usize = 64;

/// A request with a larger body is forwarded on its own.
pub(super) const BODY_BYTES_MAX: usize = 64 << 10;

type Batch = Vec<(ForwardedRequest, oneshot::Sender<ForwardOutcome>)>;

/// Forwards requests in batches.
pub(super) struct PushBatcher {
    /// The batches that still accept requests, by workflow.
    open: Arc<Mutex<HashMap<String, Arc<Mutex<Batch>>>>>,
    tasks: TaskGroup,
}

impl PushBatcher {
    pub(super) fn new(tasks: TaskGroup) -> Self {
        Self {
            open: Arc::default(),
            tasks,
        }
    }

    /// Adds a request to its workflow's open batch, and returns its outcome. If there is none, opens
    /// one, which `send` forwards once the tasks that are ready to run have added their requests.
    /// `send` returns one outcome per request.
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
        if let Some(batch) = self.enqueue(workflow, (request, reply)) {
            let (open, workflow) = (self.open.clone(), workflow.to_owned());
            self.tasks.spawn("forwarded requests", async move {
                tokio::task::yield_now().await;
                {
                    let mut open = lock(&open);
                    if open
                        .get(&workflow)
                        .is_some_and(|current| Arc::ptr_eq(current, &batch))
                    {
                        open.remove(&workflow);
                    }
                }
                let batch = std::mem::take(&mut *lock(&batch));
                flush(batch, send).await;
            });
        }
        outcome.await.unwrap_or(ForwardOutcome::OutcomeUnknown)
    }

    /// Returns the batch if the request has opened a new one.
    fn enqueue(
        &self,
        workflow: &str,
        entry: (ForwardedRequest, oneshot::Sender<ForwardOutcome>),
    ) -> Option<Arc<Mutex<Batch>>> {
        let mut open = lock(&self.open);
        if let Some(batch) = open.get(workflow) {
            let mut batch = lock(batch);
            if batch.len() < REQUESTS_MAX {
                batch.push(entry);
                return None;
            }
        }
        let batch = Arc::new(Mutex::new(vec![entry]));
        open.insert(workflow.to_owned(), batch.clone());
        Some(batch)
    }
}

async fn flush<F: Future<Output = Vec<ForwardOutcome>>>(
    batch: Batch,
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

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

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
        assert!(lock(&batcher.open).is_empty());
    }

    #[tokio::test]
    async fn i4_request_of_a_disconnected_client_is_not_sent() {
        let (batcher, calls) = (PushBatcher::new(TaskGroup::new()), Arc::default());
        assert_eq!(forward(&batcher, "a", 1, &calls).now_or_never(), None);
        assert_eq!(forward(&batcher, "a", 2, &calls).await, outcome(2));
        assert_eq!(*lock(&calls), [[2]]);
    }
}
