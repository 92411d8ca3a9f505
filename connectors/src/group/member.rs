//! A member of a sink group, with its open sink and health state.

use std::time::Duration;

use hermod_sdk::{
    Batch, CommittedOffset, ConnectorError, ErrorPolicy, Sink, SinkContext, SinkGroupMember,
    SinkHost, SinkWriteResult, TableNotice,
};
use tokio::{task::JoinSet, time::Instant};

/// One sink in a group.
pub(super) struct GroupMemberState {
    member: SinkGroupMember,
    cx: SinkContext,
    /// Services the engine provides to the sink, if it runs in an engine.
    host: Option<SinkHost>,
    sink: Option<Box<dyn Sink>>,
    /// Set if the log was restored to an earlier state, so that a sink opened later is rewound too.
    rewind_point: Option<RewindPoint>,
    outage: Option<MemberOutage>,
    /// Notices of the sink, which may have been dropped since.
    notices: Vec<TableNotice>,
}

/// The last sequence number that is still valid; `None` if all of them will be reused.
#[derive(Clone, Copy)]
struct RewindPoint(Option<u64>);

/// The outage of a failed sink, and the health check that detects its recovery.
struct MemberOutage {
    checked_at: Instant,
    /// Holds the health check task while one is running. Dropping it aborts the task.
    health_check: JoinSet<bool>,
}

impl MemberOutage {
    fn new() -> Self {
        Self {
            checked_at: Instant::now(),
            health_check: JoinSet::new(),
        }
    }
}

impl GroupMemberState {
    pub(super) fn new(member: SinkGroupMember, cx: &SinkContext, host: Option<&SinkHost>) -> Self {
        let cx = SinkContext {
            sink: member.id.clone(),
            ..cx.clone()
        };
        Self {
            member,
            cx,
            host: host.cloned(),
            sink: None,
            rewind_point: None,
            outage: None,
            notices: Vec::new(),
        }
    }

    pub(super) fn id(&self) -> &str {
        &self.member.id
    }

    pub(super) fn committed(&self) -> &[CommittedOffset] {
        self.sink.as_ref().map_or(&[], |sink| sink.committed())
    }

    /// Returns whether the sink is believed to be healthy. A failed sink is probed in the
    /// background every `interval`.
    pub(super) fn is_healthy(&mut self, interval: Duration) -> bool {
        let Some(outage) = &mut self.outage else {
            return true;
        };
        match outage.health_check.try_join_next() {
            Some(Ok(true)) => {
                tracing::info!(sink = %self.member.id, "sink recovered");
                self.outage = None;
                return true;
            }
            Some(_) => *outage = MemberOutage::new(),
            None if outage.health_check.is_empty() && outage.checked_at.elapsed() >= interval => {
                let factory = self.member.factory.clone();
                let probe = async move { factory.probe().await.is_ok() };
                outage.health_check.spawn(probe);
            }
            None => {}
        }
        false
    }

    /// Marks the sink as failed.
    pub(super) fn mark_failed(&mut self, reason: &str) {
        if self.outage.is_none() {
            tracing::warn!(sink = %self.member.id, error = reason, "sink failed; writing to another sink in the group");
        }
        self.outage = Some(MemberOutage::new());
    }

    /// Opens the sink if it is not already open.
    pub(super) async fn open(&mut self) -> Result<&mut dyn Sink, ConnectorError> {
        let sink = if let Some(sink) = self.sink.take() {
            sink
        } else {
            let (factory, cx) = (&self.member.factory, self.cx.clone());
            let mut sink = match &self.host {
                Some(host) => factory.open_in(cx, host).await?,
                None => factory.open(cx).await?,
            };
            if let Some(RewindPoint(last)) = self.rewind_point {
                sink.rewind(last).await?;
            }
            sink
        };
        Ok(&mut **self.sink.insert(sink))
    }

    /// Writes a batch and waits until it is confirmed.
    pub(super) async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        let confirms_later = self.member.factory.terms().confirms_later.is_some();
        let result = async {
            let sink = self.open().await?;
            let result = sink.write(batch).await?;
            if confirms_later {
                sink.flush().await?;
            }
            Ok(result)
        };
        let result: Result<_, ConnectorError> = result.await;
        self.keep_notices();
        match &result {
            Ok(_) => self.outage = None,
            // The failure may have lost messages that were accepted but not confirmed, so reopen
            // the sink.
            Err(error) if confirms_later || error.kind().policy() == ErrorPolicy::Stop => {
                self.sink = None;
            }
            // The next attempt reopens the sink, which also rereads its secrets.
            Err(error) if error.kind() == hermod_sdk::ErrorKind::ACTION_REQUIRED => {
                self.sink = None;
            }
            Err(_) => {}
        }
        result
    }

    fn keep_notices(&mut self) {
        if let Some(sink) = &mut self.sink {
            self.notices.extend(sink.take_notices());
        }
    }

    pub(super) fn take_duplicates(&mut self) -> Vec<hermod_sdk::Text> {
        let sink = self.sink.as_mut();
        sink.map_or_else(Vec::new, |sink| sink.take_duplicates())
    }

    /// Returns the sink's notices, each naming the member.
    pub(super) fn take_notices(&mut self) -> Vec<TableNotice> {
        self.keep_notices();
        let mut notices = std::mem::take(&mut self.notices);
        for notice in &mut notices {
            notice.detail = format!("member `{}`: {}", self.member.id, notice.detail);
        }
        notices
    }

    pub(super) async fn rewind(&mut self, last: Option<u64>) -> Result<(), ConnectorError> {
        self.rewind_point = Some(RewindPoint(last));
        match &mut self.sink {
            Some(sink) => sink.rewind(last).await,
            None => Ok(()),
        }
    }

    pub(super) async fn flush(&mut self) -> Result<(), ConnectorError> {
        match &mut self.sink {
            Some(sink) if self.outage.is_none() => sink.flush().await,
            _ => Ok(()),
        }
    }

    pub(super) async fn close(&mut self) -> Result<(), ConnectorError> {
        match self.sink.take() {
            Some(mut sink) if self.outage.is_none() => sink.close().await,
            _ => Ok(()),
        }
    }
}
