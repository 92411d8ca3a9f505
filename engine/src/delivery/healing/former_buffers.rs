//! Notices that a target has lost messages of a buffer which the workflow has left (I17).
//!
//! The status of the workflow has what its sinks have seen of those offsets, and the former owners
//! [report](crate::buffer::former_offsets) the rest.

use hermod_sdk::CommittedOffset;
use tokio::time::Instant;

use crate::{
    buffer::{
        WorkflowBuffer,
        checkpoint::write_failure,
        former_offsets::{FormerOffset, OffsetFinding},
        target_offset::TargetOffset,
    },
    delivery::SinkDelivery,
    primitives::stop::StopReason,
    storage::log::DataLog,
};

pub(super) struct FormerBuffers<'a> {
    delivery: &'a SinkDelivery,
    offset: &'a TargetOffset,
    reports: Vec<FormerOffset>,
    /// When they were last fetched.
    fetched_at: Option<Instant>,
    /// Whether the target has not been read since one of them arrived.
    has_new_reports: bool,
    /// The offsets by which a loss was last marked. A report that arrives later may be of the same.
    marked_at: Option<Vec<CommittedOffset>>,
}

impl<'a> FormerBuffers<'a> {
    pub(super) fn new(delivery: &'a SinkDelivery, offset: &'a TargetOffset) -> Self {
        Self {
            delivery,
            offset,
            reports: Vec::new(),
            fetched_at: None,
            has_new_reports: false,
            marked_at: None,
        }
    }

    /// Returns when to look for reports again. There are none without a store.
    pub(super) fn next_fetch(&self) -> Option<Instant> {
        Some(self.fetched_at? + self.delivery.healing.check_interval())
    }

    /// Fetches the reports if that is due. Returns whether the target must be read for them.
    pub(super) async fn fetch_reports(&mut self) -> bool {
        let is_due = self.next_fetch().is_none_or(|due| due <= Instant::now());
        let Some(replica) = self.delivery.replica.as_ref().filter(|_| is_due) else {
            return false;
        };

        let reports = replica.former_offsets(&self.delivery.id).await;
        self.has_new_reports |= reports.iter().any(|it| !self.reports.contains(it));
        self.reports = reports;
        self.fetched_at = Some(Instant::now());
        self.has_new_reports
    }

    /// Marks a loss by the offsets that the sink has just read, and returns whether there is one.
    /// `has_gone_back` says whether the current buffer's offset has.
    pub(super) async fn compare(
        &mut self,
        found: &[CommittedOffset],
        has_gone_back: bool,
    ) -> Result<bool, StopReason> {
        let SinkDelivery { id, tables, .. } = self.delivery;
        if self.delivery.healing.is_orphan {
            return Ok(false);
        }

        let is_marked = (self.offset.commits(found))
            .is_some_and(|found| tables.tracker().compare_commits(id, found, has_gone_back));
        let lost: Vec<FormerOffset> = self
            .reports
            .extract_if(.., |report| self.offset.lacks(report, found))
            .collect();
        let is_new = lost.iter().any(|report| !self.is_marked(report, found));
        if is_marked {
            self.marked_at = Some(found.to_vec());
        } else if is_new {
            tables.tracker().mark_former_loss(id);
        }
        self.has_new_reports = false;
        tables.save_marks().await?;

        if let Some(replica) = &self.delivery.replica {
            for report in &lost {
                replica.forget_offset(report).await;
            }
        }
        Ok(is_marked || is_new)
    }

    /// Returns whether the offset of a reported buffer was the same when a loss was marked.
    fn is_marked(&self, report: &FormerOffset, found: &[CommittedOffset]) -> bool {
        let last = |offsets: &[CommittedOffset]| {
            let own = offsets.iter().find(|it| *it.stream == report.stream);
            own.map(|offset| offset.last)
        };
        report.finding != OffsetFinding::Lost
            && (self.marked_at.as_deref()).is_some_and(|marked| last(marked) == last(found))
    }

    /// Leaves word of a loss for the current owner, if this buffer is itself a former one.
    pub(super) async fn report_loss(&self) -> Result<(), StopReason> {
        let delivery = self.delivery;
        let (WorkflowBuffer::File(file), true) = (&delivery.buffer, delivery.healing.is_orphan)
        else {
            return Ok(());
        };

        let loss = FormerOffset {
            workflow: delivery.workflow.to_string(),
            sink: delivery.id.to_string(),
            stream: file.name().to_string(),
            finding: OffsetFinding::Lost,
        };
        let log = DataLog::new(file.log().clone());
        loss.leave(&log).await.map_err(write_failure)
    }
}
