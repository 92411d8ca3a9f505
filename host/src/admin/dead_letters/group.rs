//! Open dead letters by cause: counted on each node, and merged by the node that received the
//! request.

use std::time::{Duration, Instant};

use hermod_api::platform::{
    NodeResponseStatus, PlatformError,
    extended::{ExtendedDeadLetterGroup, ExtendedDeadLetterGroups},
};

use super::{
    cause::{NodeCauseGroups, keep_largest, merge_group},
    store::LocalDeadLetters,
};

/// Time limit for scanning all dead letters. When it expires, the result is marked incomplete.
pub(super) const SCAN_TIMEOUT: Duration = Duration::from_secs(2);

/// Groups the local dead letters of one workflow, or of all. Blocks on disk I/O.
pub(super) fn local_groups(
    store: &LocalDeadLetters,
    workflow: Option<&str>,
) -> Result<NodeCauseGroups, PlatformError> {
    let deadline = Instant::now() + SCAN_TIMEOUT;
    let workflows = workflow.map_or_else(|| store.workflows(), |id| vec![id.to_owned()]);
    if workflow.is_none() {
        store.count_cache.retain(&workflows);
    }
    let mut merged = NodeCauseGroups {
        complete: true,
        ..NodeCauseGroups::default()
    };
    for workflow in workflows {
        let Some(queue) = store.queue(&workflow) else {
            continue;
        };
        let causes = store
            .count_cache
            .causes(&workflow, &queue.dead_letters, deadline)?;
        merged.total += causes.total;
        merged.complete &= causes.complete;
        merged
            .groups
            .extend(causes.groups.into_iter().map(|mut group| {
                group.workflow.clone_from(&workflow);
                group
            }));
    }
    merged.complete &= keep_largest(&mut merged.groups);
    Ok(merged)
}

/// Merges the groups reported by the nodes.
pub fn merge_node_groups(
    parts: impl IntoIterator<Item = NodeCauseGroups>,
    nodes: Vec<NodeResponseStatus>,
) -> ExtendedDeadLetterGroups {
    let mut merged = ExtendedDeadLetterGroups {
        nodes,
        complete: true,
        ..ExtendedDeadLetterGroups::default()
    };
    for part in parts {
        merged.total += part.total;
        merged.complete &= part.complete;
        for group in part.groups {
            let is_same = |existing: &&mut ExtendedDeadLetterGroup| {
                (
                    &existing.workflow,
                    &existing.origin,
                    &existing.kind,
                    &existing.reason,
                ) == (&group.workflow, &group.origin, &group.kind, &group.reason)
            };
            match merged.groups.iter_mut().find(is_same) {
                Some(existing) => merge_group(existing, group),
                None => merged.groups.push(group),
            }
        }
    }
    merged.complete &= keep_largest(&mut merged.groups);
    merged
}

#[cfg(test)]
mod tests {
    use hermod_api::platform;

    use super::*;

    fn test_group(reason: &str, sink: &str, count: u64, last_ms: u64) -> ExtendedDeadLetterGroup {
        let group = platform::DeadLetterGroup {
            reason: reason.to_owned(),
            example: format!("{reason} at {last_ms}"),
            sinks: vec![sink.to_owned()],
            count,
            first_ms: last_ms,
            last_ms,
            ..platform::DeadLetterGroup::default()
        };
        group.into()
    }

    #[test]
    fn merges_same_cause_across_nodes() {
        let part = |groups: Vec<ExtendedDeadLetterGroup>, complete| NodeCauseGroups {
            total: groups.iter().map(|group| group.count).sum(),
            groups,
            complete,
        };
        let parts = [
            part(
                vec![
                    test_group("late", "a", 3, 10),
                    test_group("torn", "a", 4, 5),
                ],
                true,
            ),
            part(vec![test_group("late", "b", 2, 20)], false),
        ];
        let merged = merge_node_groups(parts, Vec::new());
        assert_eq!((merged.total, merged.complete), (9, false));
        let late = &merged.groups[0];
        assert_eq!((late.count, late.first_ms, late.last_ms), (5, 10, 20));
        assert_eq!(late.sinks, ["a", "b"]);
        assert_eq!(late.example, "late at 20");
        assert_eq!(merged.groups[1].reason, "torn");
    }
}
