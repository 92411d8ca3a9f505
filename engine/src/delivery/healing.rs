//! Deals with a target that lacks messages which it had committed (I17).
//!
//! The sink notices that before it writes, and refuses. The cursor never moves back: the writer keeps its
//! batch, the lost messages are [repeated](repeat) from the retained part of the buffer, and the batch is
//! then tried again. The target's offset says how far that has come, so a crash repeats nothing.
//!
//! | The loss | Its state | The sink |
//! |---|---|---|
//! | Cannot be repeated exactly, or healing is off | Marked | Goes on |
//! | Is recent | Healing, then healed | Goes on afterward |
//! | Is older | Waiting, until a user heals or accepts it | Waits |
//!
//! A state is durable before the sink acts on it. The messages of [former buffers](former_buffers) can only be marked.

mod commit_times;
mod former_buffers;
mod repeat;

use std::{mem, ops::Range, time::Duration};

use hermod_model::operations::{HealingObstacle, TargetLoss, TargetLossState};
use hermod_sdk::{
    ErrorCause, ErrorPolicy, Sink,
    internal::{OffsetLoss, TargetObserver as _},
};
use tokio::time::{Instant, sleep};

use super::{SinkDelivery, dispatcher::GraphVersions};
use crate::{
    buffer::target_offset::TargetOffset,
    observe::fault::Fault,
    primitives::{clock, stop::StopReason},
    tables::losses::LostMessages,
};
use commit_times::CommitTimes;
use former_buffers::FormerBuffers;
use repeat::{LossSurvey, RepeatEnd, Repetition};

/// How a sink heals its target.
pub(crate) struct HealingSetup {
    /// How old a loss may be to need no decision. `None` if every loss is only marked.
    pub(crate) within_ms: Option<u64>,
    /// The steps that the retained messages had.
    pub(crate) steps: Option<GraphVersions>,
    pub(crate) check_interval_ms: u64,
    /// Whether another node has the workflow by now, and with it the status.
    pub(crate) is_orphan: bool,
    /// Whether senders are acknowledged when the cursor moves, and not when a position is stored.
    pub(crate) acknowledges_at_once: bool,
}

impl HealingSetup {
    fn check_interval(&self) -> Duration {
        Duration::from_millis(self.check_interval_ms)
    }
}

pub(super) struct TargetGuard<'a> {
    delivery: &'a SinkDelivery,
    offset: &'a TargetOffset,
    commits: CommitTimes,
    former: FormerBuffers<'a>,
    checked_at: Instant,
    /// Whether the target has gone back since the offsets were last compared.
    has_gone_back: bool,
}

impl<'a> TargetGuard<'a> {
    /// Returns `None` unless the sink is transactional.
    pub(super) fn new(delivery: &'a SinkDelivery) -> Option<Self> {
        let offset = delivery.progress.target(delivery.index)?;
        Some(Self {
            offset,
            former: FormerBuffers::new(delivery, offset),
            commits: CommitTimes::new(delivery.healing.within_ms.unwrap_or(0)),
            checked_at: Instant::now(),
            has_gone_back: false,
            delivery,
        })
    }

    /// Notes that whatever is not committed yet will be committed later than now.
    pub(super) fn note_time(&mut self) {
        let confirmed = self.offset.watch().confirmed();
        self.commits.note(confirmed);

        let SinkDelivery { id, tables, .. } = self.delivery;
        let own = confirmed.map_or(0, |last| last + 1);
        tables.tracker().record_own_commits(id, own);
    }

    /// Marks the loss of a former buffer's messages, by the offsets that the sink has just read.
    pub(super) async fn compare_offsets(&mut self, sink: &mut dyn Sink) -> Result<(), StopReason> {
        let has_gone_back = mem::take(&mut self.has_gone_back) || self.delivery.has_target_loss();
        let found = sink.committed().to_vec();
        if self.former.compare(&found, has_gone_back).await? {
            self.count_loss();
        }
        Ok(())
    }

    fn count_loss(&self) {
        let delivery = self.delivery;
        let losses = &delivery.reporter.metrics.target_losses;
        (losses.with_label_values(&[&*delivery.workflow, &*delivery.id])).inc();
    }

    /// Reads the offset of a target that has had no commit for a while. Returns when to do that next.
    pub(super) async fn check_if_idle(
        &mut self,
        sink: &mut dyn Sink,
    ) -> Result<Option<Instant>, StopReason> {
        self.note_time();
        let has_reports = Box::pin(self.former.fetch_reports()).await;
        if has_reports || self.next_check().is_some_and(|due| due <= Instant::now()) {
            Box::pin(self.check(sink)).await?;
            Box::pin(self.recover(sink, None)).await?;
        }
        let due = self.next_check().into_iter();
        Ok(due.chain(self.former.next_fetch()).min())
    }

    fn next_check(&self) -> Option<Instant> {
        let SinkDelivery { id, tables, .. } = self.delivery;
        if tables.tracker().shares_target(id) {
            return Some(self.checked_at + self.delivery.healing.check_interval());
        }

        let within = Duration::from_millis(self.delivery.healing.within_ms?);
        let latest_commit = self.commits.latest()?;
        let due = self.checked_at.max(latest_commit) + self.delivery.healing.check_interval();
        (due.duration_since(latest_commit) <= within).then_some(due)
    }

    /// An outage is no fault while there is nothing to write.
    async fn check(&mut self, sink: &mut dyn Sink) -> Result<(), StopReason> {
        self.offset.watch().request_check();
        let checked = sink.flush().await;
        self.checked_at = Instant::now();
        match checked {
            Err(error) if error.kind().policy() == ErrorPolicy::Stop => {
                Err(self.delivery.stop_for(&error, "read its offset"))
            }
            Err(_) => Ok(()),
            Ok(()) => self.compare_offsets(sink).await,
        }
    }

    /// Returns once the sink can write again, or once the workflow stops and it has nothing to write.
    /// `next` is the first message of the writer's batch, if it has one.
    pub(super) async fn recover(
        &mut self,
        sink: &mut dyn Sink,
        next: Option<u64>,
    ) -> Result<(), StopReason> {
        let delivery = self.delivery;
        let tracker = delivery.tables.tracker();
        let next = next.unwrap_or_else(|| delivery.progress.cursors()[delivery.index]);

        let has_gone_back = delivery.has_target_loss();
        while let Some(found) = self.offset.watch().loss() {
            let seqs = self.offset.hold(found, next);
            tracker.forget_committed(&delivery.id);
            let survey = LossSurvey::of(delivery, self.offset, found, seqs.clone()).await?;
            if survey.is_harmless() {
                self.offset.watch().reset(found.found);
                self.end_latest(true);
                continue;
            }

            let lost = self.assess(seqs, &survey);
            if lost.loss.state == TargetLossState::Marked {
                self.former.report_loss().await?;
                tracker.give_up_loss(&delivery.id, lost.loss);
            } else {
                tracker.set_latest_loss(&delivery.id, lost.clone());
            }
            delivery.tables.save_marks().await?;

            match lost.loss.state {
                TargetLossState::Waiting if self.wait(sink, found, &lost).await? => {}
                TargetLossState::Waiting => return Ok(()),
                TargetLossState::Healing => self.heal(sink, found, &survey, lost).await?,
                TargetLossState::Accepted => {
                    delivery
                        .progress
                        .outcomes()
                        .record_given_up(&delivery.id, lost.seqs);
                    self.offset.watch().reset(found.found);
                }
                _ => self.offset.watch().reset(found.found),
            }
        }

        self.end_latest(false);
        delivery.tables.save_marks().await?;
        self.offset.release();
        delivery.progress.notify_moved();

        if has_gone_back && tracker.shares_target(&delivery.id) {
            self.has_gone_back = true;
            self.check(sink).await?;
        }
        Ok(())
    }

    /// Decides what becomes of a loss. An earlier decision about the same messages stands.
    fn assess(&self, seqs: Range<u64>, survey: &LossSurvey) -> LostMessages {
        let delivery = self.delivery;
        let stream = delivery.buffer.stream().to_string();
        let known = delivery
            .tables
            .tracker()
            .latest_loss(&delivery.id)
            .filter(|known| {
                let is_same = match known.loss.state {
                    TargetLossState::Waiting => known.seqs.start == seqs.start,
                    TargetLossState::Healed => false,
                    _ => known.seqs.start <= seqs.start,
                };
                is_same && known.stream == stream && seqs.end <= known.seqs.end
            });

        let mut lost = known.unwrap_or_else(|| {
            self.count_loss();
            let mut loss = TargetLoss::new(
                self.first_state(seqs.start, survey),
                clock::now_ms().cast_unsigned(),
            );
            loss.messages = survey.messages;
            loss.oldest_ms = survey.oldest_ms.map(i64::cast_unsigned);
            LostMessages { stream, seqs, loss }
        });
        if survey.obstacle.is_some() && lost.loss.state != TargetLossState::Accepted {
            lost.loss.state = TargetLossState::Marked;
            lost.loss.obstacle = survey.obstacle;
        }
        lost
    }

    /// A loss is as old as its first commit, which followed both the message's arrival and the commit before it.
    fn first_state(&self, first: u64, survey: &LossSurvey) -> TargetLossState {
        let since_arrival = survey
            .oldest_ms
            .map_or(u64::MAX, |ms| (clock::now_ms() - ms).max(0).cast_unsigned());
        let age_ms = self.commits.age_ms_max(first).min(since_arrival);
        if Some(age_ms) < self.delivery.healing.within_ms {
            TargetLossState::Healing
        } else {
            TargetLossState::Waiting
        }
    }

    /// Waits until a user decides or the target changes. Returns false if the workflow stops first.
    async fn wait(
        &mut self,
        sink: &mut dyn Sink,
        found: OffsetLoss,
        lost: &LostMessages,
    ) -> Result<bool, StopReason> {
        let delivery = self.delivery;
        let tracker = delivery.tables.tracker();
        let mut controls = delivery.flow.watch_controls();
        let skipped_until = delivery.flow.skip_until();
        let first_retained = delivery.buffer.bounds().0;
        delivery
            .reporter
            .set_error(Some(Fault::new(ErrorCause::Corrupt, lost.loss.to_string())));

        while tracker.latest_loss(&delivery.id).as_ref() == Some(lost)
            && self.offset.watch().loss() == Some(found)
            && delivery.buffer.bounds().0 <= first_retained.max(lost.seqs.start)
        {
            tokio::select! {
                _ = controls.changed() => {}
                () = sleep(self.delivery.healing.check_interval()) => {}
                () = delivery.shutdown.wait_until_drained() => return Ok(false),
            }
            // I16: a skip needs no sink, and gives up everything before it.
            if delivery.flow.skip_until() > skipped_until.max(lost.seqs.start) {
                let mut accepted = lost.clone();
                accepted.loss.state = TargetLossState::Accepted;
                tracker.set_latest_loss(&delivery.id, accepted);
            } else {
                self.check(sink).await?;
            }
        }
        delivery.reporter.set_error(None);
        Ok(true)
    }

    async fn heal(
        &mut self,
        sink: &mut dyn Sink,
        found: OffsetLoss,
        survey: &LossSurvey,
        mut lost: LostMessages,
    ) -> Result<(), StopReason> {
        let delivery = self.delivery;
        self.offset.watch().reset(found.found);
        self.commits.forget_after(found.found);
        self.note_time();

        delivery.tables.set_healing(true);
        let end = Repetition::new(delivery, lost.loss)
            .run(sink, survey.seqs.clone())
            .await;
        delivery.tables.set_healing(false);

        let tracker = delivery.tables.tracker();
        match end? {
            RepeatEnd::Complete => {
                lost.loss.state = TargetLossState::Healed;
                tracker.set_latest_loss(&delivery.id, lost);
            }
            RepeatEnd::Skipped => {
                lost.loss.state = TargetLossState::Accepted;
                tracker.set_latest_loss(&delivery.id, lost);
            }
            RepeatEnd::Incomplete(obstacle) => {
                lost.loss.obstacle = Some(obstacle);
                tracker.give_up_loss(&delivery.id, lost.loss);
            }
            RepeatEnd::WentBackAgain => {}
        }
        Ok(())
    }

    /// Ends a loss that is still under way, although the target's offset no longer shows one. A newer backup
    /// may have been restored, or the workflow may have another buffer or target by now.
    fn end_latest(&self, lacks_nothing: bool) {
        let delivery = self.delivery;
        let tracker = delivery.tables.tracker();
        let Some(mut lost) = tracker.latest_loss(&delivery.id).filter(|lost| {
            matches!(
                lost.loss.state,
                TargetLossState::Waiting | TargetLossState::Healing
            )
        }) else {
            return;
        };

        let has_all = lacks_nothing
            || self
                .offset
                .watch()
                .confirmed()
                .is_some_and(|last| last + 1 >= lost.seqs.end);
        if has_all && *lost.stream == **delivery.buffer.stream() {
            lost.loss.state = TargetLossState::Healed;
            tracker.set_latest_loss(&delivery.id, lost);
        } else {
            lost.loss.obstacle = Some(HealingObstacle::NoOffset);
            tracker.give_up_loss(&delivery.id, lost.loss);
        }
    }
}
