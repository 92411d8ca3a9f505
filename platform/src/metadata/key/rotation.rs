//! Rotates the store encryption key while the cluster runs (I10).
//!
//! 1. The key's setting announces the next key by its fingerprint. Each member fetches that key over
//!    the cluster's authenticated channel, saves it, and reports that it has.
//! 2. Once all have, the setting switches to it, and each member encrypts with it.
//! 3. All secrets are re-encrypted.
//!
//! The new key is never stored under the old one. The old one is stored under the new one, so an
//! interruption at any point leaves every secret readable.

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use hermod_host::{
    data_dir::{self, file_failure},
    error::CommandError,
};
use hermod_storage::{
    MetadataState, ObjectKey, ObjectKind, ObjectPrecondition, ObjectRange, RaftStore,
    ReadConsistency, Revision, StoreArchive, StoreKey, StoreObject, StoreTransaction,
    channel::RpcChannel,
    registry::{MetadataRegistry, RegistryError},
};
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::{FILE, SETTING, fetch_from_members};
use crate::{
    base::{error::store_failure, node_id::hex},
    metadata::NodeMetadata,
};

/// Key prefix of the members' reports; the node ID follows.
const REPORT_PREFIX: &str = ".store-key-reports/";

/// Interval between checks of the key's setting, and of the reports.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// How long all members may take to complete a step.
const STEP_TIMEOUT: Duration = Duration::from_secs(20);

/// How often secrets that are being changed concurrently are re-encrypted again.
const ATTEMPTS_MAX: usize = 10;

/// The setting that identifies the store's key.
#[derive(Clone, Serialize, Deserialize)]
pub(in crate::metadata) struct KeyRecord {
    pub(super) fingerprint: String,
    /// The fingerprint of the key that is being distributed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    next: Option<String>,
    /// The first key, on which the fingerprints of provisioned files depend, and the one that was
    /// replaced last.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    previous: Vec<PreviousKey>,
}

#[derive(Clone, Serialize, Deserialize)]
struct PreviousKey {
    fingerprint: String,
    /// The key, encrypted with the current one.
    key: String,
}

/// The keys that a member has on disk, by fingerprint.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct MemberReport {
    current: String,
    next: Option<String>,
    /// Why it cannot take part.
    error: Option<String>,
}

pub(in crate::metadata) fn setting_key() -> ObjectKey {
    ObjectKey::new(ObjectKind::Setting, SETTING)
}

fn report_key(node: u64) -> ObjectKey {
    ObjectKey::new(ObjectKind::Setting, format!("{REPORT_PREFIX}{}", hex(node)))
}

impl KeyRecord {
    pub(in crate::metadata) fn read(object: &StoreObject) -> Result<Self, CommandError> {
        serde_json::from_slice(&object.document).map_err(|_| {
            store_failure("cannot determine which key encrypts the store's secrets: the `.store-key` setting is corrupt")
        })
    }

    async fn load(
        registry: &MetadataRegistry,
        consistency: ReadConsistency,
    ) -> Result<(Self, Revision), CommandError> {
        let object = registry.store().get(&setting_key(), consistency).await;
        let object = object.map_err(store_failure)?;
        let object = object.ok_or_else(|| store_failure("the store has no encryption key yet"))?;
        Ok((Self::read(&object)?, object.version))
    }

    /// Replaces the setting, unless it has changed since it was read.
    async fn save(
        &self,
        registry: &MetadataRegistry,
        read_at: Revision,
    ) -> Result<Revision, CommandError> {
        let (precondition, document) = (ObjectPrecondition::Version(read_at), json!(self));
        let transaction =
            StoreTransaction::new().put(setting_key(), precondition, document.to_string());
        registry.commit(transaction).await.map_err(store_failure)
    }

    /// Returns whether a key is one that the store used to have.
    pub(super) fn has_replaced(&self, key: &StoreKey) -> bool {
        let fingerprint = key.fingerprint();
        (self.previous.iter()).any(|previous| previous.fingerprint == fingerprint)
    }

    /// Returns the store's first key, rotated to `current` and accepting the one before that.
    pub(in crate::metadata) fn with_previous_keys(
        &self,
        current: &StoreKey,
    ) -> Result<StoreKey, CommandError> {
        let mut keys = Vec::new();
        for previous in &self.previous {
            let bytes = current.open(SETTING, &previous.key);
            let bytes =
                bytes.map_err(|error| store_failure(format!("a previous store key {error}")))?;
            keys.push(StoreKey::from_bytes(&bytes).map_err(store_failure)?);
        }
        let first = keys.first().unwrap_or(current).clone();
        for key in &keys {
            first.accept(key);
        }
        first.rotate_to(current);
        Ok(first)
    }
}

/// Returns the path of the key that is about to replace the one at `path`.
fn next_path(path: &Path) -> PathBuf {
    path.with_extension("key.next")
}

pub(super) fn load_next(path: &Path, fingerprint: &str) -> Option<StoreKey> {
    let key = StoreKey::load(&next_path(path)).ok().flatten();
    key.filter(|key| key.fingerprint() == fingerprint)
}

/// Durably saves the next key, in place of one from an abandoned rotation.
fn save_next(key: &StoreKey, path: &Path) -> Result<(), CommandError> {
    if load_next(path, &key.fingerprint()).is_some() {
        return Ok(());
    }
    let next = next_path(path);
    match fs::remove_file(&next) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(file_failure(&next, &error)),
        _ => key.save(&next).map_err(store_failure),
    }
}

/// Atomically replaces the key file.
pub(super) fn activate(key: &StoreKey, path: &Path) -> Result<(), CommandError> {
    save_next(key, path)?;
    fs::rename(next_path(path), path)
        .and_then(|()| data_dir::sync_parent(path))
        .map_err(|error| file_failure(path, &error))
}

/// Keeps a member's keys in line with the setting.
struct RotationFollower {
    raft: Arc<RaftStore>,
    registry: MetadataRegistry,
    channel: Arc<dyn RpcChannel>,
    key: StoreKey,
    path: PathBuf,
    is_configured: bool,
}

/// Makes a member of a Raft store take part in rotations, for as long as it runs.
pub(super) fn follow(
    metadata: &NodeMetadata,
    key: &StoreKey,
    directory: &Path,
    is_configured: bool,
) {
    let Some(raft) = metadata.raft.clone() else {
        return;
    };
    let follower = RotationFollower {
        raft,
        registry: metadata.registry.clone(),
        channel: metadata.channel.clone(),
        key: key.clone(),
        path: directory.join(FILE),
        is_configured,
    };
    let stop = metadata.transport_tasks.cancelled().clone();
    metadata.transport_tasks.spawn("key rotation", async move {
        stop.run_until_cancelled(follower.run()).await;
    });
}

impl RotationFollower {
    async fn run(self) {
        let mut published = MemberReport::default();
        loop {
            sleep(POLL_INTERVAL).await;
            let Ok((record, _)) = KeyRecord::load(&self.registry, ReadConsistency::Local).await
            else {
                continue;
            };
            let is_done = published.current == record.fingerprint && published.next == record.next;
            if is_done || (record.next.is_none() && record.previous.is_empty()) {
                continue;
            }
            let error = self.apply(&record).await.err().map(|error| error.message);
            let report = MemberReport {
                current: self.key.current().fingerprint(),
                next: record.next.filter(|_| error.is_none()),
                error,
            };
            if report != published && self.publish(&report).await.is_ok() {
                published = report;
            }
        }
    }

    async fn apply(&self, record: &KeyRecord) -> Result<(), CommandError> {
        if self.key.current().fingerprint() != record.fingerprint {
            let key = self.obtain(&record.fingerprint).await?;
            activate(&key, &self.path)?;
            self.key.rotate_to(&key);
            tracing::info!(
                key = record.fingerprint,
                "the store encryption key was rotated"
            );
        }
        if let Some(next) = &record.next {
            save_next(&self.obtain(next).await?, &self.path)?;
        }
        Ok(())
    }

    /// Returns the key with a fingerprint, which from then on decrypts on this node.
    async fn obtain(&self, fingerprint: &str) -> Result<StoreKey, CommandError> {
        if self.is_configured {
            return Err(store_failure(
                "its key is set with `store_key`, which it cannot change. Save the key as \
                 `store.key` in its data directory, and restart it without that setting",
            ));
        }
        let local = self.key.find(fingerprint);
        let key = match local.or_else(|| load_next(&self.path, fingerprint)) {
            Some(key) => key,
            None => fetch_from_members(&self.raft, &*self.channel, fingerprint)
                .await
                .ok_or_else(|| store_failure("no member returned the key"))?,
        };
        self.key.accept(&key);
        Ok(key)
    }

    async fn publish(&self, report: &MemberReport) -> Result<Revision, RegistryError> {
        let (key, document) = (report_key(self.raft.id()), json!(report).to_string());
        let transaction = StoreTransaction::new().put(key, ObjectPrecondition::Any, document);
        self.registry.commit(transaction).await
    }
}

/// Rotates the key on all members, which must be running. Returns how many secrets were
/// re-encrypted.
pub(crate) async fn rotate(
    raft: &RaftStore,
    registry: &MetadataRegistry,
    key: &StoreKey,
) -> Result<usize, CommandError> {
    let (mut record, revision) = KeyRecord::load(registry, ReadConsistency::Latest).await?;
    let old = key.find(&record.fingerprint);
    let old = old.ok_or_else(|| store_failure("another rotation is in progress"))?;
    // Nothing may still depend on the key that this rotation forgets.
    if !record.previous.is_empty() {
        wait_for_members(raft, registry, |report| {
            report.current == record.fingerprint
        })
        .await?;
        reencrypt(registry, key, &old).await?;
    }
    let new = StoreKey::generate().map_err(store_failure)?;
    key.accept(&new);
    record.next = Some(new.fingerprint());
    let revision = record.save(registry, revision).await?;
    let distributed = wait_for_members(raft, registry, |report| report.next == record.next).await;
    record.next = None;
    if let Err(error) = distributed {
        // An announcement that stays behind is harmless, and the next rotation replaces it.
        drop(record.save(registry, revision).await);
        return Err(store_failure(format!(
            "{}; the key was not changed",
            error.message
        )));
    }
    let mut previous = vec![key.clone(), old];
    previous.dedup();
    record.previous.clear();
    for key in previous {
        record.previous.push(PreviousKey {
            fingerprint: key.fingerprint(),
            key: new.encrypt(SETTING, key.expose()).map_err(store_failure)?,
        });
    }
    record.fingerprint = new.fingerprint();
    record.save(registry, revision).await?;
    let finish = async {
        wait_for_members(raft, registry, |report| {
            report.current == record.fingerprint
        })
        .await?;
        reencrypt(registry, key, &new).await
    };
    finish.await.map_err(|error| {
        store_failure(format!(
            "{}; the key was changed, but some secrets still use the previous one, so run the \
             command again",
            error.message
        ))
    })
}

/// Waits until the report of every member satisfies a condition.
async fn wait_for_members(
    raft: &RaftStore,
    registry: &MetadataRegistry,
    is_done: impl Fn(&MemberReport) -> bool,
) -> Result<(), CommandError> {
    let deadline = Instant::now() + STEP_TIMEOUT;
    loop {
        let mut problems = Vec::new();
        for member in raft.status().members {
            let (store, key) = (registry.store(), report_key(member.id));
            let object = store.get(&key, ReadConsistency::Local).await;
            let report = object.map_err(store_failure)?;
            let report = report.and_then(|object| serde_json::from_slice(&object.document).ok());
            let report: MemberReport = report.unwrap_or_default();
            if !is_done(&report) {
                let reason = report.error.as_deref();
                let reason = reason.unwrap_or("it does not respond. Start or remove it");
                problems.push(format!("member `{}` lacks the key: {reason}", member.name));
            }
        }
        if problems.is_empty() {
            return Ok(());
        }
        if Instant::now() >= deadline {
            return Err(store_failure(problems.join("; ")));
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Re-encrypts with `new` every secret that it cannot decrypt yet, and returns their number.
async fn reencrypt(
    registry: &MetadataRegistry,
    keys: &StoreKey,
    new: &StoreKey,
) -> Result<usize, CommandError> {
    let mut total = 0;
    for _ in 0..ATTEMPTS_MAX {
        let state = registry.store().copy().await.map_err(store_failure)?;
        // The new key is complete once it decrypts as many secrets as all keys together.
        let (mut all, mut done) = (
            StoreArchive::new("", state.clone()),
            StoreArchive::new("", state.clone()),
        );
        let (readable, _) = all.rekey(keys, new).map_err(store_failure)?;
        let (current, _) = done.rekey(new, new).map_err(store_failure)?;
        if readable == current {
            return Ok(total);
        }
        total = total.max(readable - current);
        for object in changed_objects(&state, &all.state) {
            let precondition = ObjectPrecondition::Version(object.version);
            let put = StoreTransaction::new().put(object.key, precondition, object.document);
            match registry.commit(put).await {
                // The next attempt sees the concurrent change.
                Ok(_) | Err(RegistryError::Conflict { .. }) => {}
                Err(error) => return Err(store_failure(error)),
            }
        }
    }
    Err(store_failure("the secrets keep changing"))
}

/// Returns the objects of `after` whose documents differ from those in `before`.
fn changed_objects(before: &MetadataState, after: &MetadataState) -> Vec<StoreObject> {
    let is_changed = |object: &StoreObject| {
        let previous = before.get(&object.key);
        previous.is_some_and(|previous| previous.document != object.document)
    };
    let mut changed = Vec::new();
    for kind in ObjectKind::ALL {
        let mut range = ObjectRange::all(*kind);
        loop {
            let page = after.list(&range);
            let Some(last) = page.last() else { break };
            range.after = Some(last.key.id.clone());
            changed.extend(page.into_iter().filter(is_changed));
        }
    }
    changed
}
