//! What users have ordered for a workflow's backlog, along with its versions.

use serde::{Deserialize, Serialize, de::DeserializeOwned};

use super::{
    ConnectorWrite, MetadataRegistry, RegistryError, SavedWorkflow, WorkflowWrite, decode,
    definer::PartAdoption, encode, workflow::SaveKind,
};
use crate::{
    ObjectKey, ObjectKind, ObjectPrecondition, ReadConsistency, StoreObject, StoreTransaction,
};

/// How many orders for sinks are kept (I9). A buffer that has missed an older one keeps its messages.
const SINK_ORDERS_MAX: usize = 256;

#[derive(Serialize, Deserialize)]
struct BacklogUpdate {
    /// The store's time, so that a later request has a higher ID, even for a workflow that was created again.
    id: u64,
    version: u64,
}

#[derive(Default, Serialize, Deserialize)]
struct SinkOrders {
    orders: Vec<StoredSinkOrder>,
}

/// What becomes of the backlog of a removed sink.
#[derive(Serialize, Deserialize)]
pub struct StoredSinkOrder {
    /// A later order has a higher one.
    pub id: u64,
    /// The version that it was saved with.
    pub version: u64,
    /// The removed sink.
    pub sink: String,
    /// The new sink that takes the backlog over. Without one, it is discarded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub successor: Option<String>,
}

/// The orders that come with a version.
#[derive(Default)]
pub struct VersionOrders {
    /// Whether the backlog gets its steps.
    pub applies_to_backlog: bool,
    /// Each removed sink with its successor, if any.
    pub sinks: Vec<(String, Option<String>)>,
}

/// Saves a version atomically with its orders and adoptions.
pub async fn save_with_orders(
    registry: &MetadataRegistry,
    workflow: &str,
    write: WorkflowWrite,
    connectors: Vec<ConnectorWrite>,
    request: VersionOrders,
    adoptions: Vec<PartAdoption>,
) -> Result<SavedWorkflow, RegistryError> {
    registry
        .save(
            workflow,
            write,
            connectors,
            SaveKind::Edit(request, adoptions),
        )
        .await
}

/// Returns the ID of the latest request to give the backlog new steps, unless it came with a later
/// version than the given one.
pub async fn backlog_update(
    registry: &MetadataRegistry,
    workflow: &str,
    version: u64,
) -> Result<Option<u64>, RegistryError> {
    if version < 2 {
        return Ok(None);
    }
    let object = registry.object(&key(workflow, "update")).await?;
    Ok(read::<BacklogUpdate>(object)
        .filter(|update| update.version <= version)
        .map(|update| update.id))
}

/// Returns the orders for removed sinks up to a version, oldest first.
pub async fn sink_orders(
    registry: &MetadataRegistry,
    workflow: &str,
    version: u64,
) -> Result<Vec<StoredSinkOrder>, RegistryError> {
    if version < 2 {
        return Ok(Vec::new());
    }
    let object = registry.object(&key(workflow, "orders")).await?;
    let SinkOrders { mut orders } = read(object).unwrap_or_default();
    orders.retain(|saved| saved.version <= version);
    Ok(orders)
}

/// Returns the changes that store a version's orders.
pub(super) async fn record(
    registry: &MetadataRegistry,
    workflow: &str,
    version: u64,
    request: VersionOrders,
) -> Result<StoreTransaction, RegistryError> {
    let now_ms = registry.store.now_ms();
    let mut transaction = StoreTransaction::new();
    if request.applies_to_backlog {
        let update = encode(&BacklogUpdate {
            id: now_ms,
            version,
        });
        transaction = transaction.put(key(workflow, "update"), ObjectPrecondition::Any, update);
    }
    if request.sinks.is_empty() {
        return Ok(transaction);
    }

    // The precondition on the workflow keeps two saves from both extending this list.
    let key = key(workflow, "orders");
    let object = registry.store.get(&key, ReadConsistency::Latest).await?;
    let SinkOrders { mut orders } = read(object).unwrap_or_default();
    let id = orders.last().map_or(now_ms, |last| now_ms.max(last.id + 1));
    let added = request.sinks.into_iter();
    orders.extend(added.map(|(sink, successor)| StoredSinkOrder {
        id,
        version,
        sink,
        successor,
    }));
    orders.drain(..orders.len().saturating_sub(SINK_ORDERS_MAX));
    Ok(transaction.put(key, ObjectPrecondition::Any, encode(&SinkOrders { orders })))
}

/// I13: a corrupt order must not keep a worker from reading the other workflows.
fn read<T: DeserializeOwned>(object: Option<StoreObject>) -> Option<T> {
    decode(&object?)
        .inspect_err(|error| tracing::error!(%error, "ignoring corrupt order for a backlog"))
        .ok()
}

/// As a checkpoint, an order is deleted with its workflow. No source ID contains a `/`.
fn key(workflow: &str, name: &str) -> ObjectKey {
    ObjectKey::new(ObjectKind::Checkpoint, format!("{workflow}/backlog/{name}"))
}
