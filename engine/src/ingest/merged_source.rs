//! Reads several sources as one.
//!
//! The engine sees one source with parts: each member has its own position within the combined
//! position, and each message records the step at which it enters. An unreachable member does not
//! block the others, and is reopened at its last position. Push sources are listed alongside and
//! have their own ingresses.

use std::{
    future::Future,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use async_trait::async_trait;
use hermod_sdk::{
    ConnectorError, ErrorKind, ErrorPolicy, GapRemedy, Message, MessageMetadata, Position,
    PositionError, PreflightFinding, ReadLimit, ReadOutcome, ResumeMode, Source, SourceBatch,
    SourceCapabilities, SourceCommand, SourceContext, SourceFactory, SourceOpener, SourceReport,
    StepOutput, TableNotice, TablePhase, TableReport, Text, internal::FeedbackGuard,
};

use super::alignment::SourceAlignment;
use crate::primitives::{backoff::Backoff, retry_log::RetryLog};

/// Backoff before a member is reopened.
const BACKOFF_MIN: Duration = Duration::from_millis(100);
const BACKOFF_MAX: Duration = Duration::from_secs(30);

type MemberOpenFuture<'a, T> = Pin<Box<dyn Future<Output = Result<T, ConnectorError>> + Send + 'a>>;

/// One source of a merged source.
#[derive(Clone)]
pub(crate) struct MergedSourceMember {
    pub(crate) id: Text,
    /// The step at which the member's messages enter the graph.
    pub(crate) source_step: Text,
    pub(crate) factory: Arc<dyn SourceFactory>,
}

/// Factory for several sources that are read as one.
pub(crate) struct MergedSourceFactory {
    members: Arc<[MergedSourceMember]>,
    /// Push sources, each with its step ID.
    pushed: Vec<(Text, SourceOpener)>,
    /// Set if the workflow has event-time operators.
    alignment: Option<Arc<SourceAlignment>>,
}

impl MergedSourceFactory {
    pub(crate) fn new(members: Vec<MergedSourceMember>, pushed: Vec<(Text, SourceOpener)>) -> Self {
        Self {
            members: members.into(),
            pushed,
            alignment: None,
        }
    }

    /// Connects the members to event-time operators, starting with the partitions in the stored
    /// position.
    pub(crate) fn aligned(
        mut self,
        alignment: Arc<SourceAlignment>,
        position: Option<&Position>,
    ) -> Self {
        for (index, member) in self.members.iter().enumerate() {
            if member.factory.terms().partitions {
                let stored = position
                    .and_then(|combined| self.position_of(index, combined))
                    .map(|own| own.under(&member.id));
                alignment.add_partitions(&member.source_step, stored.as_ref());
            }
        }
        self.alignment = Some(alignment);
        self
    }

    /// Returns a member's position. The first member's may date from when it was the only source.
    fn position_of(&self, index: usize, position: &Position) -> Option<Position> {
        let member_position = position.for_member(&self.members[index].id);
        member_position.or_else(|| position.without_members().filter(|_| index == 0))
    }

    /// Returns the indexes of the members that read database tables.
    fn members_with_tables(&self, cx: &SourceContext) -> Vec<usize> {
        let has_tables = |index: &usize| self.members[*index].factory.table_source(cx).is_some();
        (0..self.members.len()).filter(has_tables).collect()
    }

    /// Starts to open each member. The one that `cx` names goes on with `remedy`.
    fn open_members(
        &self,
        position: Option<&Position>,
        cx: &SourceContext,
        remedy: Option<GapRemedy>,
    ) -> Box<dyn Source> {
        let with_tables = self.members_with_tables(cx);
        let members = self.members.iter().enumerate().map(|(index, member)| {
            let label_key = match with_tables[..] {
                [first, _, ..] if first == index => Some(MessageMetadata::FIRST_SOURCE),
                [_, _, ..] if with_tables.contains(&index) => Some(MessageMetadata::SOURCE),
                _ => None,
            };
            let position = position.and_then(|combined| self.position_of(index, combined));
            let context = SourceContext {
                source: member.id.clone(),
                ..cx.clone()
            };
            let remedy = remedy.filter(|_| member.id == cx.source);
            if let Some(alignment) = &self.alignment {
                alignment.set_ended(&member.source_step, false);
            }
            MergedMemberReader {
                label_key,
                alignment: self.alignment.clone(),
                ..MergedMemberReader::new(member.clone(), position, context, remedy)
            }
        });
        Box::new(MergedSource {
            members: members.collect(),
            first: 0,
            in_transaction: None,
            is_finite: self.pushed.is_empty(),
        })
    }

    /// Compares positions member by member.
    fn compare(
        &self,
        position: &Position,
        other_position: &Position,
        compare: impl Fn(&dyn SourceFactory, &Position, &Position) -> Result<bool, PositionError>,
    ) -> Result<bool, PositionError> {
        for (index, member) in self.members.iter().enumerate() {
            let Some(other_position) = self.position_of(index, other_position) else {
                continue;
            };
            let Some(member_position) = self.position_of(index, position) else {
                return Ok(false);
            };
            if !compare(&*member.factory, &member_position, &other_position)? {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

impl SourceFactory for MergedSourceFactory {
    fn guarded(&self, guard: &mut FeedbackGuard) -> Option<Arc<dyn SourceFactory>> {
        let mut members = self.members.to_vec();
        for member in &mut members {
            if let Some(guarded) = member.factory.guarded(guard) {
                member.factory = guarded;
            }
        }
        Some(Arc::new(Self {
            alignment: self.alignment.clone(),
            ..Self::new(members, self.pushed.clone())
        }))
    }

    fn open(
        &self,
        position: Option<Position>,
        cx: SourceContext,
    ) -> MemberOpenFuture<'_, Box<dyn Source>> {
        Box::pin(async move { Ok(self.open_members(position.as_ref(), &cx, None)) })
    }

    fn open_after_gap(
        &self,
        position: Option<Position>,
        cx: SourceContext,
        remedy: GapRemedy,
    ) -> MemberOpenFuture<'_, Box<dyn Source>> {
        Box::pin(async move { Ok(self.open_members(position.as_ref(), &cx, Some(remedy))) })
    }

    fn probe(&self) -> MemberOpenFuture<'_, ()> {
        Box::pin(async {
            // An unreachable member is opened later, but a configuration error is reported
            // immediately.
            let mut outcome = None;
            for member in &*self.members {
                match member.factory.probe().await {
                    Ok(()) => outcome = Some(Ok(())),
                    Err(error) if error.kind().policy() == ErrorPolicy::Pause => {
                        outcome = outcome.or(Some(Err(error)));
                    }
                    Err(error) => return Err(error),
                }
            }
            outcome.unwrap_or(Ok(()))
        })
    }

    fn covers(&self, position: &Position, other: &Position) -> Result<bool, PositionError> {
        self.compare(position, other, |factory, left, other| {
            factory.covers(left, other)
        })
    }

    fn holds(&self, position: &Position, other: &Position) -> Result<bool, PositionError> {
        self.compare(position, other, |factory, left, other| {
            factory.holds(left, other)
        })
    }

    fn terms(&self) -> SourceCapabilities {
        let capabilities: Vec<_> = self
            .members
            .iter()
            .map(|member| member.factory.terms())
            .collect();
        let restricted = capabilities
            .iter()
            .map(|terms| terms.resumes)
            .find(|resumes| *resumes != ResumeMode::Anywhere);
        let terms =
            SourceCapabilities::unknown().resumes(restricted.unwrap_or(ResumeMode::Anywhere));
        if capabilities.iter().any(|terms| terms.transactions) {
            terms.with_transactions()
        } else {
            terms
        }
    }

    fn check(&self) -> MemberOpenFuture<'_, Vec<PreflightFinding>> {
        Box::pin(async {
            let mut findings = Vec::new();
            for member in &*self.members {
                findings.extend(member.factory.check().await?);
            }
            Ok(findings)
        })
    }

    fn pushed(&self) -> Vec<(Text, SourceOpener)> {
        self.pushed.clone()
    }

    fn members(&self) -> Vec<(Text, Arc<dyn SourceFactory>)> {
        let members = self.members.iter();
        members
            .map(|member| (member.id.clone(), member.factory.clone()))
            .collect()
    }
}

/// Connection state of a member.
enum MemberReaderState {
    Open(Box<dyn Source>),
    /// The member is being opened, after a delay if it has failed.
    Opening(MemberOpenFuture<'static, Box<dyn Source>>),
    Ended,
}

/// Reads one member.
struct MergedMemberReader {
    member: MergedSourceMember,
    context: SourceContext,
    /// The metadata key under which its messages carry its ID, so that sinks can tell its tables from
    /// another member's (I12).
    label_key: Option<&'static str>,
    alignment: Option<Arc<SourceAlignment>>,
    /// Position to resume from.
    position: Option<Position>,
    /// How it goes on after its gap, until it has produced a position.
    remedy: Option<GapRemedy>,
    state: MemberReaderState,
    backoff: Backoff,
    retry_log: RetryLog,
    last_error: Option<String>,
    /// The `mark_each` setting to apply once the member is open.
    marks_each: Option<bool>,
    /// The notices and tables that the member had when it was last closed.
    notices: Vec<TableNotice>,
    tables: Vec<TableReport>,
}

impl MergedMemberReader {
    fn new(
        member: MergedSourceMember,
        position: Option<Position>,
        context: SourceContext,
        remedy: Option<GapRemedy>,
    ) -> Self {
        let mut reader = Self {
            member,
            context,
            label_key: None,
            alignment: None,
            position,
            remedy,
            state: MemberReaderState::Ended,
            backoff: Backoff::new(BACKOFF_MIN, BACKOFF_MAX),
            retry_log: RetryLog::default(),
            last_error: None,
            marks_each: None,
            notices: Vec::new(),
            tables: Vec::new(),
        };
        reader.state = MemberReaderState::Opening(reader.open(Duration::ZERO));
        reader
    }

    fn open(&self, delay: Duration) -> MemberOpenFuture<'static, Box<dyn Source>> {
        let (factory, context) = (self.member.factory.clone(), self.context.clone());
        let position = self.position.clone();
        let remedy = self.remedy;
        Box::pin(async move {
            tokio::time::sleep(delay).await;
            match remedy {
                Some(remedy) => factory.open_after_gap(position, context, remedy).await,
                None => factory.open(position, context).await,
            }
        })
    }

    /// Keeps what an open member has to say about its tables, before it is dropped.
    fn keep_table_status(&mut self) {
        if let MemberReaderState::Open(source) = &mut self.state {
            self.notices.extend(source.take_notices());
            self.tables = source.report().tables;
        }
    }

    /// Schedules a reopen if the error is transient, and returns the error otherwise.
    fn fail(&mut self, error: ConnectorError) -> Result<(), ConnectorError> {
        self.keep_table_status();
        if error.kind().policy() != ErrorPolicy::Pause {
            return Err(error.with_gap_details(|gap| gap.member = Some(self.member.id.clone())));
        }
        let source = &self.member.id;
        if error.is_reopen() {
            tracing::info!(workflow = %self.context.workflow, %source, "{error}");
            let wait = self.backoff.next_delay();
            self.state = MemberReaderState::Opening(self.open(wait));
            return Ok(());
        }

        let report = error.report();
        if let Some(attempts) = self.retry_log.record(&report) {
            tracing::warn!(
                name: "source error; retrying",
                workflow = %self.context.workflow, %source, kind = error.kind_name(), attempts,
                error = report, cause = error.likely_cause().name(),
                "source error; retrying while the other sources continue"
            );
        }
        self.last_error = Some(format!("source `{source}`: {report}"));
        let wait = error.retry_after().unwrap_or_default();
        let wait = wait.max(self.backoff.next_delay());
        self.state = MemberReaderState::Opening(self.open(wait));
        Ok(())
    }

    /// Reads a batch, or continues opening the member.
    async fn poll_member(
        &mut self,
        limit: ReadLimit,
        is_in_transaction: bool,
    ) -> Result<Option<ReadOutcome>, ConnectorError> {
        if let Some(alignment) = &self.alignment
            && !is_in_transaction
        {
            alignment
                .wait_until_readable(&self.member.source_step)
                .await;
        }

        let read = match &mut self.state {
            MemberReaderState::Open(source) => source.read(limit).await,
            MemberReaderState::Opening(opening) => match opening.await {
                Ok(mut source) => {
                    if let Some(enabled) = self.marks_each {
                        source.mark_each(enabled);
                    }
                    self.state = MemberReaderState::Open(source);
                    return Ok(None);
                }
                Err(error) => Err(error),
            },
            MemberReaderState::Ended => std::future::pending().await,
        };
        match read {
            Ok(ReadOutcome::End) => {
                if let Some(alignment) = &self.alignment {
                    alignment.set_ended(&self.member.source_step, true);
                }
                self.keep_table_status();
                if let MemberReaderState::Open(mut source) =
                    std::mem::replace(&mut self.state, MemberReaderState::Ended)
                {
                    drop(source.close().await);
                }
                Ok(None)
            }
            Ok(ReadOutcome::Batch(batch)) => {
                self.backoff.reset();
                self.retry_log.reset();
                self.last_error = None;
                self.remedy = None;
                Ok(Some(ReadOutcome::Batch(self.tag_batch(batch))))
            }
            Err(error) => self.fail(error).map(|()| None),
        }
    }

    /// Returns where to report the member's partitions, if it has any and an operator needs them.
    fn partition_observer(&self) -> Option<&SourceAlignment> {
        self.alignment
            .as_deref()
            .filter(|_| self.member.factory.terms().partitions)
    }

    /// Tags a batch and its positions with this member.
    fn tag_batch(&mut self, batch: SourceBatch) -> SourceBatch {
        let SourceBatch {
            mut messages,
            position,
        } = batch;
        let end_position = crate::storage::source_position::after_read(&messages, position.clone());
        crate::storage::source_position::merge(&mut self.position, &end_position);
        // The last message may lack a position only in the middle of a transaction.
        if let Some(last) = messages
            .last_mut()
            .filter(|_| !self.member.factory.terms().transactions)
        {
            last.position.get_or_insert_with(|| position.clone());
        }
        let id = &self.member.id;
        if let Some(alignment) = self.partition_observer() {
            alignment.add_partitions(&self.member.source_step, Some(&end_position.under(id)));
        }
        for message in &mut messages {
            message.position = message.position.as_ref().map(|position| position.under(id));
            message.set_resume_point(Some(StepOutput::new(self.member.source_step.clone(), "")));
            if let Some(key) = self.label_key {
                message.metadata.set(Text::from_static(key), id.clone());
            }
        }
        SourceBatch {
            messages,
            position: position.under(id),
        }
    }
}

struct MergedSource {
    members: Vec<MergedMemberReader>,
    /// Member to poll first, rotated for fairness.
    first: usize,
    /// Member that is in the middle of a transaction. No other member is read until it ends.
    in_transaction: Option<usize>,
    /// Whether the input is complete once all members have ended.
    is_finite: bool,
}

type MemberReadFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// Resolves with the first of several futures to complete.
struct FirstReady<'a, T>(Vec<(usize, MemberReadFuture<'a, T>)>);

impl<T> Future for FirstReady<'_, T> {
    type Output = (usize, T);

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        for (index, future) in &mut self.0 {
            if let Poll::Ready(output) = future.as_mut().poll(cx) {
                return Poll::Ready((*index, output));
            }
        }
        Poll::Pending
    }
}

impl MergedSource {
    /// Has a member with a gap try again, while another is getting past its own. Neither could do that otherwise.
    fn defer_gap(
        &mut self,
        index: usize,
        read: Result<Option<ReadOutcome>, ConnectorError>,
    ) -> Result<Option<ReadOutcome>, ConnectorError> {
        let mut others = self
            .members
            .iter()
            .enumerate()
            .filter(|(other, _)| *other != index);
        if !read.as_ref().is_err_and(ConnectorError::is_gap)
            || others.all(|(_, other)| other.remedy.is_none())
        {
            return read;
        }

        let member = &mut self.members[index];
        let delay = member.backoff.next_delay();
        member.state = MemberReaderState::Opening(member.open(delay));
        Ok(None)
    }

    fn all_ended(&self) -> bool {
        let mut states = self.members.iter().map(|member| &member.state);
        states.all(|state| matches!(state, MemberReaderState::Ended))
    }
}

#[async_trait]
impl Source for MergedSource {
    async fn read(&mut self, limit: ReadLimit) -> Result<ReadOutcome, ConnectorError> {
        while !self.all_ended() {
            let (count, first, in_transaction) =
                (self.members.len(), self.first, self.in_transaction);
            let members = self.members.iter_mut().enumerate();
            let members = members.filter(|(index, _)| {
                in_transaction.is_none_or(|in_transaction| in_transaction == *index)
            });
            let mut reads: Vec<_> = members
                .map(|(index, member)| {
                    let next: MemberReadFuture<'_, _> =
                        Box::pin(member.poll_member(limit, in_transaction.is_some()));
                    (index, next)
                })
                .collect();
            reads.sort_by_key(|(index, _)| (index + count - first) % count);
            let (index, read) = FirstReady(reads).await;
            let Some(read) = self.defer_gap(index, read)? else {
                if !matches!(self.members[index].state, MemberReaderState::Open(_)) {
                    // Its open transaction will be redelivered from the start.
                    self.in_transaction = None;
                }
                continue;
            };
            self.first = (index + 1) % count;
            if let ReadOutcome::Batch(batch) = &read {
                let is_incomplete = |last: &Message| last.position.is_none();
                let transactions = self.members[index].member.factory.terms().transactions;
                let is_incomplete =
                    transactions && batch.messages.last().is_some_and(is_incomplete);
                self.in_transaction = is_incomplete.then_some(index);
            }
            return Ok(read);
        }
        if !self.is_finite {
            return std::future::pending().await;
        }
        Ok(ReadOutcome::End)
    }

    fn mark_each(&mut self, enabled: bool) {
        for member in &mut self.members {
            let enabled = enabled || member.partition_observer().is_some();
            member.marks_each = Some(enabled);
            if let MemberReaderState::Open(source) = &mut member.state {
                source.mark_each(enabled);
            }
        }
    }

    async fn acknowledge(&mut self, position: &Position) -> Result<(), ConnectorError> {
        for (index, member) in self.members.iter_mut().enumerate() {
            let member_position = position.for_member(&member.member.id);
            if let (Some(member_position), MemberReaderState::Open(source)) =
                (member_position, &mut member.state)
                && let Err(error) = source.acknowledge(&member_position).await
            {
                member.fail(error)?;
                // Its open transaction will be redelivered from the start.
                self.in_transaction = self
                    .in_transaction
                    .filter(|in_transaction| *in_transaction != index);
            }
        }
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        let mut result = Ok(());
        for member in &mut self.members {
            if let MemberReaderState::Open(source) = &mut member.state {
                result = result.and(source.close().await);
            }
        }
        result
    }

    fn report(&self) -> SourceReport {
        let mut merged = SourceReport::default();
        for member in &self.members {
            let MemberReaderState::Open(source) = &member.state else {
                merged.warning = merged.warning.or_else(|| member.last_error.clone());
                merged
                    .tables
                    .extend(attribute(member.tables.clone(), &member.member.id));
                continue;
            };
            let report = source.report();
            merged.warning = merged.warning.or(report.warning);
            merged
                .tables
                .extend(attribute(report.tables, &member.member.id));
            merged
                .gauges
                .extend(report.gauges.into_iter().map(|mut gauge| {
                    gauge.name = format!("{}_{}", member.member.id, gauge.name).into();
                    gauge
                }));
        }
        // I12: of two tables with the same name, a diverged one is reported.
        let tables = &mut merged.tables;
        tables.sort_by_cached_key(|table| (table.name.clone(), table.diverged.is_none()));
        tables.dedup_by(merge_namesakes);
        merged
    }

    fn take_notices(&mut self) -> Vec<TableNotice> {
        let mut notices = Vec::new();
        for member in &mut self.members {
            notices.append(&mut member.notices);
            if let MemberReaderState::Open(source) = &mut member.state {
                notices.extend(source.take_notices());
            }
        }
        notices
    }

    /// Sends the command to every member that it concerns, and succeeds if one accepts it.
    async fn command(&mut self, command: SourceCommand) -> Result<(), ConnectorError> {
        let mut last_error = ConnectorError::new(ErrorKind::Unavailable, "no source is open");
        let mut is_accepted = false;
        let listed = self.report().tables;
        for member in &mut self.members {
            let MemberReaderState::Open(source) = &mut member.state else {
                continue;
            };
            let Some(share) = member_share(&command, &source.report().tables, &listed) else {
                continue;
            };
            match source.command(share).await {
                Ok(()) => is_accepted = true,
                Err(error) => last_error = error,
            }
        }
        if is_accepted { Ok(()) } else { Err(last_error) }
    }
}

/// Names the member that captures these tables.
fn attribute(mut tables: Vec<TableReport>, member: &Text) -> Vec<TableReport> {
    for table in &mut tables {
        table.members = vec![member.clone()];
    }
    tables
}

/// Adds a report to the one that is kept, if both have the same name. Returns whether they do.
fn merge_namesakes(other: &mut TableReport, kept: &mut TableReport) -> bool {
    if other.name != kept.name {
        return false;
    }
    kept.members.append(&mut other.members);
    kept.not_captured = kept.not_captured.take().or(other.not_captured.take());
    if matches!(other.phase, TablePhase::Pending | TablePhase::Snapshotting) {
        kept.phase = other.phase;
    }
    true
}

/// Returns a command without the tables that only other members capture, or `None` if none remain.
fn member_share(
    command: &SourceCommand,
    own: &[TableReport],
    all: &[TableReport],
) -> Option<SourceCommand> {
    let has = |tables: &[TableReport], name: &Text| tables.iter().any(|table| table.name == *name);
    let concerns = |name: &Text| has(own, name) || !has(all, name);
    match command {
        SourceCommand::Snapshot { tables, .. } if !tables.is_empty() => {
            let share: Vec<_> = tables
                .iter()
                .filter(|name| concerns(name))
                .cloned()
                .collect();
            (!share.is_empty()).then(|| SourceCommand::snapshot(share))
        }
        SourceCommand::Repair { table, .. } if !concerns(table) => None,
        _ => Some(command.clone()),
    }
}

#[cfg(test)]
mod tests;
