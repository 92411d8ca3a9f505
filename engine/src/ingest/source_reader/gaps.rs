//! Takes a source past a gap, if its settings or a user have asked for that (I17).

use std::mem;

use hermod_model::operations::SourceOrder;
use hermod_sdk::{
    ConnectorError, ErrorKind, GapRemedy, Position, Source, SourceCommand, SourceContext,
    TableNotice, TableNoticeKind, Text,
};

use super::{PendingAppends, SourceReader, SourceReaderOutcome};
use crate::{primitives::stop::StopReason, tables::SaveUrgency};

const ACCEPTED_REASON: &str = "changes are missing, because a user has accepted a gap in the source. \
     Run `hermod verify --repair`, or request a snapshot";
const ROLLBACK_REASON: &str = "the source has gone back in time. Request a snapshot";

#[derive(Default)]
pub(crate) struct GapRecovery {
    /// The source to open after its gap, until it has produced a position.
    pending: Option<(Text, GapRemedy)>,
    /// A source that keeps logging what cannot be decoded would otherwise be copied forever.
    has_recovered_by_itself: bool,
    owes_snapshot: bool,
}

impl SourceReader {
    /// Prepares for the order that came with this run.
    pub(super) async fn accept_order(&mut self) -> Result<(), StopReason> {
        match self.mailbox.order.get().cloned() {
            Some(SourceOrder::SkipGap { source, remedy })
                if self.remedies(&source).contains(&remedy) =>
            {
                if remedy == GapRemedy::Accept {
                    self.mark_all(ACCEPTED_REASON).await?;
                }
                self.gaps.pending = Some((source.into(), remedy));
            }
            order => self.gaps.owes_snapshot = order == Some(SourceOrder::Snapshot),
        }
        Ok(())
    }

    /// Notes that the source has produced a position, and returns whether that fulfills its order.
    pub(super) fn note_position(&mut self, position: &Position) -> bool {
        // The other members of a merged source go on while this one opens.
        let is_merged = !self.factory.members().is_empty();
        let is_own = |(source, _): &mut (Text, GapRemedy)| {
            !is_merged || position.for_member(source).is_some()
        };
        self.gaps.pending.take_if(is_own);
        self.mailbox.order.get().is_some()
            && self.gaps.pending.is_none()
            && !self.gaps.owes_snapshot
            && !self.mailbox.order_followed.is_cancelled()
    }

    /// An order must survive a crash until the position that follows it does.
    pub(super) async fn end_order(
        &mut self,
        source: &mut dyn Source,
        pending: &mut PendingAppends,
        outcome: &mut SourceReaderOutcome,
    ) -> Result<(), StopReason> {
        self.drain_pending(source, pending, outcome).await?;
        if pending.is_empty() {
            self.mailbox.order_followed.cancel();
        }
        Ok(())
    }

    pub(super) async fn open_once(&self) -> Result<Box<dyn Source>, ConnectorError> {
        let position = self.position.clone();
        let context = self.context.clone();
        match self.gaps.pending.clone() {
            Some((source, remedy)) => {
                self.factory
                    .open_after_gap(position, SourceContext { source, ..context }, remedy)
                    .await
            }
            None => self.factory.open(position, context).await,
        }
    }

    /// Requests a snapshot that was ordered, once the source can take it.
    pub(super) async fn request_owed_snapshot(&mut self, source: &mut dyn Source) {
        if !self.gaps.owes_snapshot {
            return;
        }

        let requested = source.command(SourceCommand::snapshot(Vec::new())).await;
        self.gaps.owes_snapshot = requested
            .as_ref()
            .is_err_and(|error| error.kind() == ErrorKind::Unavailable);
        if let Err(error) = requested
            && !self.gaps.owes_snapshot
        {
            tracing::warn!(workflow = %self.context.workflow, %error, "cannot take the requested snapshot");
        }
    }

    /// Returns whether the source is to be opened again after this error. Any other gap is recorded.
    pub(super) async fn recovers_from(
        &mut self,
        error: &ConnectorError,
    ) -> Result<bool, StopReason> {
        let Some(gap) = error.gap_details() else {
            return Ok(false);
        };
        let source = gap.member.as_ref().unwrap_or(&self.context.source).clone();
        if gap.asks_for_snapshot && !mem::replace(&mut self.gaps.has_recovered_by_itself, true) {
            tracing::warn!(workflow = %self.context.workflow, %source, "{error}; taking a new snapshot, as `snapshot` is `when_needed`");
            self.gaps.pending = Some((source, GapRemedy::Snapshot));
            return Ok(true);
        }

        if gap.is_rollback {
            self.mark_all(ROLLBACK_REASON).await?;
        }
        let remedies = self.remedies(&source);
        if !remedies.is_empty() {
            self.mailbox.gap_in.get_or_init(|| (source, remedies));
        }
        Ok(false)
    }

    fn remedies(&self, source: &str) -> &'static [GapRemedy] {
        let mut sources = self.factory.members();
        sources.push((self.context.source.clone(), self.factory.clone()));
        sources
            .iter()
            .find(|(id, _)| **id == *source)
            .map_or(&[], |(_, factory)| factory.terms().gap_remedies)
    }

    async fn mark_all(&self, reason: &str) -> Result<(), StopReason> {
        let notice = TableNotice::new("", TableNoticeKind::Diverged, reason);
        self.tables.tracker.apply_notices(None, &[notice]);
        self.tables.save(SaveUrgency::Now).await
    }
}
