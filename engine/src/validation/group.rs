//! Sink groups, which write through other sinks in the definition.

use std::collections::{BTreeMap, HashSet};

use hermod_sdk::{SinkGroupMember, Text};

use super::connector::DeclaredConnector;
use crate::plan::{SinkPlan, ValidationReport};

/// Binds each group to its members. A member belongs exclusively to its group: it receives nothing
/// else and is no longer a sink of the workflow.
///
/// `used` holds the sinks that a step refers to or that receive dead letters.
pub(super) fn bind(
    sinks: Vec<DeclaredConnector<SinkPlan>>,
    used: &HashSet<&str>,
    report: &mut ValidationReport,
) -> Vec<DeclaredConnector<SinkPlan>> {
    let mut owners: BTreeMap<Text, Text> = BTreeMap::new();
    let mut bound = Vec::new();
    for declared in &sinks {
        let Some(plan) = declared
            .plan
            .as_ref()
            .filter(|_| used.contains(&*declared.id))
        else {
            continue;
        };
        let references = plan.factory.members();
        if references.is_empty() {
            continue;
        }
        let (count, mut members) = (references.len(), Vec::new());
        for reference in references {
            let member = sinks.iter().find(|sink| *sink.id == *reference.id);
            let problem = match member {
                None => Some(format!("sink `{}` does not exist", reference.id)),
                Some(member) => ineligible_reason(member, used, owners.get(&reference.id)),
            };
            if let Some(problem) = problem {
                let pointer = format!("{}/config{}", declared.pointer, reference.pointer);
                report.error(pointer, problem);
                continue;
            }
            owners.insert(reference.id.clone(), plan.id.clone());
            // Errors in the member itself are reported at its own location.
            let plan = member.and_then(|member| member.plan.as_ref());
            members
                .extend(plan.map(|plan| SinkGroupMember::new(reference.id, plan.factory.clone())));
        }
        let group_factory = (members.len() == count).then(|| plan.factory.over(members));
        bound.push((declared.id.clone(), group_factory.flatten()));
    }
    let mut sinks = sinks;
    sinks.retain(|sink| !owners.contains_key(sink.id.as_str()));
    for (id, factory) in bound {
        if let Some(declared) = sinks.iter_mut().find(|sink| sink.id == id) {
            declared.plan = declared
                .plan
                .take()
                .zip(factory)
                .map(|(plan, factory)| SinkPlan { factory, ..plan });
        }
    }
    sinks
}

/// Returns why a sink cannot be a group member, if so.
fn ineligible_reason(
    member: &DeclaredConnector<SinkPlan>,
    used: &HashSet<&str>,
    owner: Option<&Text>,
) -> Option<String> {
    let id = &member.id;
    let is_group = member
        .plan
        .as_ref()
        .is_some_and(|plan| !plan.factory.members().is_empty());
    if is_group {
        return Some(format!(
            "sink `{id}` is itself a group, and groups cannot be nested"
        ));
    }
    if member
        .plan
        .as_ref()
        .is_some_and(|plan| plan.factory.queue().is_some())
    {
        return Some(format!(
            "sink `{id}` is a queue, which cannot be in a group"
        ));
    }
    if used.contains(id.as_str()) {
        return Some(format!(
            "sink `{id}` already receives messages directly. Choose a sink that no step uses"
        ));
    }
    if let Some(owner) = owner {
        return Some(format!(
            "sink `{id}` is already a member of group `{owner}`"
        ));
    }
    let key = member.settings.first_key()?;
    Some(format!(
        "`{key}` has no effect on group member `{id}`. Set it on the group instead"
    ))
}
