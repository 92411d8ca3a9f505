//! Former names of public methods. Each forwards to the method that replaced it.

use std::sync::Arc;

use bytes::Bytes;
use hermod_sdk::{ConnectorError, SourceCommand, SourceFactory, Text};
use hermod_wal::Log;

use crate::{
    BufferBacklog, DeadLetter, DeadLetterError, DeadLetterQueue, Engine, FencedBufferOutcome,
    LogError, ResendRequest, SinkPlan, StartError, Workflow, WorkflowPlan,
};

#[doc(hidden)]
impl BufferBacklog {
    pub fn is_set_aside(&self) -> bool {
        self.is_orphaned()
    }
}

#[doc(hidden)]
impl DeadLetter {
    pub fn attempts_in_all(&self) -> u32 {
        self.total_attempts()
    }

    pub fn holds(&self, text: &str) -> bool {
        self.contains(text)
    }
}

#[doc(hidden)]
impl DeadLetterQueue {
    pub async fn replay_offline_saying(
        &self,
        overrides: &[(u64, Option<Bytes>)],
    ) -> Result<u64, DeadLetterError> {
        self.replay_offline_with_payloads(overrides).await
    }
}

#[doc(hidden)]
impl Workflow {
    pub fn try_sink(&self, sink: &str) -> bool {
        self.retry_sink(sink)
    }

    pub async fn ask_source(&self, command: SourceCommand) -> Result<(), ConnectorError> {
        self.command_source(command).await
    }

    pub async fn replay_saying(
        &self,
        overrides: &[(u64, Option<Bytes>)],
    ) -> Result<u64, DeadLetterError> {
        self.replay_with_payloads(overrides).await
    }

    pub async fn send_again(
        &self,
        log: &Log,
        request: &ResendRequest,
        matcher: fn(&crate::MessagePreview, &str) -> bool,
    ) -> Result<Option<(u64, Option<u64>)>, LogError> {
        self.resend(log, request, matcher).await
    }
}

#[doc(hidden)]
impl Engine {
    pub async fn drain_stranded(
        &self,
        plan: WorkflowPlan,
        scope: &str,
        epoch: u64,
    ) -> Result<Workflow, StartError> {
        self.drain_orphaned(plan, scope, epoch).await
    }

    pub async fn set_aside(
        &self,
        workflow: &str,
        store: &str,
        since: u64,
    ) -> Result<FencedBufferOutcome, StartError> {
        self.retire_if_fenced(workflow, store, since).await
    }

    pub async fn discard_stranded(&self, scope: &str) -> Result<(), StartError> {
        self.discard_orphaned(scope).await
    }
}

#[doc(hidden)]
impl SinkPlan {
    pub fn asked(id: impl Into<Text>, kind: &'static str, source: Arc<dyn SourceFactory>) -> Self {
        Self::for_lookup(id, kind, source)
    }
}
