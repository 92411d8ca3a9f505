//! The versions of the workflow that the operator edits.

use std::collections::BTreeSet;

use hermod_engine::{AcknowledgmentLevel, GraphDocument, WorkflowPlan};
use hermod_sdk::{DeliveryGuarantee, SinkCapabilities};
use rand::{RngExt as _, rngs::StdRng};
use serde_json::json;

use crate::kit::{MemorySink, edge, node, plan, push_source, sink_plan};

pub(super) const REGIONS: usize = 4;

/// The number of the target that keeps a row per key.
pub(super) const TABLE: usize = 0;

#[derive(Clone, Debug)]
pub(super) struct Version {
    pub(super) sinks: Vec<VersionSink>,
    /// Whether a step in front of the services fails on bad messages.
    pub(super) is_strict: bool,
}

#[derive(Clone, Debug)]
pub(super) struct VersionSink {
    pub(super) id: String,
    pub(super) target: usize,
    pub(super) regions: BTreeSet<usize>,
    pub(super) is_keyed: bool,
}

pub(super) fn target(number: usize) -> MemorySink {
    let mut terms = SinkCapabilities::new();
    terms.lanes = true;
    terms.appends = number != TABLE;
    MemorySink::new()
        .with_capabilities(terms)
        .with_spec(|spec| {
            // A later message of a key is not written while an earlier one must be retried.
            spec.partial = number != TABLE;
            if number == TABLE {
                spec.repeats = DeliveryGuarantee::Idempotent;
            }
        })
}

impl Version {
    pub(super) fn first(rng: &mut StdRng) -> Self {
        let mut version = Self {
            sinks: Vec::new(),
            is_strict: true,
        };
        for (target, id) in ["table", "s", "t"].into_iter().enumerate() {
            version.add_sink(id.to_owned(), target, rng);
        }
        version
    }

    pub(super) fn add_sink(&mut self, id: String, target: usize, rng: &mut StdRng) {
        self.sinks.push(VersionSink {
            id,
            target,
            regions: BTreeSet::new(),
            is_keyed: rng.random_bool(0.6),
        });
        self.reroute(rng);
    }

    /// Gives each region to one or two services.
    pub(super) fn reroute(&mut self, rng: &mut StdRng) {
        let services = &mut self.sinks[1..];
        for sink in services.iter_mut() {
            sink.regions.clear();
        }
        for region in (0..REGIONS)
            .filter(|_| !services.is_empty())
            .collect::<Vec<_>>()
        {
            for _ in 0..=usize::from(rng.random_bool(0.2)) {
                services[rng.random_range(0..services.len())]
                    .regions
                    .insert(region);
            }
        }
    }

    pub(super) fn table_id(&self) -> &str {
        &self.sinks[0].id
    }

    pub(super) fn target_of(&self, id: &str) -> usize {
        self.sinks.iter().find(|sink| sink.id == id).unwrap().target
    }

    /// Returns the services that take a region.
    pub(super) fn takers(&self, region: usize) -> impl Iterator<Item = usize> {
        let sinks = self
            .sinks
            .iter()
            .filter(move |sink| sink.regions.contains(&region));
        sinks.map(|sink| sink.target)
    }

    pub(super) fn plan(&self, targets: &[MemorySink]) -> WorkflowPlan {
        let sinks = self
            .sinks
            .iter()
            .map(|sink| sink_plan(&sink.id, &targets[sink.target]));
        let mut plan = plan("w", push_source(), sinks.collect());
        plan.acknowledge = AcknowledgmentLevel::Durable;
        for sink in &mut plan.sinks {
            sink.delivery.retry.interval_ms = 50;
            sink.delivery.retry.interval_ms_max = 200;
        }
        plan.graph = self.graph();
        plan
    }

    fn graph(&self) -> GraphDocument {
        let options =
            json!({"keep": {"for_ms": 3_600_000, "bytes": 1 << 24}, "isolates_keys": true});
        let schema = if self.is_strict {
            json!({"properties": {"bad": {"const": false}}})
        } else {
            json!({"type": "object"})
        };
        let mut nodes = vec![
            node("source", "source", "in", options),
            node("check", "validate", "", json!({"schema": schema})),
        ];
        let mut edges = vec![edge("source", "check", "")];

        for VersionSink {
            id,
            target,
            regions,
            is_keyed,
        } in &self.sinks
        {
            let last = format!("to-{id}");
            let lanes = if *is_keyed {
                json!({"lanes": 4, "shard_key": "key"})
            } else {
                json!({})
            };
            nodes.push(node(&last, "sink", id, lanes));
            if *target == TABLE {
                edges.push(edge("source", &last, ""));
                continue;
            }

            let filter = format!("filter-{id}");
            let mark = format!("mark-{id}");
            nodes.push(node(
                &filter,
                "filter",
                "",
                json!({"vrl": format!("includes({}, .region)", json!(regions))}),
            ));
            nodes.push(node(
                &mark,
                "mapping",
                "",
                json!({"vrl": format!(".target = {target}")}),
            ));
            edges.extend([
                edge("check", &filter, ""),
                edge(&filter, &mark, ""),
                edge(&mark, &last, ""),
            ]);
        }
        GraphDocument { nodes, edges }
    }
}
