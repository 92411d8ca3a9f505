//! A workflow with default settings whose source pulls, and of whose messages some fail. Its dead
//! letters must survive every fault (I3).

use std::collections::BTreeSet;

use anyhow::Context as _;
use serde_json::{Value, json};

use super::{client::ChaosApiClient, deployment::ChaosCluster};

const WORKFLOW: &str = "failing";

/// The message whose index is a multiple of this fails.
const FAILING_EVERY: u64 = 5;

/// The dead letters that have been listed so far, by the index of their message.
#[derive(Default)]
pub(super) struct PulledDeadLetters {
    seen: BTreeSet<u64>,
}

impl PulledDeadLetters {
    /// Starts the workflow. It names neither a buffer nor an acknowledgment level.
    pub(super) fn start(client: &mut ChaosApiClient) -> anyhow::Result<Self> {
        let program = format!("assert!(mod(int!(.index), {FAILING_EVERY}) != 0)");
        let bundle = json!({
            "workflow": {
                "id": WORKFLOW, "name": WORKFLOW, "edition": 3,
                "nodes": [
                    {"id": "in", "type": "source", "ref_id": WORKFLOW},
                    {"id": "check", "type": "mapping", "config": {"vrl": program}},
                    {"id": "out", "type": "sink", "ref_id": WORKFLOW},
                ],
                "edges": [
                    {"id": "e1", "source_id": "in", "target_id": "check"},
                    {"id": "e2", "source_id": "check", "target_id": "out"},
                ],
            },
            "sources": [{"id": WORKFLOW, "type": "generator", "config": {"rate": 5, "size": 1}}],
            "sinks": [{"id": WORKFLOW, "type": "stdout", "config": {}}],
        });
        client.post("/api/workflows/import", &bundle)?;
        client.post(&format!("/api/workflows/{WORKFLOW}/start"), &json!({}))?;
        Ok(Self::default())
    }

    /// Lists the dead letters, once there are any, and returns how many are lost: those that were
    /// listed before, and those that a later one implies.
    pub(super) fn check(&mut self, cluster: &mut ChaosCluster) -> anyhow::Result<u64> {
        let listed = cluster.retry("cannot list the dead letters", |cluster| {
            let listed = list(&mut cluster.balanced_client())?;
            anyhow::ensure!(!listed.is_empty(), "`{WORKFLOW}` has no dead letters");
            Ok(listed)
        })?;
        self.seen.extend(&listed);

        let last = self.seen.last().copied().unwrap_or_default();
        let expected = (0..=last).step_by(FAILING_EVERY as usize);
        Ok(expected.filter(|index| !listed.contains(index)).count() as u64)
    }

    pub(super) fn count(&self) -> u64 {
        self.seen.len() as u64
    }
}

fn list(client: &mut ChaosApiClient) -> anyhow::Result<BTreeSet<u64>> {
    let mut indexes = BTreeSet::new();
    let mut from = 0;
    loop {
        let path = format!("/api/workflows/{WORKFLOW}/dead-letters?from={from}&limit=1000");
        let page = client.get(&path)?;
        let entries = page["data"].as_array().map_or(&[][..], Vec::as_slice);
        let Some(last) = entries
            .iter()
            .filter_map(|entry| entry["seq"].as_u64())
            .max()
        else {
            return Ok(indexes);
        };

        for entry in entries {
            indexes.insert(index_of(entry).with_context(|| format!("unknown message: {entry}"))?);
        }
        from = last + 1;
    }
}

/// A generated message has the ID `gen-SEED-INDEX`.
fn index_of(dead_letter: &Value) -> Option<u64> {
    let (_, index) = dead_letter["message_id"].as_str()?.rsplit_once('-')?;
    index.parse().ok()
}
