//! The end of a workflow: its parts stop in the order in which nothing is lost.

use std::time::Duration;

use hermod_sdk::Policy;
use tokio::sync::{mpsc, oneshot};

use super::{Parts, Pipeline};
use crate::{backoff::Backoff, document::Level, intake, probes::asked, status::State, stop::Stop};

/// How long the end of a workflow waits for the store to keep the last position.
const REPLICATE_TIMEOUT: Duration = Duration::from_secs(3);

/// First and longest wait between two looks whether a node has all messages, and holds none.
const LOOK: Duration = Duration::from_millis(10);
const LOOK_MAX: Duration = Duration::from_millis(250);

/// How long the end of a workflow waits for the sink that gets its dead letters.
const TELL_TIMEOUT: Duration = Duration::from_secs(10);

impl Pipeline {
    /// Waits for the source's end, a request to stop, or a failure; then drains.
    pub(super) async fn run_parts(&self, parts: &mut Parts) -> Result<State, Stop> {
        if self.drains() {
            return self.drain(parts, None).await;
        }
        let drain = self.shared.drain.subscribe();
        let ended = tokio::select! {
            Some((part, stop)) = parts.failures.recv() => return self.fail(parts, part, stop).await,
            () = self.shared.abort.cancelled() => return self.fail(parts, "workflow", Stop::Cancelled).await,
            ended = intake_end(&mut parts.intake) => Some(ended),
            () = asked(drain) => None,
        };
        self.drain(parts, ended).await
    }

    /// The order of the end: stop intake, drain, flush, checkpoint, acknowledge, close.
    async fn drain(&self, parts: &mut Parts, ended: Option<intake::Ended>) -> Result<State, Stop> {
        let asked = self.shared.drain.borrow().is_some();
        if asked {
            self.shared.board.enter(State::Draining, None);
        }
        self.stop_intake.cancel();
        for ingress in &self.shared.ingresses {
            ingress.gate().close().await;
        }
        let ended = match ended {
            Some(ended) => Some(ended),
            None if parts.intake.is_some() => tokio::select! {
                ended = intake_end(&mut parts.intake) => Some(ended),
                () = self.deadline() => None,
                Some((part, stop)) = parts.failures.recv() => return self.fail(parts, part, stop).await,
            },
            None => None,
        };
        let complete = self.drains() || ended.as_ref().is_some_and(|ended| ended.complete);
        let complete = match self.finish_nodes(&mut parts.failures, complete).await {
            Ok(finished) => finished,
            Err((part, stop)) => return self.fail(parts, part, stop).await,
        };
        // Nothing comes in any more, so the buffer's end is the last message to deliver. Deliveries flush
        // and close their sinks when they have passed it.
        let (_, end) = self.shared.buffer.bounds();
        parts.end.send_replace(Some(end));
        tokio::select! {
            () = parts.delivered.ended() => {}
            () = self.deadline() => {}
            Some((part, stop)) = parts.failures.recv() => return self.fail(parts, part, stop).await,
            () = self.shared.abort.cancelled() => {}
        }
        if let Ok((part, stop)) = parts.failures.try_recv() {
            return self.fail(parts, part, stop).await;
        }
        if let Some(queue) = &self.queue {
            tokio::select! {
                () = queue.finish() => {}
                () = tokio::time::sleep(TELL_TIMEOUT) => {}
                () = self.deadline() => {}
            }
        }
        parts.tasks.cancel();
        parts.delivered.cancel();
        self.checkpoint.write().await?;
        if let Some(saver) = self.saver() {
            saver.finish().await;
        }
        if let Some(ended) = ended {
            self.replicate_last().await;
            let told =
                self.shared.plan.acknowledge == Level::Delivered || self.checkpoint.is_replicated();
            let safe = self.checkpoint.safe.borrow().clone().filter(|_| told);
            ended.finish(safe, &self.shared.plan.id).await;
        }
        let delivered = self.shared.progress.low().next >= end;
        Ok(if complete && delivered {
            State::Completed
        } else {
            State::Stopped
        })
    }

    /// Has nodes that remember let out what waits for more messages, once there are none; returns whether that was so, and all came out.
    /// Where the source goes on later, what they made of the last messages is delivered: another node then goes on without a repeat.
    async fn finish_nodes(
        &self,
        failures: &mut mpsc::Receiver<(&'static str, Stop)>,
        complete: bool,
    ) -> Result<bool, (&'static str, Stop)> {
        let saver = self.saver().filter(|_| !self.confirms_later());
        let finished = async {
            match saver {
                _ if complete => self.finish_keepers().await,
                Some(saver) => {
                    saver.rest().await;
                    Ok(())
                }
                None => Ok(()),
            }
        };
        tokio::select! {
            finished = finished => finished.map(|()| complete).map_err(|stop| ("node", stop)),
            // What nodes still hold then goes on after the next start.
            () = self.deadline() => Ok(false),
            Some(failed) = failures.recv() => Err(failed),
            () = self.shared.abort.cancelled() => Ok(false),
        }
    }

    /// Whether a sink says only when it is asked what it has.
    fn confirms_later(&self) -> bool {
        let mut sinks = self.shared.plan.sinks.iter();
        sinks.any(|sink| sink.factory.terms().confirms_later.is_some())
    }

    /// Has nodes that remember let out what waits for more messages: the source has none. Each has what those before it have made, and
    /// what they hold for a while.
    async fn finish_keepers(&self) -> Result<(), Stop> {
        for keeper in &self.keepers {
            let mut backoff = Backoff::new(LOOK, LOOK_MAX);
            loop {
                let (_, end) = self.shared.buffer.bounds();
                let cursors = self.shared.progress.cursors();
                if cursors.get(keeper.index()).is_none_or(|next| *next >= end) {
                    match keeper.finish().await {
                        Ok(true) => break,
                        Ok(false) => {}
                        Err(error) if error.kind().policy() == Policy::Pause => {}
                        Err(error) => return Err(Stop::failed(error.report())),
                    }
                }
                tokio::time::sleep(backoff.next_delay()).await;
            }
        }
        Ok(())
    }

    /// Keeps the last position for the next owner, if the store takes it in time.
    async fn replicate_last(&self) {
        let kept = tokio::time::timeout(REPLICATE_TIMEOUT, self.checkpoint.replicate_last()).await;
        let workflow = &self.shared.plan.id;
        match kept {
            Ok(Ok(())) => {}
            Ok(Err(error)) => tracing::warn!(%workflow, %error, "the last position was not kept"),
            Err(_) => tracing::warn!(
                %workflow, "the store did not keep the last position in time; some messages will come again"
            ),
        }
    }

    /// Waits until the time that a drain was given is over; for ever while none was asked for.
    async fn deadline(&self) {
        let mut drain = self.shared.drain.subscribe();
        loop {
            let asked = *drain.borrow_and_update();
            let over = async {
                match asked {
                    Some(until) => tokio::time::sleep_until(until).await,
                    None => std::future::pending().await,
                }
            };
            // It may be given another time meanwhile.
            tokio::select! {
                () = over => return,
                changed = drain.changed() => if changed.is_err() {
                    return std::future::pending().await;
                }
            }
        }
    }

    /// Ends everything after a failure; cursors that moved are still written.
    pub(super) async fn fail(
        &self,
        parts: &mut Parts,
        part: &str,
        stop: Stop,
    ) -> Result<State, Stop> {
        tracing::debug!(workflow = %self.shared.plan.id, part, %stop, "a part ended the workflow");
        for ingress in &self.shared.ingresses {
            ingress.gate().close().await;
        }
        self.stop_intake.cancel();
        parts.tasks.cancel();
        parts.delivered.cancel();
        parts.tasks.ended().await;
        parts.delivered.ended().await;
        if let Err(error) = self.checkpoint.write().await {
            tracing::warn!(workflow = %self.shared.plan.id, %error, "cursors were not written");
        }
        Err(stop)
    }
}

async fn intake_end(intake: &mut Option<oneshot::Receiver<intake::Ended>>) -> intake::Ended {
    match intake {
        Some(receiver) => match receiver.await {
            Ok(ended) => {
                *intake = None;
                ended
            }
            // It failed; the failure is reported on its own way.
            Err(_) => std::future::pending().await,
        },
        None => std::future::pending().await,
    }
}
