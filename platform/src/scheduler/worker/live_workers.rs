//! The workers among which unpinned workflows are distributed.

use std::collections::{HashMap, HashSet};

use hermod_storage::{LeaseOwner, registry::WorkerRecord};

use crate::{
    base::{assignment, node_id::hex, worker_record},
    cluster::heartbeat,
    context::PlatformContext,
};

/// The workers that are eligible for workflows.
pub(super) struct LiveWorkers {
    ids: Vec<String>,
    /// Workers that have been up without interruption for several lease TTLs.
    settled: HashSet<String>,
    /// Worker IDs by node ID.
    by_node: HashMap<String, String>,
    /// The compatibility levels of the workers that run an earlier release.
    outdated: HashMap<String, u32>,
}

impl LiveWorkers {
    pub(super) fn new(workers: Vec<WorkerRecord>, context: &PlatformContext, now_ms: u64) -> Self {
        let mut live = Self {
            ids: Vec::new(),
            settled: HashSet::new(),
            by_node: HashMap::new(),
            outdated: HashMap::new(),
        };
        let mut stragglers = HashSet::new();
        let mut has_substitute = false;
        for worker in workers {
            if !worker_record::is_live(&worker, now_ms, context.ttl) {
                continue;
            }
            if heartbeat::is_known_straggler(context, &worker) {
                stragglers.insert(worker.id.clone());
            } else if worker_record::shard(&worker).is_none() {
                has_substitute = true;
            }
            if worker_record::is_settled(&worker, now_ms, context.ttl) {
                live.settled.insert(worker.id.clone());
            }
            if let Some(member) = context.compatibility.outdated_member(&worker.name)
                && member.version.is_some()
            {
                live.outdated.insert(worker.id.clone(), member.level);
            }
            if let Some(node) = worker.node {
                live.by_node.insert(node, worker.id.clone());
            }
            live.ids.push(worker.id);
        }
        if !live.ids.contains(&context.guid) {
            live.ids.push(context.guid.clone());
        }

        // I14: a slow worker is better than none.
        if has_substitute {
            live.ids.retain(|id| !stragglers.contains(id));
        }
        live
    }

    /// Returns the worker that should run a workflow, among those that support `required_level`.
    ///
    /// An older worker may still claim the workflow. It then fails to start it and releases the lease.
    pub(super) fn assign(
        &self,
        workflow: &str,
        owner: Option<&LeaseOwner>,
        required_level: impl Fn() -> u32,
    ) -> Option<String> {
        let able: Vec<String> = self
            .ids
            .iter()
            .filter(|id| {
                let level = self.outdated.get(*id);
                level.is_none_or(|level| *level >= required_level())
            })
            .cloned()
            .collect();
        let candidates = if able.is_empty() { &self.ids } else { &able };

        let current = owner.and_then(|owner| self.by_node.get(&hex(owner.node)));
        let current = current.map(String::as_str);
        assignment::assign(workflow, candidates, &self.settled, current).map(str::to_owned)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outdated_worker_gets_only_the_workflows_that_it_supports() {
        let live = LiveWorkers {
            ids: vec!["new".to_owned(), "old".to_owned()],
            settled: HashSet::new(),
            by_node: HashMap::new(),
            outdated: HashMap::from([("old".to_owned(), 10)]),
        };
        let on_old = |level: u32| {
            (0..100)
                .filter_map(|number| live.assign(&format!("w{number}"), None, || level))
                .filter(|worker| worker == "old")
                .count()
        };

        assert!(on_old(10) > 20);
        assert_eq!(on_old(11), 0);
    }
}
