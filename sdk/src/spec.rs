//! Static descriptions of connectors.

use serde::Serialize;

/// The maturity of a connector.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ConnectorStability {
    /// Configuration and behavior are stable.
    Stable,
    /// Subject to change, and not verified against the real system.
    Experimental,
}

/// The durability of a write that a sink has confirmed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum SinkDurability {
    /// The target has accepted the write, but may lose it in a crash.
    Accepted,
    /// The target has persisted the write to stable storage.
    Durable,
}

/// The effect on the target of writing a message twice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum DeliveryGuarantee {
    /// The message may be duplicated.
    AtLeastOnce,
    /// The second write has no effect (upsert by key or deduplication by ID).
    Idempotent,
    /// An offset committed in the same transaction as the data prevents duplicates, and stale
    /// owners are fenced.
    Transactional,
}

/// Where a connector can run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ConnectorLocality {
    /// Every node can reach the same external system.
    Any,
    /// The connector is bound to one node's disk or devices.
    Node,
}

/// A connector's description.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct ConnectorSpec {
    /// The lowercase name used as `type` in documents.
    pub kind: &'static str,
    /// Display name.
    pub title: &'static str,
    /// One-sentence summary.
    pub summary: &'static str,
    /// The connector's maturity.
    pub stability: ConnectorStability,
    /// Where the connector can run.
    pub locality: ConnectorLocality,
    /// The durability of a confirmed write. Ignored for sources.
    pub confirms: SinkDurability,
    /// The delivery guarantee. Ignored for sources.
    pub repeats: DeliveryGuarantee,
    /// Whether a source can be replayed from a position. Push sources cannot.
    pub rereadable: bool,
    /// Whether a sink can accept a later message in a batch while an earlier one must be retried.
    /// If so, the engine puts at most one message per key into a batch.
    pub partial: bool,
}
