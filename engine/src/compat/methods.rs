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
    #[deprecated(note = "NEW=is_orphaned")]
    pub fn is_set_aside(&self) -> bool {
        self.is_orphaned()
    }
}

#[doc(hidden)]
impl DeadLetter {
    #[deprecated(note = "NEW=total_attempts")]
    pub fn attempts_in_all(&self) -> u32 {
        self.total_attempts()
    }

    #[deprecated(note = "NEW=contains")]
    pub fn holds(&self, text: &str) -> bool {
        self.contains(text)
    }
}

#[doc(hidden)]
impl DeadLetterQueue {
    #[deprecated(note = "NEW=replay_offline_with_payloads")]
    pub async fn replay_offline_saying(
        &self,
        overrides: &[(u64, Option<Bytes>)],
    ) -> Result<u64, DeadLetterError> {
        self.replay_offline_with_payloads(overrides).await
    }
}

#[doc(hidden)]
impl Workflow {
    #[deprecated(note = "NEW=retry_sink")]
    pub fn try_sink(&self, sink: &str) -> bool {
        self.retry_sink(sink)
    }

    #[deprecated(note = "NEW=command_source")]
    pub async fn ask_source(&self, command: SourceCommand) -> Result<(), ConnectorError> {
        self.command_source(command).await
    }

    #[deprecated(note = "NEW=replay_with_payloads")]
    pub async fn replay_saying(
        &self,
        overrides: &[(u64, Option<Bytes>)],
    ) -> Result<u64, DeadLetterError> {
        self.replay_with_payloads(overrides).await
    }

    #[deprecated(note = "NEW=resend")]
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
    #[deprecated(note = "NEW=drain_orphaned")]
    pub async fn drain_stranded(
        &self,
        plan: WorkflowPlan,
        scope: &str,
        epoch: u64,
    ) -> Result<Workflow, StartError> {
        self.drain_orphaned(plan, scope, epoch).await
    }

    #[deprecated(note = "NEW=retire_if_fenced")]
    pub async fn set_aside(
        &self,
        workflow: &str,
        store: &str,
        since: u64,
    ) -> Result<FencedBufferOutcome, StartError> {
        self.retire_if_fenced(workflow, store, since).await
    }

    #[deprecated(note = "NEW=discard_orphaned")]
    pub async fn discard_stranded(&self, scope: &str) -> Result<(), StartError> {
        self.discard_orphaned(scope).await
    }
}

#[doc(hidden)]
impl SinkPlan {
    #[deprecated(note = "NEW=for_lookup")]
    pub fn asked(id: impl Into<Text>, kind: &'static str, source: Arc<dyn SourceFactory>) -> Self {
        Self::for_lookup(id, kind, source)
    }
}
