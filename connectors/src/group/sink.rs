//! Writes each batch to one of several sinks.

use std::{future::Future, mem, pin::Pin, sync::Arc, time::Duration};

use async_trait::async_trait;
use futures_util::future::join_all;
use hermod_connectors_kit::outcome::{retry_outcome, write_result};
use hermod_sdk::{
    Batch, CommittedOffset, ConnectorError, ConnectorSpec, DeliveryGuarantee, ErrorKind,
    ErrorPolicy, FindingSeverity, Message, PreflightFinding, RecordOutcome, RequestFailure, Sink,
    SinkCapabilities, SinkContext, SinkDurability, SinkFactory, SinkGroupMember, SinkHost,
    SinkOrdering, SinkWriteResult, TableNotice, TargetRowId,
    internal::{FeedbackGuard, OutputRole},
};

use super::member::GroupMemberState;

/// Timeout for opening a sink, so that one that hangs does not block the others.
const OPEN_TIMEOUT: Duration = Duration::from_secs(10);

type GroupFuture<'a, T> = Pin<Box<dyn Future<Output = Result<T, ConnectorError>> + Send + 'a>>;

/// Which healthy sink receives the next batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum MemberSelection {
    /// The first in the list.
    First,
    /// The one after the sink that was used last.
    Next,
}

/// A sink factory that combines the factories of a group's members.
pub(super) struct GroupSinkFactory {
    spec: ConnectorSpec,
    members: Vec<SinkGroupMember>,
    selection: MemberSelection,
    interval: Duration,
}

impl GroupSinkFactory {
    pub(super) fn new(
        spec: ConnectorSpec,
        members: Vec<SinkGroupMember>,
        selection: MemberSelection,
        interval: Duration,
    ) -> Self {
        Self {
            spec,
            members,
            selection,
            interval,
        }
    }

    fn open_all<'a>(
        &'a self,
        cx: SinkContext,
        host: Option<&'a SinkHost>,
    ) -> GroupFuture<'a, Box<dyn Sink>> {
        Box::pin(async move {
            let states = self.members.iter().cloned();
            let mut states: Vec<GroupMemberState> = states
                .map(|member| GroupMemberState::new(member, &cx, host))
                .collect();
            let opening = states.iter_mut().map(|state| async {
                match tokio::time::timeout(OPEN_TIMEOUT, state.open()).await {
                    Ok(result) => result.err(),
                    Err(_) => Some(ConnectorError::new(
                        ErrorKind::Unavailable,
                        "timed out while opening",
                    )),
                }
            });
            let mut reports = Vec::new();
            for (index, open_error) in join_all(opening).await.into_iter().enumerate() {
                match open_error {
                    None => {}
                    Some(error) if error.kind().policy() == ErrorPolicy::Stop => return Err(error),
                    Some(error) => {
                        states[index].mark_failed(&error.report());
                        reports.push(describe_failure(states[index].id(), &error));
                    }
                }
            }
            if reports.len() == states.len() {
                return Err(all_failed_error(&reports));
            }
            let committed = states.iter().flat_map(|state| state.committed().to_vec());
            let sink: Box<dyn Sink> = Box::new(GroupSink {
                committed: committed.collect(),
                members: states,
                selection: self.selection,
                interval: self.interval,
                last: None,
            });
            Ok(sink)
        })
    }
}

impl SinkFactory for GroupSinkFactory {
    /// The group offers the guarantees of its weakest member.
    fn spec(&self) -> ConnectorSpec {
        let specs = self.members.iter().map(|member| member.factory.spec());
        specs.fold(
            ConnectorSpec {
                confirms: SinkDurability::Durable,
                ..self.spec
            },
            |combined, member_spec| ConnectorSpec {
                confirms: combined.confirms.min(member_spec.confirms),
                partial: combined.partial || member_spec.partial,
                ..combined
            },
        )
    }

    /// A batch whose response was lost is written again, possibly to another sink.
    fn repeats(&self) -> DeliveryGuarantee {
        DeliveryGuarantee::AtLeastOnce
    }

    fn terms(&self) -> SinkCapabilities {
        // Table-level events are not supported, because only one member would apply them.
        let orders = self
            .members
            .iter()
            .map(|member| member.factory.terms().order);
        let order = orders.reduce(|combined, member| {
            if combined == member {
                combined
            } else {
                SinkOrdering::Key
            }
        });
        let capabilities = SinkCapabilities::new().ordered_by(order.unwrap_or_default());
        let mut members = self.members.iter();
        if members.any(|member| member.factory.terms().appends) {
            capabilities.appending()
        } else {
            capabilities
        }
    }

    fn guarded(&self, guard: &FeedbackGuard, role: OutputRole) -> Option<Arc<dyn SinkFactory>> {
        let mut members = self.members.clone();
        for member in &mut members {
            if let Some(guarded) = member.factory.guarded(guard, role) {
                member.factory = guarded;
            }
        }
        Some(Arc::new(Self::new(
            self.spec,
            members,
            self.selection,
            self.interval,
        )))
    }

    fn open(&self, cx: SinkContext) -> GroupFuture<'_, Box<dyn Sink>> {
        self.open_all(cx, None)
    }

    fn open_in<'a>(
        &'a self,
        cx: SinkContext,
        host: &'a SinkHost,
    ) -> GroupFuture<'a, Box<dyn Sink>> {
        self.open_all(cx, Some(host))
    }

    fn probe(&self) -> GroupFuture<'_, ()> {
        Box::pin(async {
            let probes = self.members.iter().map(|member| member.factory.probe());
            let mut reports = Vec::new();
            for (member, result) in self.members.iter().zip(join_all(probes).await) {
                match result {
                    Ok(()) => return Ok(()),
                    Err(error) => reports.push(describe_failure(&member.id, &error)),
                }
            }
            Err(all_failed_error(&reports))
        })
    }

    /// Collects the members' findings and adds a warning for each unreachable member.
    fn check(&self) -> GroupFuture<'_, Vec<PreflightFinding>> {
        Box::pin(async {
            let checks = self.members.iter().map(|member| async {
                match member.factory.probe().await {
                    Ok(()) => member.factory.check().await,
                    Err(error) => Err(error),
                }
            });
            let results = join_all(checks).await.into_iter().zip(&self.members);
            let mut findings = Vec::new();
            for (result, member) in results {
                match result {
                    Ok(result) => findings.extend(result),
                    Err(error) => {
                        findings.push(PreflightFinding::new(
                            FindingSeverity::Warning,
                            describe_failure(&member.id, &error),
                        ));
                    }
                }
            }
            Ok(findings)
        })
    }
}

struct GroupSink {
    members: Vec<GroupMemberState>,
    committed: Vec<CommittedOffset>,
    selection: MemberSelection,
    interval: Duration,
    /// The member that was written to last.
    last: Option<usize>,
}

impl GroupSink {
    /// Returns the order in which to try the members: healthy ones first, then the rest.
    fn attempt_order(&mut self) -> Vec<usize> {
        let count = self.members.len();
        let first = match self.selection {
            MemberSelection::First => 0,
            MemberSelection::Next => self.last.map_or(0, |last| last + 1),
        };
        let (mut healthy, mut failed) = (Vec::new(), Vec::new());
        for index in (first..first + count).map(|index| index % count) {
            if self.members[index].is_healthy(self.interval) {
                healthy.push(index);
            } else {
                failed.push(index);
            }
        }
        healthy.append(&mut failed);
        healthy
    }
}

#[async_trait]
impl Sink for GroupSink {
    async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        let mut pending = GroupBatchProgress::new(batch);
        let mut failures = Vec::new();
        let mut arrival = None;
        for index in self.attempt_order() {
            let member = &mut self.members[index];
            match member.write(&pending.batch).await {
                Ok(result) => {
                    self.last = Some(index);
                    if let Some(reason) = pending.apply_outcomes(result) {
                        member.mark_failed(&reason);
                        failures.push(format!("`{}`: {reason}", member.id()));
                    }
                    if pending.is_done() {
                        break;
                    }
                }
                Err(error) if error.kind().policy() == ErrorPolicy::Pause => {
                    member.mark_failed(&error.report());
                    failures.push(describe_failure(member.id(), &error));
                    arrival = arrival.or(error
                        .request_failure()
                        .filter(|failure| *failure != RequestFailure::NotSent));
                }
                // No part of the batch was written, so pass the error on to the engine unchanged.
                Err(error) if pending.has_no_outcomes() => return Err(error),
                Err(error) => {
                    pending.retry_remaining(&error);
                    break;
                }
            }
        }
        if pending.has_no_outcomes() {
            // A batch that may have reached a member must be retried unchanged.
            return Err(all_failed_error(&failures)
                .with_request_failure(arrival.unwrap_or(RequestFailure::NotSent)));
        }
        Ok(pending.into_write_result())
    }

    async fn identify_rows(
        &mut self,
        messages: &[&Message],
    ) -> Result<Vec<Option<TargetRowId>>, ConnectorError> {
        // Members name their rows differently, so the first one speaks for all.
        let member = &mut self.members[0];
        if member.is_healthy(self.interval) {
            match async { member.open().await?.identify_rows(messages).await }.await {
                Ok(rows) => return Ok(rows),
                Err(error) => member.mark_failed(&error.report()),
            }
        }
        Ok(vec![None; messages.len()])
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        for member in &mut self.members {
            member.flush().await?;
        }
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        let closing = self.members.iter_mut().map(GroupMemberState::close);
        join_all(closing).await.into_iter().collect()
    }

    fn take_duplicates(&mut self) -> Vec<hermod_sdk::Text> {
        let members = self.members.iter_mut();
        members
            .flat_map(GroupMemberState::take_duplicates)
            .collect()
    }

    fn take_notices(&mut self) -> Vec<TableNotice> {
        let members = self.members.iter_mut();
        members.flat_map(GroupMemberState::take_notices).collect()
    }

    fn committed(&self) -> &[CommittedOffset] {
        &self.committed
    }

    async fn rewind(&mut self, last: Option<u64>) -> Result<(), ConnectorError> {
        for member in &mut self.members {
            member.rewind(last).await?;
        }
        Ok(())
    }
}

/// The records of a batch that no sink has accepted yet, and the outcomes of the rest.
struct GroupBatchProgress {
    batch: Batch,
    /// The index of each pending record in the original batch.
    indices: Vec<usize>,
    outcomes: Vec<Option<RecordOutcome>>,
}

impl GroupBatchProgress {
    fn new(batch: &Batch) -> Self {
        Self {
            batch: batch.clone(),
            indices: (0..batch.records.len()).collect(),
            outcomes: vec![None; batch.records.len()],
        }
    }

    /// Records a sink's outcomes; records to retry stay pending. Returns the reason if the sink
    /// accepted nothing.
    fn apply_outcomes(&mut self, result: SinkWriteResult) -> Option<String> {
        let SinkWriteResult::Each(outcomes) = result else {
            for index in self.indices.drain(..) {
                self.outcomes[index] = Some(RecordOutcome::Written);
            }
            self.batch.records.clear();
            return None;
        };
        let mut retry_reason = None;
        let total = self.batch.records.len();
        let records = mem::take(&mut self.batch.records);
        let indices = mem::take(&mut self.indices);
        for ((record, index), outcome) in records.into_iter().zip(indices).zip(outcomes) {
            if let RecordOutcome::Retry { reason, .. } = &outcome {
                retry_reason.get_or_insert_with(|| reason.clone());
                self.batch.records.push(record);
                self.indices.push(index);
            }
            self.outcomes[index] = Some(outcome);
        }
        retry_reason.filter(|_| self.indices.len() == total)
    }

    /// Returns whether every sink failed without reporting an outcome for any message.
    fn has_no_outcomes(&self) -> bool {
        self.outcomes.iter().all(Option::is_none)
    }

    fn is_done(&self) -> bool {
        self.indices.is_empty()
    }

    /// Hands the pending records back to the engine for retry, after a sink rejected them while
    /// others accepted the rest of the batch.
    fn retry_remaining(&mut self, error: &ConnectorError) {
        for index in self.indices.drain(..) {
            self.outcomes[index] = Some(RecordOutcome::Retry {
                reason: error.report(),
                after: error.retry_after(),
            });
        }
    }

    fn into_write_result(self) -> SinkWriteResult {
        let outcomes = self.outcomes.into_iter().map(|outcome| {
            outcome.unwrap_or_else(|| retry_outcome("no sink in the group accepted the message"))
        });
        write_result(outcomes.collect())
    }
}

fn describe_failure(id: &str, error: &ConnectorError) -> String {
    format!("`{id}`: {}", error.report())
}

fn all_failed_error(reports: &[String]) -> ConnectorError {
    let message = format!("all sinks in the group failed: {}", reports.join("; "));
    ConnectorError::new(ErrorKind::Unavailable, message)
}
