//! Hands all that the log has under one sink's ID to another.

use hermod_sdk::Text;
use hermod_wal::{Batch, Log};

use super::{BacklogState, Transition};
use crate::{
    buffer::former_steps::RouteAges,
    plan::ExecutionPlan,
    primitives::clock,
    runtime::takeover::StartError,
    storage::{keys, log::DataLog, sink_renames::IdReuse},
};

impl Transition {
    /// Renames sinks in one atomic write. The rest of the takeover then finds the log as if they had
    /// always had their new IDs, and so does the next start after a crash.
    pub(crate) async fn commit_renames(
        &self,
        log: &DataLog,
        state: &BacklogState,
        plan: &ExecutionPlan,
        scope: &str,
    ) -> Result<(), StartError> {
        let mut renames = state.renames.clone();
        for (from, to) in self.renames() {
            renames.add(from, to);
        }
        let now = IdReuse {
            at_ms: clock::now_ms(),
            stream: state.stream.clone(),
            end: state.end,
        };
        renames.reuse(|id| plan.has_sink(id), &now);
        if renames == state.renames && self.renames().next().is_none() {
            return Ok(());
        }

        let moved: Vec<(&Text, &Text)> = self
            .renames()
            .filter(|(from, _)| state.sinks.contains_key(*from))
            .collect();
        let mut graphs = state.graphs.clone();
        let mut former = state.former.clone();
        let mut routes = RouteAges::read(log.log(), &plan.id);
        for (from, to) in &moved {
            graphs.rename_sink(from, to);
            former.rename_sink(from, to);
            if let Some(routes) = &mut routes {
                routes.rename_sink(from, to);
            }
        }

        log.write_reserved(|batch| {
            let log = log.log();
            renames.record(&plan.id, batch);
            for (from, to) in self.renames() {
                move_all(
                    log,
                    |sink| keys::overtaken(&plan.id, sink, ""),
                    from,
                    to,
                    batch,
                );
            }
            for (from, to) in &moved {
                move_progress(log, scope, from, to, batch);
            }
            if !moved.is_empty() {
                graphs.record(log, scope, batch);
                former.record(log, scope, batch);
            }
            if let Some(routes) = &routes {
                routes.record(&plan.id, batch);
            }
        })
        .await?;

        for (from, to) in &moved {
            tracing::info!(workflow = %plan.id, sink = %from, successor = %to, "a new sink takes over the backlog of a removed one");
        }
        Ok(())
    }
}

fn move_progress(log: &Log, scope: &str, from: &str, to: &str, batch: &mut Batch) {
    for name in keys::SINK_REGISTERS {
        batch.unset(&name(scope, from));
        match log.register(&name(scope, from)) {
            Some(value) => batch.set(&name(scope, to), &value),
            None => batch.unset(&name(scope, to)),
        }
    }
    move_all(
        log,
        |sink| format!("{}{sink}/", keys::waiting(scope)),
        from,
        to,
        batch,
    );
}

/// Moves the registers with a sink's prefix.
fn move_all(
    log: &Log,
    prefix_of: impl Fn(&str) -> String,
    from: &str,
    to: &str,
    batch: &mut Batch,
) {
    let prefix = prefix_of(from);
    for (name, value) in log.registers(&prefix) {
        batch.set(&(prefix_of(to) + &name[prefix.len()..]), &value);
        batch.unset(&name);
    }
}
