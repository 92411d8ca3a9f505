//! Assigns workflows to workers.

use std::collections::HashSet;

use hermod_model::document::{BundleRef, ConnectorRef};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// The document key that pins a workflow to a worker.
const PIN: &str = "worker_id";

/// A workflow's documents are pinned to different workers.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the workflow is pinned to both `{first}` and `{second}`; the workflow, its source and its \
     sinks must name the same worker"
)]
pub(crate) struct PinConflict {
    first: String,
    second: String,
}

/// Returns the worker that a workflow is pinned to, directly or through its source or sinks.
pub(crate) fn pin<'a>(
    documents: impl IntoIterator<Item = &'a Map<String, Value>>,
) -> Result<Option<String>, PinConflict> {
    let mut pinned: Option<String> = None;
    for document in documents {
        let Some(worker) = document.get(PIN).and_then(Value::as_str) else {
            continue;
        };
        match &pinned {
            _ if worker.is_empty() => {}
            None => pinned = Some(worker.to_owned()),
            Some(first) if first == worker => {}
            Some(first) => {
                return Err(PinConflict {
                    first: first.clone(),
                    second: worker.to_owned(),
                });
            }
        }
    }
    Ok(pinned)
}

/// Returns the worker that a bundle is pinned to.
pub(crate) fn bundle_pin(bundle: &Value) -> Result<Option<String>, PinConflict> {
    let bundle = BundleRef::from(bundle);
    let workflow = bundle.workflow().members();
    let connectors = bundle
        .sources()
        .chain(bundle.sinks())
        .filter_map(ConnectorRef::members);
    pin(workflow.into_iter().chain(connectors))
}

/// Returns an error message if a bundle's pins conflict.
pub(crate) fn pin_problem(bundle: &Value) -> Option<String> {
    let pinned = bundle_pin(bundle);
    pinned.err().map(|conflict| conflict.to_string())
}

/// Picks a live worker by rendezvous hashing, so that only a departing worker's workflows move.
fn rendezvous<'a>(workflow: &str, live: &'a [String]) -> Option<&'a str> {
    live.iter()
        .max_by_key(|worker| (hash(workflow, worker), *worker))
        .map(String::as_str)
}

/// Returns the live worker that should run a workflow.
///
/// The current owner keeps it until the higher-ranked worker has been up for a while, so that a
/// flapping node does not interrupt the workflow each time it returns.
pub(crate) fn assign<'a>(
    workflow: &str,
    live: &'a [String],
    settled: &HashSet<String>,
    owner: Option<&'a str>,
) -> Option<&'a str> {
    let best = rendezvous(workflow, live)?;
    let keeps_workflow =
        |owner: &&str| !settled.contains(best) && live.iter().any(|worker| worker == owner);
    Some(owner.filter(keeps_workflow).unwrap_or(best))
}

/// How unpinned workflows are distributed across workers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ShardingStrategy {
    /// Rendezvous hashing over the live workers.
    Live,
    /// Static sharding by worker index.
    Static(WorkerShard),
}

/// A static shard: worker `id` of `total` (`--worker-id`, `--total-workers`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct WorkerShard {
    pub id: u64,
    pub total: u64,
}

impl WorkerShard {
    /// Returns the shard that a workflow belongs to.
    pub(crate) fn for_workflow(workflow: &str, total: u64) -> Self {
        Self {
            id: hash(workflow, "") % total.max(1),
            total,
        }
    }

    /// Returns whether a workflow belongs to this shard.
    pub(crate) fn contains(self, workflow: &str) -> bool {
        self == Self::for_workflow(workflow, self.total)
    }
}

/// Hashes a workflow and worker pair. Must be stable across nodes and versions, so that all nodes
/// agree.
fn hash(workflow: &str, worker: &str) -> u64 {
    let bytes = workflow.bytes().chain([0]).chain(worker.bytes());
    // FNV alone barely mixes the last bytes into the highest bits.
    let mut mixed = fnv(bytes);
    mixed = (mixed ^ (mixed >> 33)).wrapping_mul(0xff51_afd7_ed55_8ccd);
    mixed = (mixed ^ (mixed >> 33)).wrapping_mul(0xc4ce_b9fe_1a85_ec53);
    mixed ^ (mixed >> 33)
}

/// FNV-1a, 64 bits. Source: draft-eastlake-fnv.
fn fnv(bytes: impl Iterator<Item = u8>) -> u64 {
    bytes.fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn workers(names: &[&str]) -> Vec<String> {
        names.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn only_workflows_of_departed_worker_move() {
        let (three, two) = (workers(&["a", "b", "c"]), workers(&["a", "c"]));
        let mut moved = 0;
        for number in 0..1000 {
            let workflow = format!("w{number}");
            let (before, after) = (rendezvous(&workflow, &three), rendezvous(&workflow, &two));
            if before == Some("b") {
                moved += 1;
            } else {
                assert_eq!(before, after);
            }
        }
        assert!(
            (250..420).contains(&moved),
            "{moved} of 1000 moved, expected about a third"
        );
        assert_eq!(rendezvous("w", &[]), None);
    }

    #[test]
    fn returning_worker_takes_over_only_after_settling() {
        let live = workers(&["a", "b", "c"]);
        let best = rendezvous("w", &live).unwrap();
        let other = live
            .iter()
            .map(String::as_str)
            .find(|worker| *worker != best);
        let (none, settled) = (HashSet::new(), HashSet::from([best.to_owned()]));
        assert_eq!(assign("w", &live, &none, other), other);
        assert_eq!(assign("w", &live, &settled, other), Some(best));
        assert_eq!(assign("w", &live, &none, None), Some(best));
        assert_eq!(assign("w", &live, &none, Some("gone")), Some(best));
    }

    #[test]
    fn every_workflow_belongs_to_one_static_shard() {
        for number in 0..100 {
            let workflow = format!("w{number}");
            let owners = (0..4).filter(|id| WorkerShard { id: *id, total: 4 }.contains(&workflow));
            let owners = owners.count();
            assert_eq!(owners, 1);
        }
    }

    #[test]
    fn rejects_conflicting_pins() {
        let document = |worker: &str| Map::from_iter([(PIN.to_owned(), worker.into())]);
        let (a, b, none) = (document("a"), document("b"), Map::new());
        assert_eq!(pin([&a, &none, &a]), Ok(Some("a".to_owned())));
        assert_eq!(pin([&none, &document("")]), Ok(None));
        let error = pin([&a, &b]).unwrap_err().to_string();
        assert!(error.contains("`a`") && error.contains("`b`"), "{error}");
    }
}
