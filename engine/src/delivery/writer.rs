//! Writes one part of a sink's work until each of its messages is written or a dead letter.

use std::{sync::atomic::Ordering, time::Duration};

use hermod_sdk::{ConnectorError, ErrorKind, Outcome, Policy, Sink, Written};
use tokio::time::Instant;

use super::{Delivery, part::Part};
use crate::{backoff::Backoff, clock, document::OnOutage, progress::Mark, stop::Stop};

/// How the writing of a part ended.
pub(super) enum End {
    /// Everything is settled; the cursor may pass.
    Done(Mark),
    /// The sink refuses the part as a whole; nothing of it is written.
    Refused(Part),
    /// The sink was away, and is tried with the first of these before it gets the rest.
    Small(Part, Part),
    /// The sink failed, and with it what it had taken before without confirming it.
    Lost,
}

/// What a round of writing left to do.
enum Round {
    /// Something was written or settled; begin the backoff anew.
    Progress,
    /// Nothing moved; wait at least this long.
    Wait(Duration),
    /// The sink is away; wait at least this long.
    Away(Duration),
    /// The sink is away, and messages became dead letters for that reason.
    GivenUp,
}

/// What came of the tries before.
pub(super) struct Tries {
    backoff: Backoff,
    /// How often in a row the sink was away.
    outages: u32,
}

impl Tries {
    pub(super) fn new(backoff: Backoff) -> Self {
        Self {
            backoff,
            outages: 0,
        }
    }
}

impl Delivery {
    pub(super) async fn write_part(
        &self,
        sink: &mut dyn Sink,
        mut part: Part,
        tries: &mut Tries,
        has_unconfirmed: bool,
    ) -> Result<End, Stop> {
        let (given, confirms_later) = (part.len(), self.factory.terms().confirms_later.is_some());
        self.board.hold((self.index, self.lane), part.oldest_ms());
        self.quarantine(&mut part).await?;
        loop {
            self.keep_order(&mut part).await?;
            self.skip(&mut part);
            if part.is_empty() {
                break;
            }
            let trial = self.flow.admit().await;
            // It may have been paused for long.
            if self.skip(&mut part) > 0 {
                continue;
            }
            if let Some((_, enough)) = &trial {
                match part.begin_with(*enough) {
                    (first, Some(rest)) => return Ok(End::Small(first, rest)),
                    (whole, None) => part = whole,
                }
            }
            let messages = part.len();
            if let Some(pace) = &self.pace {
                pace.wait(messages).await;
            }
            let mut batch = part.lend(&self.context.stream, self.context.epoch);
            self.complete(&mut batch.token);
            let began = Instant::now();
            let result = self.write_guarded(sink, &batch, part.is_isolated()).await;
            part.take_back(batch);
            if let Ok(written) = &result {
                self.trace(&part, written, began);
            }
            let round = match result {
                Ok(Written::All) => {
                    self.confirmed(messages, part.oldest_ms());
                    part.clear();
                    Round::Progress
                }
                Ok(Written::Each(outcomes)) => {
                    self.settle(&mut part, outcomes, &mut tries.outages).await?
                }
                Err(error) => match error.kind().policy() {
                    Policy::DeadLetter if part.divisible() => {
                        self.flow.answered(began);
                        return Ok(End::Refused(part));
                    }
                    Policy::DeadLetter => self.refused(&mut part, &error).await?,
                    Policy::Pause if self.gives_up(tries.outages) => {
                        self.give_up(&mut part, &error).await?;
                        Round::GivenUp
                    }
                    Policy::Pause | Policy::Stop => {
                        tries.outages += 1;
                        self.pause(&error, "write", (began, &mut tries.backoff))
                            .await?;
                        // I3: what it took of this part and has not confirmed may be lost with the failure too.
                        if has_unconfirmed || (confirms_later && part.len() < given) {
                            return Ok(End::Lost);
                        }
                        continue;
                    }
                },
            };
            self.go_on_after(round, (messages, began), &part, tries)
                .await;
        }
        self.board.block_lane((self.index, self.lane), None);
        self.board.hold((self.index, self.lane), None);
        Ok(End::Done(part.mark()))
    }

    /// Leaves out what somebody has given up for this sink (I3: on purpose, and counted); returns how many that are.
    fn skip(&self, part: &mut Part) -> usize {
        let until = self.flow.skipped();
        for record in part
            .records()
            .iter()
            .take_while(|record| record.seq < until)
        {
            self.progress.exclude(record.seq..record.seq + 1);
        }
        let skipped = part.pass_below(until);
        if skipped > 0 {
            self.skipped.inc_by(skipped as u64);
            tracing::info!(
                workflow = %self.workflow, sink = %self.id, messages = skipped,
                "messages were skipped, as somebody has asked for"
            );
        }
        skipped
    }

    /// Notes what a write of so many messages, which began then, says of the sink, and waits where nothing moved.
    async fn go_on_after(
        &self,
        round: Round,
        (messages, began): (usize, Instant),
        rest: &Part,
        tries: &mut Tries,
    ) {
        match round {
            Round::Progress => {
                self.flow.took(messages, began);
                tries.backoff.reset();
            }
            Round::GivenUp => {
                self.flow.failed(began, Duration::ZERO).await;
                tries.backoff.reset();
            }
            Round::Wait(least) => {
                self.flow.answered(began);
                if !rest.is_empty() {
                    tokio::time::sleep(least.max(tries.backoff.next_delay())).await;
                }
            }
            Round::Away(least) => {
                let wait = least.max(tries.backoff.next_delay());
                self.flow.failed(began, wait).await;
            }
        }
    }

    /// Makes what became of messages a part of their traces.
    fn trace(&self, part: &Part, written: &Written, began: Instant) {
        let spans = self.metrics.spans();
        if !spans.are_wanted() {
            return;
        }
        let (place, took) = ((&self.workflow, &self.id), began.elapsed());
        for (at, message) in part.messages().enumerate() {
            let outcome = match written {
                Written::All => Some(&Outcome::Written),
                Written::Each(outcomes) => outcomes.get(at),
            };
            match outcome {
                Some(Outcome::Written) => spans.delivered(place, message, took, None),
                Some(Outcome::Rejected { reason }) => {
                    spans.delivered(place, message, took, Some(reason));
                }
                // It is written again.
                Some(Outcome::Retry { .. }) | None => {}
            }
        }
    }

    fn gives_up(&self, outage: u32) -> bool {
        self.plan.on_outage == OnOutage::DeadLetter && outage >= self.plan.retry.outage_retries()
    }

    fn confirmed(&self, messages: usize, oldest_ms: Option<i64>) {
        self.writes.inc_by(messages as u64);
        self.board.count_delivered(self.index, messages as u64);
        if self.is_away.swap(false, Ordering::Relaxed) {
            self.recovery.is_over(&self.id);
        }
        if let Some(oldest) = oldest_ms {
            self.duration
                .observe((clock::now_ms() - oldest).max(0) as f64 / 1000.0);
        }
    }

    /// Applies the outcomes of a batch; what stays in the part must be written again.
    async fn settle(
        &self,
        part: &mut Part,
        outcomes: Vec<Outcome>,
        outage: &mut u32,
    ) -> Result<Round, Stop> {
        if outcomes.len() != part.len() {
            let (got, want) = (outcomes.len(), part.len());
            let reason = format!("sink `{}` gave {got} outcomes for {want} messages", self.id);
            return Err(Stop::failed(reason));
        }
        let oldest = part.oldest_ms();
        let give_up = self.gives_up(*outage);
        let (mut written, mut wait, mut blocked) = (0, Duration::ZERO, None);
        let (mut retried, mut rejected) = (false, false);
        let mut dead = Vec::new();
        for (mut attempt, outcome) in part.drain().zip(outcomes) {
            match outcome {
                Outcome::Written => written += 1,
                Outcome::Rejected { reason } => {
                    rejected = true;
                    self.count_failure();
                    attempt.refusals += 1;
                    if attempt.refusals > self.plan.retry.rejection_retries() {
                        dead.push(self.entry(attempt, ErrorKind::Rejected, &reason));
                    } else {
                        blocked.get_or_insert(reason);
                        part.put(attempt);
                    }
                }
                Outcome::Retry { reason, .. } if give_up => {
                    dead.push(self.entry(attempt, ErrorKind::Unavailable, &reason));
                }
                Outcome::Retry { reason, after } => {
                    // What stands behind a rejected message was not tried: that is no failure, and no outage.
                    if !rejected {
                        self.count_failure();
                    }
                    retried = true;
                    wait = wait.max(after.unwrap_or_default());
                    blocked.get_or_insert(reason);
                    part.put(attempt);
                }
            }
        }
        let moved = written > 0 || !dead.is_empty();
        let down = retried && !rejected;
        if down {
            self.is_away.store(true, Ordering::Relaxed);
        }
        if give_up {
            self.recovery.gave_up(&self.id);
        }
        *outage = if moved { 0 } else { *outage + u32::from(down) };
        if let Some(reason) = blocked.as_ref().filter(|_| down && !moved) {
            tracing::warn!(
                workflow = %self.workflow, sink = %self.id, error = %reason,
                "sink takes no message now; trying again"
            );
        }
        if written > 0 {
            self.confirmed(written, oldest);
        }
        self.board.block_lane((self.index, self.lane), blocked);
        self.dead_letter(dead).await?;
        Ok(if give_up && written == 0 && !rejected {
            Round::GivenUp
        } else if moved && wait.is_zero() {
            Round::Progress
        } else if down && !moved {
            Round::Away(wait)
        } else {
            Round::Wait(wait)
        })
    }

    /// Handles a message that the sink refuses though it is alone.
    async fn refused(&self, part: &mut Part, error: &ConnectorError) -> Result<Round, Stop> {
        self.count_failure();
        let mut dead = Vec::new();
        for mut attempt in part.drain() {
            attempt.refusals += 1;
            if attempt.refusals > self.plan.retry.rejection_retries() {
                dead.push(self.entry(attempt, error.kind(), &error.report()));
            } else {
                part.put(attempt);
            }
        }
        self.board
            .block_lane((self.index, self.lane), Some(error.report()));
        self.dead_letter(dead).await?;
        Ok(Round::Wait(error.retry_after().unwrap_or_default()))
    }

    async fn give_up(&self, part: &mut Part, error: &ConnectorError) -> Result<(), Stop> {
        self.is_away.store(true, Ordering::Relaxed);
        self.recovery.gave_up(&self.id);
        let report = error.report();
        let dead = part
            .drain()
            .map(|attempt| self.entry(attempt, error.kind(), &report));
        self.dead_letter(dead.collect()).await
    }
}
