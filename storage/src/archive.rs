//! A point-in-time export of a store, as human-readable JSON lines from which any store can be
//! initialized.
//!
//! The format is described in `docs/formats/store-archive.md`. Secrets remain encrypted, as they
//! are in the store.

use std::io::{self, BufRead, Write};

use base64::{Engine as _, engine::general_purpose::STANDARD as BASE64};
use bytes::Bytes;
use bytestring::ByteString;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{
    AuditEntry, AuditEntryDraft, EncryptionError, Lease, LeaseOwner, MetadataState, ObjectKey,
    ObjectKind, Revision, StoreKey, StoreObject,
    encryption::EncryptionContexts,
    operation::entry_weight,
    registry::{decode, hold_key},
    state::rows::{StoreCounters, StoreRows, StoredObjectMetadata},
};

/// The setting that overrides a store's identity after the store was migrated or its cluster was
/// recreated. Its `store` field holds the name by which nodes and their logs recognize the store.
pub const IDENTITY: &str = ".identity";

/// Version of the file format.
const FORMAT: u32 = 1;

/// Error returned when an archive cannot be read.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ArchiveError {
    /// The file cannot be read.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The file is corrupt or not an archive.
    #[error("line {line}: {reason}")]
    Malformed {
        /// The line number.
        line: usize,
        /// What is wrong with the line.
        reason: String,
    },
    /// The archive was written by a newer version.
    #[error(
        "the archive has format version {found}, but this Hermod version supports only up to \
         {FORMAT}. Upgrade Hermod"
    )]
    Newer {
        /// The archive's format version.
        found: u32,
    },
}

/// The contents and identity of a store.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct StoreArchive {
    /// The store's identity, which it keeps when it is moved to another backend.
    pub identity: String,
    /// The store's contents.
    pub state: MetadataState,
}

/// The first line of an archive.
#[derive(Serialize, Deserialize)]
struct ArchiveHeader {
    hermod_store: u32,
    identity: String,
    revision: u64,
    now_ms: u64,
    next_entry: u64,
}

/// Any line after the header. The last one holds the line count.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum ArchiveLine {
    Object {
        kind: String,
        id: String,
        version: u64,
        created_ms: u64,
        changed_ms: u64,
        #[serde(flatten)]
        document: ArchivedDocument,
    },
    Lease {
        name: String,
        node: String,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        start: Option<u64>,
        epoch: u64,
        until_ms: u64,
        since: u64,
    },
    Entry {
        sequence: u64,
        at_ms: u64,
        user: String,
        action: String,
        entity_kind: String,
        entity_id: String,
        #[serde(flatten)]
        document: ArchivedDocument,
    },
    End {
        lines: u64,
    },
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum ArchivedDocument {
    /// The document is valid UTF-8.
    Text(String),
    Base64(String),
}

impl ArchivedDocument {
    fn from_bytes(bytes: &Bytes) -> Self {
        match std::str::from_utf8(bytes) {
            Ok(text) => Self::Text(text.to_owned()),
            Err(_) => Self::Base64(BASE64.encode(bytes)),
        }
    }

    fn into_bytes(self) -> Result<Bytes, String> {
        match self {
            Self::Text(text) => Ok(text.into()),
            Self::Base64(text) => {
                let bytes = BASE64.decode(text).map_err(|error| error.to_string())?;
                Ok(bytes.into())
            }
        }
    }
}

impl StoreArchive {
    /// Creates an archive of the store with the given identity.
    pub fn new(identity: impl Into<String>, state: MetadataState) -> Self {
        Self {
            identity: identity.into(),
            state,
        }
    }

    /// Writes the archive.
    ///
    /// # Errors
    /// Returns any error from the writer.
    pub fn write(&self, writer: &mut impl Write) -> io::Result<()> {
        let counters = self.state.counters();
        let header = ArchiveHeader {
            hermod_store: FORMAT,
            identity: self.identity.clone(),
            revision: counters.revision.0,
            now_ms: counters.now_ms,
            next_entry: counters.next_entry,
        };
        write_line(writer, &header)?;
        let mut lines = 0;
        for line in self.lines() {
            write_line(writer, &line)?;
            lines += 1;
        }
        write_line(writer, &ArchiveLine::End { lines })
    }

    /// Re-encrypts all secrets with a new key. Returns the number re-encrypted and the number that
    /// could not be decrypted. The latter belong to deleted objects and are left unchanged.
    ///
    /// # Errors
    /// Fails if the system's random number generator fails.
    pub fn rekey(
        &mut self,
        old_key: &StoreKey,
        new_key: &StoreKey,
    ) -> Result<(usize, usize), EncryptionError> {
        let mut contexts: Vec<_> = self
            .state
            .all_objects()
            .map(|object| object.key.to_string())
            .collect();
        // Old versions of a workflow refer to objects that may since have been deleted.
        for kind in [ObjectKind::Source, ObjectKind::Sink, ObjectKind::Workflow] {
            let ids = self
                .state
                .all_objects()
                .map(|object| ObjectKey::new(kind, object.key.id.clone()));
            contexts.extend(ids.map(|key| key.to_string()));
        }
        let contexts = EncryptionContexts::new(contexts.into_iter());
        let (mut total_reencrypted, mut unreadable) = (0, 0);
        let objects: Vec<_> = self.state.all_objects().cloned().collect();
        for mut object in objects {
            // Only JSON documents contain secrets.
            let Ok(mut document) = decode::<Value>(&object) else {
                continue;
            };
            let (reencrypted, skipped) =
                old_key.reencrypt_all(new_key, &mut document, &contexts)?;
            (total_reencrypted, unreadable) =
                (total_reencrypted + reencrypted, unreadable + skipped);
            if reencrypted > 0 {
                object.document = document.to_string().into();
                self.replace(object);
            }
        }
        Ok((total_reencrypted, unreadable))
    }

    /// Inserts an object, replacing any with the same key.
    pub fn replace(&mut self, object: StoreObject) {
        let mut counters = self.state.counters();
        let previous = self
            .state
            .object(&object.key)
            .map_or(0, |previous| previous.bytes);
        counters.bytes =
            counters.bytes + StoredObjectMetadata::from_object(&object).bytes - previous;
        self.state.put_object(object);
        self.state.set_counters(counters);
    }

    /// Removes an object, if it exists.
    pub fn remove(&mut self, key: &ObjectKey) {
        let mut counters = self.state.counters();
        counters.bytes -= self.state.object(key).map_or(0, |previous| previous.bytes);
        self.state.remove_object(key);
        self.state.set_counters(counters);
    }

    /// Pins the store's identity so that it survives the move to another backend, and lifts the
    /// hold on writes.
    pub fn settle(&mut self) {
        self.remove(&hold_key());
        let key = ObjectKey::new(ObjectKind::Setting, IDENTITY);
        let now_ms = self.state.now_ms();
        let version = self.state.revision();
        self.replace(StoreObject {
            key,
            version,
            created_ms: now_ms,
            changed_ms: now_ms,
            document: serde_json::json!({"store": self.identity})
                .to_string()
                .into(),
        });
    }

    fn lines(&self) -> impl Iterator<Item = ArchiveLine> {
        let objects = self.state.all_objects().map(|object| ArchiveLine::Object {
            kind: object.key.kind.as_str().to_owned(),
            id: object.key.id.to_string(),
            version: object.version.0,
            created_ms: object.created_ms,
            changed_ms: object.changed_ms,
            document: ArchivedDocument::from_bytes(&object.document),
        });
        let leases = self.state.leases().map(|lease| ArchiveLine::Lease {
            name: lease.name.to_string(),
            node: format!("{:016x}", lease.node),
            start: lease.owner.as_ref().map(|owner| owner.start),
            epoch: lease.epoch,
            until_ms: lease.until_ms,
            since: lease.since,
        });
        let entries = self.state.all_entries().map(|entry| ArchiveLine::Entry {
            sequence: entry.sequence,
            at_ms: entry.at_ms,
            user: entry.draft.user.to_string(),
            action: entry.draft.action.to_string(),
            entity_kind: entry.draft.entity_kind.to_string(),
            entity_id: entry.draft.entity_id.to_string(),
            document: ArchivedDocument::from_bytes(&entry.draft.document),
        });
        objects.chain(leases).chain(entries)
    }

    /// Reads an archive.
    ///
    /// # Errors
    /// A truncated or malformed archive is rejected entirely.
    pub fn read(reader: impl BufRead) -> Result<Self, ArchiveError> {
        let mut lines = reader.lines().zip(1..);
        let malformed = |line: usize, reason: String| ArchiveError::Malformed { line, reason };
        let Some((header_line, _)) = lines.next() else {
            return Err(malformed(1, "the file is empty".to_owned()));
        };
        let header: ArchiveHeader = serde_json::from_str(&header_line?)
            .map_err(|error| malformed(1, format!("not a store archive: {error}")))?;
        if header.hermod_store != FORMAT {
            let found = header.hermod_store;
            return Err(ArchiveError::Newer { found });
        }
        let (mut state, mut bytes, mut line_count) = (MetadataState::new(), 0, 0);
        for (text, line_number) in lines {
            let line = serde_json::from_str(&text?)
                .map_err(|error| malformed(line_number, error.to_string()))?;
            if let ArchiveLine::End { lines } = line {
                if lines != line_count {
                    let reason =
                        format!("expected {lines} lines before this one, but found {line_count}");
                    return Err(malformed(line_number, reason));
                }
                state.set_counters(StoreCounters {
                    now_ms: header.now_ms,
                    revision: Revision(header.revision),
                    next_entry: header.next_entry,
                    bytes,
                });
                let identity = header.identity;
                return Ok(Self { identity, state });
            }
            bytes +=
                apply_line(line, &mut state).map_err(|reason| malformed(line_number, reason))?;
            line_count += 1;
        }
        let reason = "the end marker is missing: the file is truncated".to_owned();
        Err(malformed(line_count as usize + 2, reason))
    }
}

fn write_line(writer: &mut impl Write, line: &impl Serialize) -> io::Result<()> {
    serde_json::to_writer(&mut *writer, line)?;
    writer.write_all(b"\n")
}

/// Applies a line to a state. Returns the bytes it counts toward the store's size.
fn apply_line(line: ArchiveLine, state: &mut MetadataState) -> Result<u64, String> {
    match line {
        ArchiveLine::Object {
            kind,
            id,
            version,
            created_ms,
            changed_ms,
            document,
        } => {
            let parsed_kind = ObjectKind::named(&kind);
            let kind = parsed_kind.ok_or_else(|| format!("unknown object kind `{kind}`"))?;
            let object = StoreObject {
                key: ObjectKey::new(kind, id),
                version: Revision(version),
                created_ms,
                changed_ms,
                document: document.into_bytes()?,
            };
            let bytes = StoredObjectMetadata::from_object(&object).bytes;
            state.put_object(object);
            Ok(bytes)
        }
        ArchiveLine::Lease {
            name,
            node,
            start,
            epoch,
            until_ms,
            since,
        } => {
            let node = u64::from_str_radix(&node, 16).map_err(|error| error.to_string())?;
            state.put_lease(Lease {
                name: name.into(),
                owner: start.map(|start| LeaseOwner { node, start }),
                node,
                epoch,
                until_ms,
                since,
            });
            Ok(0)
        }
        ArchiveLine::Entry {
            sequence,
            at_ms,
            user,
            action,
            entity_kind,
            entity_id,
            document,
        } => {
            let draft = AuditEntryDraft {
                user: user.into(),
                action: action.into(),
                entity_kind: ByteString::from(entity_kind),
                entity_id: entity_id.into(),
                document: document.into_bytes()?,
            };
            let bytes = entry_weight(&draft) as u64;
            state.push_entry(AuditEntry {
                sequence,
                at_ms,
                draft,
            });
            Ok(bytes)
        }
        ArchiveLine::End { .. } => Ok(0),
    }
}

/// Copies a state into the rows of an empty store.
pub(crate) fn fill(rows: &mut impl StoreRows, state: &MetadataState) {
    for object in state.all_objects() {
        rows.put_object(object.clone());
    }
    for lease in state.leases() {
        rows.put_lease(lease.clone());
    }
    for entry in state.all_entries() {
        rows.push_entry(entry.clone());
    }
    rows.set_counters(state.counters());
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ObjectPrecondition, StoreOperation, StoreTransaction};

    fn state() -> MetadataState {
        let mut state = MetadataState::new();
        let entry = AuditEntryDraft {
            user: "ann".into(),
            action: "workflow.save".into(),
            entity_kind: "workflow".into(),
            entity_id: "a\"\n".into(),
            document: Bytes::from_static(&[0xff, 0]),
        };
        let transaction = StoreTransaction::new()
            .put(
                ObjectKey::new(ObjectKind::Workflow, "a\"\n"),
                ObjectPrecondition::Any,
                "{\"é\": 1}",
            )
            .put(
                ObjectKey::new(ObjectKind::Setting, "b"),
                ObjectPrecondition::Any,
                vec![0xff],
            )
            .record(entry);
        let owner = LeaseOwner {
            node: u64::MAX,
            start: 7,
        };
        let lease = ByteString::from("workflow/a");
        for operation in [
            StoreOperation::Commit(transaction),
            StoreOperation::Acquire {
                lease,
                owner,
                ttl_ms: 10_000,
            },
        ] {
            state.apply(1_700_000_000_000, &operation);
        }
        state
    }

    #[test]
    fn rekey_reencrypts_deeply_nested_secrets() {
        let (old, new) = (StoreKey::generate().unwrap(), StoreKey::generate().unwrap());
        let key = ObjectKey::new(ObjectKind::Sink, "a");
        let encrypted = old.encrypt(&key.to_string(), b"open sesame").unwrap();
        let (open, close) = ("[".repeat(300), "]".repeat(300));
        let document = format!("{open}{{\"$sealed\":\"{encrypted}\"}}{close}");
        let mut state = MetadataState::new();
        let transaction =
            StoreTransaction::new().put(key.clone(), ObjectPrecondition::Any, document);
        state.apply(1, &StoreOperation::Commit(transaction));
        let mut archive = StoreArchive::new("raft 01", state);
        assert_eq!(archive.rekey(&old, &new).unwrap(), (1, 0));
        let document = &archive.state.get(&key).unwrap().document;
        let encrypted = document.split(|byte| *byte == b'"').nth(3).unwrap();
        let encrypted = std::str::from_utf8(encrypted).unwrap();
        let plaintext = new.open(&key.to_string(), encrypted).unwrap();
        assert_eq!(&**plaintext, b"open sesame");
    }

    #[test]
    fn archive_round_trips() {
        let archive = StoreArchive::new("raft 01", state());
        let mut file = Vec::new();
        archive.write(&mut file).unwrap();
        assert_eq!(StoreArchive::read(&*file).unwrap(), archive);
        // A truncated archive is rejected.
        for (offset, byte) in file.iter().enumerate() {
            if *byte == b'\n' && offset + 1 < file.len() {
                let error = StoreArchive::read(&file[..=offset])
                    .unwrap_err()
                    .to_string();
                assert!(error.contains("truncated"), "{error}");
            }
        }
        let error = StoreArchive::read(&b"id,name\n1,a\n"[..])
            .unwrap_err()
            .to_string();
        assert!(error.contains("not a store archive"), "{error}");
        let newer = String::from_utf8(file).unwrap().replacen(
            "\"hermod_store\":1",
            "\"hermod_store\":2",
            1,
        );
        assert!(matches!(
            StoreArchive::read(newer.as_bytes()),
            Err(ArchiveError::Newer { found: 2 })
        ));
    }
}
