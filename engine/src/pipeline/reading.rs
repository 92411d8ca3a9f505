//! How the source of a workflow is read.

use std::sync::Arc;

use hermod_sdk::{Repeats, SourceContext, SourceFactory};
use tokio::sync::{mpsc, oneshot};

use super::{Pipeline, Shared};
use crate::{
    document::Level,
    intake::{self, Intake, Looks},
    keys,
    oversized::Oversized,
    panics,
    probes::Probes,
    stamp::Stamp,
    stop::Stop,
    tasks::Tasks,
};

impl Pipeline {
    /// Makes what takes messages that the log cannot hold.
    fn oversized(&self) -> Oversized {
        let Shared {
            plan,
            board,
            dead_letters,
            ..
        } = &*self.shared;
        Oversized {
            dead_letters: dead_letters.clone().filter(|_| !plan.stops_at_oversized()),
            sinks: plan.sinks.iter().map(|sink| sink.id.clone()).collect(),
            board: board.clone(),
            metrics: self.options.metrics.clone(),
            workflow: plan.id.clone(),
            source: plan.source.id.clone(),
            latest: None,
        }
    }

    pub(super) fn start_intake(
        &self,
        tasks: &Tasks,
        report: &mpsc::Sender<(&'static str, Stop)>,
        probes: Probes,
        factory: Arc<dyn SourceFactory>,
    ) -> oneshot::Receiver<intake::Ended> {
        let Shared {
            plan,
            board,
            buffer,
            ..
        } = &*self.shared;
        let generation = self
            .position
            .as_ref()
            .map_or(self.generation, hermod_sdk::Position::generation);
        let transactions = factory.terms().transactions;
        let (id, tested) = (plan.source.id.clone(), factory.clone());
        let intake = Intake {
            factory,
            context: SourceContext {
                workflow: plan.id.clone(),
                source: plan.source.id.clone(),
                generation,
            },
            level: plan.acknowledge,
            // What belongs together is written whole, up to a place that the source marks.
            marks_each: plan.acknowledge == Level::Delivered
                && !transactions
                && plan
                    .sinks
                    .iter()
                    .any(|sink| sink.factory.repeats() == Repeats::Transactional),
            buffer: buffer.clone(),
            log: self.log.clone(),
            position_key: keys::position(&plan.id, &plan.source.id),
            position: self.position.clone(),
            checkpoint: self.checkpoint.clone(),
            safe: self.checkpoint.safe.subscribe(),
            asked: self.shared.desk.asked(),
            desk: self.shared.desk.clone(),
            oversized: self.oversized(),
            board: board.clone(),
            metrics: self.options.metrics.clone(),
            stamp: Stamp::new(
                &plan.id,
                &self.options.metrics,
                self.options.idempotency_required,
            ),
            stop: self.stop_intake.clone(),
            transactions,
            is_in_transaction: transactions,
            looks: Looks::new(),
            turn: self.turn.clone(),
            compared: plan
                .sinks
                .iter()
                .any(|sink| sink.factory.repeats() == Repeats::Transactional),
        };
        let (done, ended) = oneshot::channel();
        let (recovery, stop) = (self.shared.recovery.clone(), self.stop_intake.clone());
        self.start(tasks, "intake", report, async move {
            let begun = tokio::select! {
                () = recovery.begun() => true,
                () = stop.cancelled() => false,
            };
            let result = if begun && probes.source(&id, &*tested).await {
                panics::supervise(&format!("source `{id}`"), intake.run()).await?
            } else {
                intake::Ended::default()
            };
            // Nobody waits for it any more only when the workflow has failed.
            drop(done.send(result));
            Ok(())
        });
        ended
    }
}
