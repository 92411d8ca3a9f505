//! Says what an action on a workflow would do, from the capabilities of its sources and sinks.

mod remedies;

use std::{sync::Arc, time::Duration};

use hermod_engine::{BufferPlan, SinkPlan, WorkflowPlan};
use hermod_model::{
    document::BundleRef,
    operations::{Remedy, TargetLossState},
    resources::{ActionEffect, ActionPreview, EditRequest},
};
use hermod_sdk::{DeliveryGuarantee, SourceContext, SourceOpener, TableEventKind};
use serde_json::Value;

use super::{edit::PlannedEdit, source_control::failed_status};
use crate::{
    http::problem::HttpProblem,
    platform::{WorkflowState, extended::ExtendedWorkflowStatus},
    rest::{
        context::ApiContext,
        error::not_found,
        request::{ApiRequest, ApiResponse},
        route::{ParameterKind, QueryParameter},
    },
};

pub(crate) const ACTION: QueryParameter = QueryParameter {
    name: "action",
    kind: ParameterKind::Choice(&[
        "snapshot",
        "resend",
        "skip",
        "repair",
        "delete",
        "apply_to_backlog",
        "accept_gap",
        "heal",
        "accept_loss",
        "unblock",
        "unblock_key",
    ]),
    summary: "The action",
    is_required: true,
};

/// A preview does not wait longer than this for the owner's counts.
const OWNER_TIMEOUT: Duration = Duration::from_secs(2);

const NOT_RUNNING: &str = "The workflow is not running.";

pub(crate) async fn preview(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let id = request.id();
    let bundle = context.registry.bundle(id).await?;
    let facts = WorkflowFacts {
        plan: context.platform.workflows.plan(&bundle),
        status: recent_status(&context, id).await,
        bundle,
    };

    let mut preview = match request.query_param("action").unwrap_or_default() {
        "delete" => {
            let groups = context
                .platform
                .dead_letters
                .dead_letter_groups(Some(id))
                .await;
            facts.delete(groups.map_or(0, |groups| groups.total))
        }
        "apply_to_backlog" => apply_to_backlog(&context, id, &facts.bundle).await,
        "repair" => facts.repair(),
        "accept_gap" => remedies::accept_gap(failed_status(&context, id).await.as_ref()),
        "snapshot" if facts.is_running() || facts.has_failed() => facts.snapshot(),
        _ if !facts.is_running() => ActionPreview::refused(NOT_RUNNING),
        "heal" => remedies::of_sinks(facts.status.as_ref(), Remedy::Heal),
        "accept_loss" => remedies::of_sinks(facts.status.as_ref(), Remedy::AcceptLoss),
        "unblock" => remedies::of_sinks(facts.status.as_ref(), Remedy::Unblock),
        "unblock_key" => remedies::unblock_key(facts.status.as_ref()),
        "resend" => facts.resend(),
        _ => facts.skip(),
    };

    if let Some(only) = request.query_param("sink") {
        let mut running = facts.status.iter().flat_map(|status| &status.sinks);
        if BundleRef::from(&facts.bundle).sink(only).is_none()
            && !running.any(|sink| sink.id == only)
        {
            return Err(not_found(format!("the workflow has no sink `{only}`")));
        }
        preview
            .effects
            .retain(|effect| effect.sink.as_ref().is_none_or(|sink| sink == only));
    }
    Ok(ApiResponse::json(&preview))
}

async fn apply_to_backlog(context: &ApiContext, id: &str, bundle: &Value) -> ActionPreview {
    let orders = EditRequest {
        applies_to_backlog: true,
        ..EditRequest::default()
    };
    let plan = PlannedEdit::new(context, id, bundle, orders).await.plan;
    match (plan.refusal, plan.backlog) {
        (Some(refusal), _) => ActionPreview::refused(format!("Not possible: {refusal}.")),
        (None, None) => {
            ActionPreview::refused("No undelivered message has the steps of an earlier version.")
        }
        (None, Some(effect)) => ActionPreview::of([
            ActionEffect::of_workflow(effect.message),
            ActionEffect::of_workflow(
                "Messages that were already delivered, filtered out or dead-lettered are not processed again.",
            ),
        ]),
    }
}

/// Returns the owner's status, or its last report if it is slow to respond.
async fn recent_status(context: &ApiContext, id: &str) -> Option<ExtendedWorkflowStatus> {
    let workflows = &context.platform.workflows;
    match tokio::time::timeout(OWNER_TIMEOUT, workflows.status(id)).await {
        Ok(Ok(status)) => status,
        _ => workflows.statuses_of(&[id]).await.pop(),
    }
}

struct WorkflowFacts {
    bundle: Value,
    /// `None` if the workflow is invalid.
    plan: Option<WorkflowPlan>,
    status: Option<ExtendedWorkflowStatus>,
}

impl WorkflowFacts {
    fn snapshot(&self) -> ActionPreview {
        let source = match self
            .status
            .as_ref()
            .and_then(|status| status.gap_in(Remedy::Snapshot))
        {
            Some(source) => remedies::skip_gap(source, "reads every row of its tables again"),
            None if self.has_tables() => ActionEffect::of_workflow(
                "The source reads every row of the tables again, while their changes keep streaming.",
            ),
            None => {
                return ActionPreview::refused(
                    "The workflow's source has no tables to read again.",
                );
            }
        };
        ActionPreview::of(
            [source]
                .into_iter()
                .chain(self.sinks().map(|sink| self.snapshot_into(sink))),
        )
    }

    fn snapshot_into(&self, sink: &SinkPlan) -> ActionEffect {
        let terms = sink.factory.terms();
        let takes_truncates = terms.events.contains(&TableEventKind::Truncate);
        let ignores_events = BundleRef::from(&self.bundle)
            .sink(&sink.id)
            .is_some_and(|document| document.on_table_event() == Some("ignore"));
        let keeps_deleted = sink
            .factory
            .settings()
            .get("on_delete")
            .and_then(Value::as_str)
            .is_some_and(|mode| mode != "delete");
        let effect = |predicate: &str| ActionEffect::of_sink(&sink.id, predicate);

        if terms.keeps_history {
            effect(
                "ends the current version of every row, and then adds each row as a new version.",
            )
        } else if !keeps_rows(sink) && takes_truncates {
            effect("receives a truncate event for each table, and then every row as a new message.")
        } else if !keeps_rows(sink) {
            effect("receives every row as a new message. Nothing is removed.")
        } else if terms.events.contains(&TableEventKind::SnapshotEnd) {
            effect("keeps a table's rows until its snapshot ends, and then removes those that the source no longer has. A table without a key is emptied first.").destructive()
        } else if (takes_truncates && !keeps_deleted)
            || (terms.truncates_before_snapshot && !ignores_events)
        {
            effect("empties each table first, and then loads it again. Until then, its readers miss rows. A target that several tables share is not emptied.").destructive()
        } else {
            effect(
                "overwrites each row, but keeps those that the source no longer has. The tables may then be marked as diverged.",
            )
        }
    }

    fn resend(&self) -> ActionPreview {
        if self.has_ring() {
            return ActionPreview::refused(
                "The workflow uses an in-memory buffer, which retains no messages.",
            );
        }

        let steps = ActionEffect::of_workflow(
            "The messages pass the current steps, after those that are already waiting. A sink's replayed dead letter goes only to that sink, and only if its steps are unchanged.",
        );
        let sinks = self.sinks().map(|sink| {
            let predicate = if keeps_rows(sink) && self.has_tables() {
                "applies the latest change of each row again, except to rows that have a newer one outside the selection."
            } else if keeps_rows(sink) && sink.factory.terms().requests.is_none() {
                "writes the latest messages of each row again. One whose row has a newer message outside the selection becomes a dead letter instead, unless the row is missing. A table without a key gets duplicates."
            } else {
                "receives every message again, with its original ID and after newer ones. A receiver that deduplicates by ID may drop it."
            };
            ActionEffect::of_sink(&sink.id, predicate)
        });
        ActionPreview::of([steps].into_iter().chain(sinks))
    }

    fn skip(&self) -> ActionPreview {
        let mut effects = Vec::new();
        for sink in self.status.iter().flat_map(|status| &status.sinks) {
            let lost = format!(
                "never receives its backlog of {}, which does not go to the dead-letter queue either.",
                count(sink.backlog, "message")
            );
            effects.push(ActionEffect::of_sink(&sink.id, &lost).destructive());

            let loss_state = sink.more.target_loss.map(|loss| loss.state);
            if matches!(
                loss_state,
                Some(TargetLossState::Waiting | TargetLossState::Healing)
            ) {
                effects.push(
                    ActionEffect::of_sink(&sink.id, "also gives up what its target has lost.")
                        .destructive(),
                );
            }
            if self.has_tables() && sink.backlog > 0 {
                effects.push(ActionEffect::of_sink(
                    &sink.id,
                    "misses changes, so their tables are marked as diverged.",
                ));
            }
        }

        if self
            .status
            .iter()
            .flat_map(|status| &status.sinks)
            .any(|sink| sink.more.operator.is_some())
        {
            effects.push(ActionEffect::of_workflow(
                "Messages that a stateful step already holds are not skipped, nor are those in front of one that also feeds another sink.",
            ));
        }
        if self.has_ring() {
            effects.push(ActionEffect::of_workflow("The buffer is in memory, so the source may deliver the messages again after a restart."));
        }
        ActionPreview::of(effects)
    }

    fn repair(&self) -> ActionPreview {
        if !self.has_tables()
            || self
                .sinks()
                .all(|sink| sink.factory.table_target().is_none())
        {
            return ActionPreview::refused(
                "The workflow copies no tables that can be compared with their source.",
            );
        }

        ActionPreview::of(self.sinks().map(|sink| match sink.factory.table_target() {
            Some(_) => ActionEffect::of_sink(&sink.id, "is compared with the source. Rows that are missing or differ are written again, and rows that the source lacks are deleted. A table that has no key, or differs in most of its rows, is emptied and loaded again.").destructive(),
            None => ActionEffect::of_sink(&sink.id, "cannot be compared with the source, but also receives the rows that are read again."),
        }))
    }

    fn delete(&self, dead_letters: u64) -> ActionPreview {
        if BundleRef::from(&self.bundle).workflow().is_active() {
            return ActionPreview::refused("The workflow is active. Stop it first.");
        }

        let mut effects = vec![ActionEffect::of_workflow(
            "The workflow and its versions are deleted. Its sources, its sinks and what they have written remain.",
        )];
        let undelivered = self.status.as_ref().map_or(0, |status| {
            status.undelivered()
                + status
                    .sinks
                    .iter()
                    .filter_map(|sink| sink.more.held)
                    .sum::<u64>()
        });
        if undelivered + dead_letters > 0 {
            let message = format!(
                "It still has {} and {}, which must be discarded with it.",
                count(undelivered, "undelivered message"),
                count(dead_letters, "dead letter")
            );
            effects.push(ActionEffect::of_workflow(message).destructive());
        }
        if self.status.is_some() && self.plan.as_ref().is_some_and(has_source_resources) {
            effects.push(ActionEffect::of_workflow("What it has created on the source's server, such as a replication slot, is removed. A new workflow cannot continue from its position.").destructive());
        }
        ActionPreview::of(effects)
    }

    fn sinks(&self) -> impl Iterator<Item = &SinkPlan> {
        self.plan.iter().flat_map(WorkflowPlan::written)
    }

    fn is_running(&self) -> bool {
        self.status.as_ref().is_some_and(|status| {
            matches!(
                status.state,
                WorkflowState::Probing | WorkflowState::Running | WorkflowState::Draining
            )
        })
    }

    fn has_failed(&self) -> bool {
        self.status
            .as_ref()
            .is_some_and(|status| status.state == WorkflowState::Failed)
    }

    fn has_tables(&self) -> bool {
        self.status
            .iter()
            .flat_map(|status| &status.source)
            .any(|source| source.more.tables.is_some())
            && self
                .plan
                .as_ref()
                .is_none_or(|plan| matches!(plan.source.opener, SourceOpener::Pull(_)))
    }

    fn has_ring(&self) -> bool {
        self.plan
            .as_ref()
            .is_some_and(|plan| matches!(plan.buffer, BufferPlan::Ring { .. }))
    }
}

/// Returns whether a sink keeps the latest state of each row, rather than a log of messages.
fn keeps_rows(sink: &SinkPlan) -> bool {
    let terms = sink.factory.terms();
    terms.replaces_rows
        || terms.overwrites_rows
        || terms.keeps_history
        || (!terms.appends && sink.factory.repeats() >= DeliveryGuarantee::Idempotent)
}

fn has_source_resources(plan: &WorkflowPlan) -> bool {
    let SourceOpener::Pull(factory) = &plan.source.opener else {
        return false;
    };
    let mut sources = factory.members();
    sources.push((plan.source.id.clone(), factory.clone()));
    sources.into_iter().any(|(source, factory)| {
        factory
            .traces(&SourceContext {
                workflow: plan.id.clone(),
                source,
                generation: 0,
            })
            .is_some()
    })
}

pub(super) fn count(number: u64, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}
