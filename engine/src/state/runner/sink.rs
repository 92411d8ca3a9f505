//! Exposes a stateful operator to its workflow as a sink.

use std::sync::Arc;

use async_trait::async_trait;
use hermod_sdk::{
    Batch, ConnectorError, ConnectorSpec, DeliveryGuarantee, ErrorKind, Sink, SinkCapabilities,
    SinkContext, SinkFactory, SinkWriteResult,
};
use tokio::sync::Mutex;

use super::{
    InputTracker, OperatorRunner, OperatorRunnerInner, OperatorRuntimeState,
    persistence::read_progress,
};
use crate::{
    primitives::{clock, tasks::TaskGroup},
    state::placeholder::{self, OperatorOpenFuture},
};

impl SinkFactory for OperatorRunner {
    fn spec(&self) -> ConnectorSpec {
        placeholder::spec(self.0.setup.operator.kind)
    }

    fn repeats(&self) -> DeliveryGuarantee {
        self.spec().repeats
    }

    fn open(&self, _: SinkContext) -> OperatorOpenFuture<'_, Box<dyn Sink>> {
        Box::pin(async {
            let inner = self.0.clone();
            let loading = tokio::task::spawn_blocking(move || inner.load());
            let store = loading.await;
            let store = store
                .map_err(|error| ConnectorError::new(ErrorKind::Internal, error.to_string()))?;
            let store = store?;
            let next = read_progress(&store);
            tracing::debug!(
                workflow = %self.0.setup.workflow, node = %self.0.setup.operator.step_id,
                entries = store.len(), bytes = store.bytes(), "loaded operator state"
            );
            let now_ms = clock::now_ms();
            let state = Arc::new(Mutex::new(OperatorRuntimeState {
                store,
                output: Vec::new(),
                dead_letters: Vec::new(),
                pending_bytes: 0,
                progress: next.unwrap_or_default(),
                pending_write: None,
                is_in_doubt: false,
                opened_ms: now_ms,
                last_input_ms: now_ms,
                ingested_ms: 0,
                input_tracker: InputTracker::new(self.0.setup.operator.inputs.clone()),
                late_events: 0,
            }));
            let mut slot = self.0.state.lock();
            *slot = Some(state.clone());
            drop(slot);
            let timer = TaskGroup::new();
            let (inner, timer_state) = (self.0.clone(), state.clone());
            let cancelled = timer.cancelled().clone();
            timer.spawn("memory", async move {
                tokio::select! {
                    () = inner.tick(&timer_state) => {}
                    () = cancelled.cancelled() => {}
                }
            });
            let sink: Box<dyn Sink> = Box::new(OperatorSink {
                inner: self.0.clone(),
                state,
                timer,
            });
            Ok(sink)
        })
    }

    fn probe(&self) -> OperatorOpenFuture<'_, ()> {
        Box::pin(async { Ok(()) })
    }

    fn terms(&self) -> SinkCapabilities {
        placeholder::terms()
    }
}

/// An open stateful operator that receives batches.
struct OperatorSink {
    inner: Arc<OperatorRunnerInner>,
    state: Arc<Mutex<OperatorRuntimeState>>,
    timer: TaskGroup,
}

#[async_trait]
impl Sink for OperatorSink {
    async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        let mut state = self.state.lock().await;
        self.inner.process_batch(&mut state, batch).await?;
        Ok(SinkWriteResult::All)
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        let mut state = self.state.lock().await;
        self.inner.write(&mut state).await
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.flush().await
    }
}

impl Drop for OperatorSink {
    fn drop(&mut self) {
        self.timer.cancel();
    }
}
