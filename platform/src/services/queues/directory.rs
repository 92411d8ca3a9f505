//! What a node reads from the store to answer consumers.

use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
};

use hermod_api::internal::QueueSecrets;
use hermod_engine::internal::{WEAK_SECRET, is_weak_secret};
use hermod_model::document::ConnectorRef;
use hermod_sdk::{Secret, SecretError};
use hermod_storage::{ObjectKey, ObjectKind, ReadConsistency, registry::RegistryError};
use serde_json::Value;

use crate::{
    cluster::disk_reports::ReportedDisk, context::PlatformContext, scheduler::handover::drain_lease,
};

#[derive(Clone, Default)]
pub(super) struct QueueDirectory {
    pub(super) secrets: QueueSecrets,
    /// The orphaned buffers that are being drained, by workflow and oldest first.
    pub(super) orphans: HashMap<String, Vec<QueueHolder>>,
    /// Whether the store could be read. Otherwise the contents are those of the last time.
    pub(super) is_complete: bool,
    /// The queues whose secrets cannot be resolved here. Each is logged once.
    unresolved: HashSet<String>,
    /// The sink of each queue that consumers may purge.
    pub(super) purgeable: HashMap<String, String>,
}

/// A buffer with messages of a queue.
#[derive(Clone)]
pub(super) struct QueueHolder {
    pub(super) node: u64,
    pub(super) scope: String,
}

impl QueueDirectory {
    pub(super) async fn read(context: &PlatformContext, previous: Option<&Self>) -> Self {
        Self::try_read(context, previous)
            .await
            .unwrap_or_else(|error| {
                tracing::debug!(%error, "cannot read the queues");
                Self {
                    is_complete: false,
                    ..previous.cloned().unwrap_or_default()
                }
            })
    }

    async fn try_read(
        context: &PlatformContext,
        previous: Option<&Self>,
    ) -> Result<Self, RegistryError> {
        let mut secrets = HashMap::new();
        let mut unresolved = HashSet::new();
        let mut purgeable = HashMap::new();

        for (queue, key) in context.paths.queue_sinks() {
            let Some(sink) = context.registry().find(key.kind, &key.id).await? else {
                continue;
            };
            match access_of(context, &key, sink.document.into()) {
                Ok(access) => {
                    let is_new =
                        previous.is_none_or(|it| it.secrets.get(&queue) != Some(&access.secrets));
                    if is_new && is_weak_secret(&access.secrets[0]) {
                        tracing::warn!("queue `{queue}` {WEAK_SECRET}");
                    }
                    if let Some(error) = access.previous_error.filter(|_| is_new) {
                        tracing::warn!(queue, %error, "this node lacks the `previous_secret` of a queue, and refuses consumers that still use it");
                    }
                    if access.allows_purge {
                        purgeable.insert(queue.clone(), key.id.to_string());
                    }
                    secrets.insert(queue, access.secrets);
                }
                Err(error) => {
                    if previous.is_none_or(|previous| !previous.unresolved.contains(&queue)) {
                        tracing::warn!(queue, %error, "this node lacks the secret of a queue, and refuses its consumers");
                    }
                    unresolved.insert(queue);
                }
            }
        }

        Ok(Self {
            secrets: Arc::new(secrets),
            orphans: orphans(context).await?,
            is_complete: context.key.get().is_some(),
            unresolved,
            purgeable,
        })
    }
}

/// What a sink lets consumers do.
struct QueueAccess {
    /// The current one comes first.
    secrets: Vec<String>,
    /// The variable of a previous secret may be gone before the sink is edited again.
    previous_error: Option<SecretError>,
    allows_purge: bool,
}

fn access_of(
    context: &PlatformContext,
    key: &ObjectKey,
    sink: Value,
) -> anyhow::Result<QueueAccess> {
    let sink = context
        .decrypt_document(key, sink)
        .map_err(anyhow::Error::msg)?;
    let config = ConnectorRef::from(&sink).config();
    let resolve = |key: &str| config[key].as_str().map(|it| Secret::new(it).resolve());

    let mut secrets = vec![resolve("secret").transpose()?.unwrap_or_default()];
    let previous_error = match resolve("previous_secret").transpose() {
        Ok(previous) => {
            secrets.extend(previous);
            None
        }
        Err(error) => Some(error),
    };
    let mut allows_purge = config["allow_purge"].clone();
    hermod_sdk::coerce(&mut allows_purge, &serde_json::json!({"type": "boolean"}));
    Ok(QueueAccess {
        secrets,
        previous_error,
        allows_purge: allows_purge == true,
    })
}

pub(super) async fn orphans(
    context: &PlatformContext,
) -> Result<HashMap<String, Vec<QueueHolder>>, RegistryError> {
    let mut backlogs: Vec<_> = context
        .registry()
        .all(ObjectKind::Backlog)
        .await?
        .iter()
        .filter_map(|object| serde_json::from_slice::<ReportedDisk>(&object.document).ok())
        .flat_map(|disk| disk.streams)
        .filter(|backlog| backlog.is_orphaned)
        .collect();
    backlogs.sort_by_key(|backlog| backlog.epoch);

    let mut orphans: HashMap<String, Vec<QueueHolder>> = HashMap::new();
    for backlog in backlogs {
        let lease = context
            .store()
            .lease(&drain_lease(&backlog.stream), ReadConsistency::Local)
            .await?;
        if let Some(owner) = lease
            .as_ref()
            .and_then(|lease| lease.live_owner(context.store().now_ms()))
        {
            let scope = hermod_engine::internal::orphan_scope(&backlog.workflow, &backlog.stream);
            orphans
                .entry(backlog.workflow)
                .or_default()
                .push(QueueHolder {
                    node: owner.node,
                    scope,
                });
        }
    }
    Ok(orphans)
}
