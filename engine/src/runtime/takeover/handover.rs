//! Finds the versions under which the owners of a workflow must compare their keys (I4).
//!
//! A next owner may deliver a message only if no message of a former owner would have had its key. So the
//! former owner rehearses every version that has been saved since it gave up the workflow.

use std::{collections::BTreeSet, ops::RangeInclusive, sync::Arc};

use super::{compile, graph_versions::GraphHistory};
use crate::{
    buffer::{checkpoint::HandoverTerms, key_history::KeyHistory, ownership::PositionReplica},
    delivery::dispatcher::GraphVersions,
    plan::{ExecutionPlan, GraphDocument, KeySettings, WorkflowPlan},
};

/// I9: how many versions an orphaned buffer rehearses. The store keeps 100.
const LATER_VERSIONS_MAX: usize = 256;

const LAST_OWN_SEQ: u64 = GraphVersions::NEXT_OWNER - 1;

/// What an orphaned buffer has to do with the other owners of its workflow.
#[derive(Default)]
pub struct OtherOwners {
    /// The versions that later owners may have run before the current one, newest first.
    pub versions: Vec<WorkflowPlan>,
    /// Says which messages must wait for those of earlier owners.
    pub earlier: Option<Arc<dyn PositionReplica>>,
}

/// Adds the plan and its earlier versions after all messages of an orphaned buffer. They must not be stored.
pub(super) fn add_later_versions(
    plan: &ExecutionPlan,
    earlier: Vec<WorkflowPlan>,
    graphs: &mut GraphHistory,
    history: &mut KeyHistory,
) {
    let Some(own_graph) = graphs.steps_at(LAST_OWN_SEQ).cloned() else {
        return;
    };
    let own_settings = history.settings_at(LAST_OWN_SEQ).clone();
    if plan
        .handover_definition(&own_graph, &own_settings)
        .is_none()
    {
        return;
    }

    let mut all_steps: Vec<GraphDocument> = vec![plan.graph.clone()];
    let mut all_settings: Vec<KeySettings> = vec![plan.options.key_settings.clone()];
    for version in earlier.into_iter().map(ExecutionPlan::from) {
        if !all_steps.contains(&version.graph) && compile(&version.graph, plan).is_ok() {
            all_steps.push(version.graph);
        }
        if !all_settings.contains(&version.options.key_settings) {
            all_settings.push(version.options.key_settings);
        }
    }

    // A fix to the backlog gives new steps to messages with earlier settings.
    let combinations = all_steps
        .iter()
        .flat_map(|steps| all_settings.iter().map(move |settings| (steps, settings)))
        .filter(|(steps, settings)| {
            **steps != own_graph || settings.fingerprint != own_settings.fingerprint
        })
        .take(LATER_VERSIONS_MAX);
    for (from, (steps, settings)) in (GraphVersions::NEXT_OWNER..).zip(combinations) {
        graphs.replace(from, steps);
        history.change_at(from, settings);
    }
}

/// Returns `None` if a handover holds all keys. `oldest` is the first undelivered message.
pub(super) fn terms(
    plan: &ExecutionPlan,
    graphs: &GraphHistory,
    history: &KeyHistory,
    oldest: u64,
) -> Option<HandoverTerms> {
    type Definition = fn(&ExecutionPlan, &GraphDocument, &KeySettings) -> Option<u64>;

    let definitions = |of: Definition, seqs: RangeInclusive<u64>| -> Option<BTreeSet<u64>> {
        let changes = graphs.changes().chain(history.changes());
        changes
            .filter(|from| seqs.contains(from))
            .chain([*seqs.start()])
            .map(|seq| of(plan, graphs.steps_at(seq)?, history.settings_at(seq)))
            .collect()
    };

    let own = oldest..=LAST_OWN_SEQ;
    let input_keys = definitions(input_key_definition, own.clone())
        .filter(|definitions| definitions.len() == 1)
        .and_then(|mut definitions| definitions.pop_first());
    let mut offered = definitions(ExecutionPlan::handover_definition, LAST_OWN_SEQ..=u64::MAX)?;
    offered.extend(input_keys);
    Some(HandoverTerms {
        needed: definitions(ExecutionPlan::handover_definition, own)?,
        offered,
        input_keys,
        isolates_keys: plan.options.isolates_keys,
    })
}

/// Like [`ExecutionPlan::handover_definition`], but the same for all steps that leave the sinks' keys alone.
/// Returns `None` for others.
fn input_key_definition(
    plan: &ExecutionPlan,
    steps: &GraphDocument,
    settings: &KeySettings,
) -> Option<u64> {
    let graph = compile(steps, plan).ok()?;
    let mut keys = plan.sinks.iter().map(|sink| plan.ordering_key(sink).lanes);
    if keys.any(|key| graph.may_change(&key)) {
        return None;
    }

    let mut endpoints = GraphDocument {
        nodes: steps.nodes.clone(),
        edges: Vec::new(),
    };
    (endpoints.nodes).retain(|step| matches!(step.kind.as_str(), "source" | "sink"));
    plan.handover_definition(&endpoints, settings)
}
