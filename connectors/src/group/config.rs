//! Configuration and specs of the sink groups.

use std::{sync::Arc, time::Duration};

use hermod_sdk::{
    ConfigProblems, ConnectorConfig, ConnectorLocality, ConnectorSpec, ConnectorStability,
    DeliveryGuarantee, SinkDurability, SinkFactory, SinkGroup, SinkGroupMember, SinkMemberRef,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::sink::{GroupSinkFactory, MemberSelection};

/// Minimum number of sinks in a group; with only one there is no choice to make.
const MEMBERS_MIN: usize = 2;

/// Configuration for the `failover` sink.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct FailoverConfig {
    /// ID of the sink to write to while it is healthy.
    #[schemars(length(min = 1), extend("x-refers" = "sink"))]
    pub primary_id: String,
    /// IDs of the sinks to fail over to, in order.
    #[schemars(length(min = 1, max = 15), inner(length(min = 1)), extend("x-refers" = "sink"))]
    pub fallback_ids: Vec<String>,
    /// Whether all batches go to the first healthy sink or are distributed across the sinks in
    /// turn.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub strategy: FailoverStrategy,
    /// Interval between health checks of a failed sink.
    #[serde(default = "check_interval_ms")]
    #[schemars(range(min = 100, max = 3_600_000), extend("x-unit" = "ms", "x-advanced" = true))]
    pub check_interval_ms: u64,
}

/// How a group selects the sink for a batch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum FailoverStrategy {
    /// Send all batches to the first healthy sink.
    #[default]
    Failover,
    /// Send batches to each sink in turn, like the `round_robin` sink.
    #[serde(alias = "round-robin")]
    RoundRobin,
}

/// Configuration for the `round_robin` sink.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct RoundRobinConfig {
    /// IDs of the sinks that receive batches in turn. A failed sink is skipped until it recovers.
    #[schemars(length(min = 2, max = 16), inner(length(min = 1)), extend("x-refers" = "sink"))]
    pub sink_ids: Vec<String>,
    /// Interval between health checks of a failed sink.
    #[serde(default = "check_interval_ms")]
    #[schemars(range(min = 100, max = 3_600_000), extend("x-unit" = "ms", "x-advanced" = true))]
    pub check_interval_ms: u64,
}

fn check_interval_ms() -> u64 {
    5_000
}

impl ConnectorConfig for FailoverConfig {
    fn check(&self, problems: &mut ConfigProblems) {
        check_duplicates(self, problems);
    }

    fn example() -> Value {
        json!({"primary_id": "orders-db", "fallback_ids": ["orders-file"]})
    }
}

impl ConnectorConfig for RoundRobinConfig {
    fn check(&self, problems: &mut ConfigProblems) {
        check_duplicates(self, problems);
    }

    fn example() -> Value {
        json!({"sink_ids": ["gateway-a", "gateway-b"]})
    }
}

fn check_duplicates(group: &impl SinkGroup, problems: &mut ConfigProblems) {
    let members = group.members();
    for (index, member) in members.iter().enumerate() {
        if members
            .iter()
            .take(index)
            .any(|other| other.id == member.id)
        {
            let message = format!("sink `{}` is listed twice", member.id);
            problems.add(member.pointer.clone(), message);
        }
    }
    debug_assert!(
        members.len() >= MEMBERS_MIN,
        "the schema enforces the minimum"
    );
}

fn member_ids<'a>(key: &'a str, ids: &'a [String]) -> impl Iterator<Item = SinkMemberRef> + 'a {
    let ids = ids.iter().enumerate();
    ids.map(move |(index, id)| SinkMemberRef::new(format!("/{key}/{index}"), id.as_str()))
}

const FAILOVER: ConnectorSpec = ConnectorSpec {
    kind: "failover",
    title: "Failover",
    summary: "Writes to a primary sink and fails over to others while it is down.",
    stability: ConnectorStability::Stable,
    locality: ConnectorLocality::Any,
    confirms: SinkDurability::Accepted,
    repeats: DeliveryGuarantee::AtLeastOnce,
    rereadable: false,
    partial: false,
};

impl SinkGroup for FailoverConfig {
    const SPEC: ConnectorSpec = FAILOVER;

    fn members(&self) -> Vec<SinkMemberRef> {
        let primary = SinkMemberRef::new("/primary_id", self.primary_id.as_str());
        let mut members = vec![primary];
        members.extend(member_ids("fallback_ids", &self.fallback_ids));
        members
    }

    fn over(&self, members: Vec<SinkGroupMember>) -> Arc<dyn SinkFactory> {
        let selection = match self.strategy {
            FailoverStrategy::Failover => MemberSelection::First,
            FailoverStrategy::RoundRobin => MemberSelection::Next,
        };
        let interval = Duration::from_millis(self.check_interval_ms);
        Arc::new(GroupSinkFactory::new(
            Self::SPEC,
            members,
            selection,
            interval,
        ))
    }
}

impl SinkGroup for RoundRobinConfig {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "round_robin",
        title: "Round robin",
        summary: "Distributes batches across several sinks in turn, skipping those that are down.",
        ..FAILOVER
    };

    fn members(&self) -> Vec<SinkMemberRef> {
        member_ids("sink_ids", &self.sink_ids).collect()
    }

    fn over(&self, members: Vec<SinkGroupMember>) -> Arc<dyn SinkFactory> {
        let interval = Duration::from_millis(self.check_interval_ms);
        Arc::new(GroupSinkFactory::new(
            Self::SPEC,
            members,
            MemberSelection::Next,
            interval,
        ))
    }
}
