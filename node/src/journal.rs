//! What the journal of the metadata store says of changes that are made past the API: over the control socket of a node, or in
//! a data directory that no node runs on.
//!
//! An entry is there before the change is made. Where no node runs it is kept in the data directory, in `journal.kept`, a line
//! of JSON each, and the next node that starts there brings it into the journal.

use std::{
    fs::{self, File, OpenOptions},
    io::{self, Write},
    os::unix::fs::OpenOptionsExt,
    path::Path,
    process::Command,
    time::SystemTime,
};

use hermod_api::Code;
use hermod_storage::{
    EntryDraft, Transaction,
    registry::{Audit, Registry},
};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::failure::Failure;

/// Name of the file that keeps entries.
const KEPT: &str = "journal.kept";

/// Name of the file that a data directory with a metadata store has.
pub(crate) const STORE: &str = "STORE";

/// Most bytes of entries that are kept; some thousands fit.
const KEPT_BYTES_MAX: u64 = 1 << 20;

/// Entries that are brought in by one write.
const PIECE: usize = 200;

/// Where changes of a person are written down.
pub(crate) struct Journal<'a> {
    /// User id of who makes them.
    person: u32,
    place: Place<'a>,
}

enum Place<'a> {
    /// The metadata store of the node that runs here.
    Store(&'a Registry),
    /// The data directory, for the next node that starts there.
    Directory(&'a Path),
    /// A node without a metadata store: only its log.
    Nowhere,
}

/// An entry as it is kept.
#[derive(Debug, Serialize, Deserialize)]
struct Kept {
    user: String,
    action: String,
    entity_kind: String,
    entity_id: String,
    details: Map<String, Value>,
}

impl<'a> Journal<'a> {
    /// The journal of a running node, as a user of the machine asks it.
    pub(crate) fn of_node(person: u32, registry: Option<&'a Registry>) -> Self {
        Self {
            person,
            place: registry.map_or(Place::Nowhere, Place::Store),
        }
    }

    /// The journal of the next node, for who runs this process.
    pub(crate) fn of_directory(directory: &'a Path) -> Self {
        Self {
            person: rustix::process::getuid().as_raw(),
            place: Place::Directory(directory),
        }
    }

    /// Writes down what is about to be done to an entity, of a kind and with an id.
    ///
    /// # Errors
    /// Nothing may be done that the journal does not know.
    ///
    /// # Durability
    /// The entry is on disk when it returns.
    pub(crate) async fn record(
        &self,
        action: &str,
        (kind, id): (&str, &str),
        details: Value,
    ) -> Result<(), Failure> {
        let user = self.user();
        if !matches!(self.place, Place::Directory(_)) {
            tracing::info!(user, action, kind, id, %details, "changed past the API");
        }
        let mut entry = Kept {
            user,
            action: action.to_owned(),
            entity_kind: kind.to_owned(),
            entity_id: id.to_owned(),
            details: details.as_object().cloned().unwrap_or_default(),
        };
        let from = self.address();
        entry.details.insert("address".to_owned(), from.into());
        entry.details.insert("uid".to_owned(), self.person.into());
        match self.place {
            Place::Store(registry) => {
                let recorded = registry.record(entry.draft()).await;
                recorded
                    .map(drop)
                    .map_err(|error| Failure::new(Code::Store, error))
            }
            // A directory that never had a metadata store has no journal either.
            Place::Directory(directory) if directory.join(STORE).exists() => {
                entry.details.insert("at".to_owned(), now().into());
                keep(directory, &entry).map_err(|error| {
                    let message = format!("`{}`: {error}", directory.join(KEPT).display());
                    Failure::new(Code::DirectoryUnusable, message)
                        .with_hint("nothing was changed; start the node, whose journal takes in what is kept, and try again")
                })
            }
            Place::Directory(_) | Place::Nowhere => Ok(()),
        }
    }

    /// Begins the audit entry of a change that commits it in its own transaction.
    pub(crate) fn audit(&self, action: &'static str) -> Audit {
        let audit = Audit {
            user: self.user().into(),
            address: self.address().to_owned(),
            ..Audit::of_node(action)
        };
        audit.with("uid", self.person)
    }

    fn address(&self) -> &'static str {
        match self.place {
            Place::Directory(_) => "data directory",
            _ => "control.sock",
        }
    }

    /// Returns the name of the person on this machine, wherever the machine has its users from.
    fn user(&self) -> String {
        let id = self.person.to_string();
        let asked = Command::new("id").args(["-nu", &id]).output();
        let named = asked.ok().filter(|asked| asked.status.success());
        let name = named.and_then(|asked| String::from_utf8(asked.stdout).ok());
        let name = name.map(|name| name.trim().to_owned());
        name.filter(|name| !name.is_empty())
            .unwrap_or_else(|| format!("uid {id}"))
    }
}

impl Kept {
    fn draft(self) -> EntryDraft {
        EntryDraft {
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
    hermod_api::rfc3339_ms(now.map_or(0, |passed| passed.as_millis() as i64))
}

fn keep(directory: &Path, entry: &Kept) -> io::Result<()> {
    let mut file = OpenOptions::new()
        .append(true)
        .create(true)
        .mode(0o600)
        .open(directory.join(KEPT))?;
    if file.metadata()?.len() > KEPT_BYTES_MAX {
        return Err(io::Error::other("too many entries wait for the journal"));
    }
    // A line that a crash cut off ends here.
    writeln!(file, "\n{}", json!(entry))?;
    file.sync_all()?;
    File::open(directory)?.sync_all()
}

/// Brings what is kept in a directory into the journal. What fails stays for the next start.
pub(crate) async fn bring_in(registry: &Registry, directory: &Path) {
    let path = directory.join(KEPT);
    let text = match fs::read_to_string(&path) {
        Ok(text) => text,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return,
        Err(error) => {
            return tracing::error!(path = %path.display(), %error, "entries of the journal cannot be read");
        }
    };
    // What was cut off was not done: the entry comes first.
    let entries = text
        .lines()
        .filter_map(|line| serde_json::from_str::<Kept>(line).ok());
    let entries: Vec<_> = entries.map(Kept::draft).collect();
    for piece in entries.chunks(PIECE) {
        let transaction = piece
            .iter()
            .cloned()
            .fold(Transaction::new(), Transaction::record);
        if let Err(error) = registry.commit(transaction).await {
            return tracing::warn!(%error, "entries that wait for the journal stay until the next start");
        }
    }
    // A crash in between brings them in twice, under the time that each has; better than not at all.
    match fs::remove_file(&path) {
        Ok(()) => tracing::info!(
            entries = entries.len(),
            "the journal has taken in what was done while no node ran"
        ),
        Err(error) => {
            tracing::error!(path = %path.display(), %error, "it is in the journal and cannot be removed");
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use hermod_storage::{EntryQuery, Memory};

    use super::*;

    #[tokio::test]
    async fn what_is_done_while_no_node_runs_comes_into_the_journal_once() {
        let directory = tempfile::tempdir().unwrap();
        let directory = directory.path();
        let (journal, orders) = (Journal::of_directory(directory), ("workflow", "orders"));
        let details = json!({"seqs": "17 20-35", "letters": 17});
        journal
            .record("dead_letter.discard", orders, details.clone())
            .await
            .unwrap();
        assert!(!directory.join(KEPT).exists(), "there is no store to tell");

        fs::write(directory.join(STORE), "raft 1\n").unwrap();
        journal
            .record("dead_letter.discard", orders, details)
            .await
            .unwrap();
        let mut file = OpenOptions::new()
            .append(true)
            .open(directory.join(KEPT))
            .unwrap();
        write!(file, "{{\"user\": \"cut o").unwrap();
        journal
            .record("dead_letter.replay", orders, json!({"all": true}))
            .await
            .unwrap();

        let registry = Registry::new(Arc::new(Memory::new()));
        bring_in(&registry, directory).await;
        bring_in(&registry, directory).await;
        let entries = registry.entries(&EntryQuery::default()).await.unwrap();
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
