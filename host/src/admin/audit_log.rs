//! Audit logging for changes that bypass the API: those made over a node's control socket, or
//! directly in the data directory of a stopped node.
//!
//! The entry is recorded before the change is applied. If no node is running, it is appended to
//! `journal.kept` in the data directory as a line of JSON, and the next node to start there imports
//! it into the audit log.

use std::{
    fs::{self, File, OpenOptions},
    io::{self, Write},
    os::unix::fs::OpenOptionsExt,
    path::Path,
    process::Command,
    time::SystemTime,
};

use hermod_api::ErrorCode;
use hermod_storage::internal::AuditKind;
use hermod_storage::{
    AuditEntryDraft, StoreTransaction,
    registry::{AuditAction, MetadataRegistry},
};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::error::CommandError;

/// Name of the file that holds pending entries.
const PENDING_FILE: &str = "journal.kept";

/// Name of the marker file in a data directory that has a metadata store.
pub const STORE: &str = "STORE";

/// Maximum size of the pending file; enough for a few thousand entries.
const PENDING_BYTES_MAX: u64 = 1 << 20;

/// Number of entries imported per transaction.
const IMPORT_BATCH_LEN: usize = 200;

/// The object that an audited action applies to.
#[derive(Clone, Copy)]
pub struct AuditObject<'a> {
    kind: &'a str,
    /// Empty if the kind alone identifies the object.
    id: &'a str,
}

impl<'a> AuditObject<'a> {
    /// The metadata store.
    pub const STORE: Self = Self {
        kind: "store",
        id: "",
    };

    pub fn node(name: &'a str) -> Self {
        Self {
            kind: "node",
            id: name,
        }
    }

    pub fn workflow(id: &'a str) -> Self {
        Self {
            kind: "workflow",
            id,
        }
    }
}

/// Records a local user's changes in the audit log.
pub struct LocalAuditLog<'a> {
    /// UID of the user making the changes.
    uid: u32,
    target: AuditLogTarget<'a>,
}

enum AuditLogTarget<'a> {
    /// The metadata store of the running node.
    Store(&'a MetadataRegistry),
    /// The data directory, for the next node that starts there to import.
    Directory(&'a Path),
    /// Only the process log, on a node without a metadata store.
    LogOnly,
}

/// An audit entry in the format of the pending file.
#[derive(Debug, Serialize, Deserialize)]
struct PendingAuditEntry {
    user: String,
    action: String,
    entity_kind: String,
    entity_id: String,
    details: Map<String, Value>,
}

impl<'a> LocalAuditLog<'a> {
    /// Creates the audit log for a local user's request to a running node.
    pub fn for_node(uid: u32, registry: Option<&'a MetadataRegistry>) -> Self {
        Self {
            uid,
            target: registry.map_or(AuditLogTarget::LogOnly, AuditLogTarget::Store),
        }
    }

    /// Creates the audit log for a stopped node, on behalf of the user running this process.
    pub fn for_directory(directory: &'a Path) -> Self {
        Self {
            uid: rustix::process::getuid().as_raw(),
            target: AuditLogTarget::Directory(directory),
        }
    }

    /// Returns the same user's audit log for a node whose store cannot be written.
    #[must_use]
    pub fn deferred(&self, directory: &'a Path) -> Self {
        Self {
            uid: self.uid,
            target: AuditLogTarget::Directory(directory),
        }
    }

    /// Records an action that is about to be applied to the entity with the given kind and ID.
    ///
    /// # Errors
    /// Fails if the entry cannot be recorded. The caller must not apply the change in that case.
    ///
    /// # Durability
    /// The entry is on disk on return.
    pub async fn record(
        &self,
        action: AuditKind,
        object: AuditObject<'_>,
        details: Value,
    ) -> Result<(), CommandError> {
        let AuditObject { kind, id } = object;
        let action = action.as_str();
        let user = self.user();
        if !matches!(self.target, AuditLogTarget::Directory(_)) {
            tracing::info!(user, action, kind, id, %details, "change made from the local CLI");
        }
        let mut entry = PendingAuditEntry {
            user,
            action: action.to_owned(),
            entity_kind: kind.to_owned(),
            entity_id: id.to_owned(),
            details: details.as_object().cloned().unwrap_or_default(),
        };
        let address = self.address();
        entry.details.insert("address".to_owned(), address.into());
        entry.details.insert("uid".to_owned(), self.uid.into());
        match self.target {
            AuditLogTarget::Store(registry) => {
                let recorded = registry.record(entry.into_draft()).await;
                recorded
                    .map(drop)
                    .map_err(|error| CommandError::new(ErrorCode::Store, error))
            }
            // A directory that never had a metadata store has no audit log either.
            AuditLogTarget::Directory(directory) if directory.join(STORE).exists() => {
                entry.details.insert("at".to_owned(), now().into());
                append_pending(directory, &entry).map_err(|error| {
                    let message = format!("`{}`: {error}", directory.join(PENDING_FILE).display());
                    CommandError::new(ErrorCode::DirectoryUnusable, message).with_hint(
                        "nothing was changed. Start the node so that it imports the pending \
                         audit entries, then try again",
                    )
                })
            }
            AuditLogTarget::Directory(_) | AuditLogTarget::LogOnly => Ok(()),
        }
    }

    /// Creates the audit entry for a change that commits it in its own transaction.
    pub fn audit(&self, action: AuditKind) -> AuditAction {
        let audit = AuditAction {
            user: self.user().into(),
            address: self.address().to_owned(),
            ..action.of_node()
        };
        audit.with("uid", self.uid)
    }

    fn address(&self) -> &'static str {
        match self.target {
            AuditLogTarget::Directory(_) => "data directory",
            _ => "control.sock",
        }
    }

    /// Returns the name of the local user, from whichever user database the host uses.
    fn user(&self) -> String {
        let id = self.uid.to_string();
        let output = Command::new("id").args(["-nu", &id]).output();
        let succeeded = output.ok().filter(|output| output.status.success());
        let name = succeeded.and_then(|output| String::from_utf8(output.stdout).ok());
        let name = name.map(|name| name.trim().to_owned());
        name.filter(|name| !name.is_empty())
            .unwrap_or_else(|| format!("uid {id}"))
    }
}

impl PendingAuditEntry {
    fn into_draft(self) -> AuditEntryDraft {
        AuditEntryDraft {
            user: self.user.into(),
            action: self.action.into(),
            entity_kind: self.entity_kind.into(),
            entity_id: self.entity_id.into(),
            document: Value::Object(self.details).to_string().into(),
        }
    }
}

fn now() -> String {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
    hermod_api::rfc3339_ms(now.map_or(0, |elapsed| elapsed.as_millis() as i64))
}

fn append_pending(directory: &Path, entry: &PendingAuditEntry) -> io::Result<()> {
    let mut file = OpenOptions::new()
        .append(true)
        .create(true)
        .mode(0o600)
        .open(directory.join(PENDING_FILE))?;
    if file.metadata()?.len() > PENDING_BYTES_MAX {
        return Err(io::Error::other("too many pending audit entries"));
    }
    // The leading newline terminates a line that a crash left incomplete.
    writeln!(file, "\n{}", json!(entry))?;
    file.sync_all()?;
    File::open(directory)?.sync_all()
}

/// Imports a directory's pending entries into the audit log. On failure, they are kept for the next
/// start.
pub async fn import_pending(registry: &MetadataRegistry, directory: &Path) {
    let path = directory.join(PENDING_FILE);
    let text = match fs::read_to_string(&path) {
        Ok(text) => text,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return,
        Err(error) => {
            return tracing::error!(path = %path.display(), %error, "cannot read pending audit entries");
        }
    };
    // Truncated entries are safe to skip: the entry is written first, so its change was never
    // applied.
    let entries = text
        .lines()
        .filter_map(|line| serde_json::from_str::<PendingAuditEntry>(line).ok());
    let entries: Vec<_> = entries.map(PendingAuditEntry::into_draft).collect();
    for chunk in entries.chunks(IMPORT_BATCH_LEN) {
        let transaction = chunk
            .iter()
            .cloned()
            .fold(StoreTransaction::new(), StoreTransaction::record);
        if let Err(error) = registry.commit(transaction).await {
            return tracing::warn!(%error, "cannot import pending audit entries; retrying at the next start");
        }
    }
    // A crash before this point imports the entries twice, each with its original time. That is
    // better than losing them.
    match fs::remove_file(&path) {
        Ok(()) => tracing::info!(
            entries = entries.len(),
            "imported audit entries recorded while the node was stopped"
        ),
        Err(error) => {
            tracing::error!(path = %path.display(), %error, "cannot remove the file of imported audit entries");
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use hermod_storage::{AuditQuery, MemoryStore};

    use super::*;

    #[tokio::test]
    async fn imports_offline_entries_exactly_once() {
        let directory = tempfile::tempdir().unwrap();
        let directory = directory.path();
        let (audit_log, orders) = (
            LocalAuditLog::for_directory(directory),
            AuditObject::workflow("orders"),
        );
        let details = json!({"seqs": "17 20-35", "letters": 17});
        audit_log
            .record(AuditKind::DeadLetterDiscard, orders, details.clone())
            .await
            .unwrap();
        assert!(
            !directory.join(PENDING_FILE).exists(),
            "there is no store to notify"
        );

        fs::write(directory.join(STORE), "raft 1\n").unwrap();
        audit_log
            .record(AuditKind::DeadLetterDiscard, orders, details)
            .await
            .unwrap();
        let mut file = OpenOptions::new()
            .append(true)
            .open(directory.join(PENDING_FILE))
            .unwrap();
        write!(file, "{{\"user\": \"cut o").unwrap();
        audit_log
            .record(AuditKind::DeadLetterReplay, orders, json!({"all": true}))
            .await
            .unwrap();

        let registry = MetadataRegistry::new(Arc::new(MemoryStore::new()));
        import_pending(&registry, directory).await;
        import_pending(&registry, directory).await;
        let entries = registry.entries(&AuditQuery::default()).await.unwrap();
        let actions: Vec<_> = entries.iter().map(|entry| &*entry.draft.action).collect();
        assert_eq!(actions, ["dead_letter.replay", "dead_letter.discard"]);
        let details: Value = serde_json::from_slice(&entries[1].draft.document).unwrap();
        assert_eq!(
            (&details["letters"], &details["seqs"]),
            (&json!(17), &json!("17 20-35"))
        );
        assert!(details["at"].is_string() && !entries[1].draft.user.is_empty());
    }
}
