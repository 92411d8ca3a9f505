//! The provisioning record of a workflow: which file contents were seen, and what was stored for
//! them.

use std::collections::BTreeMap;

use hermod_storage::{
    ObjectKey, ObjectKind, ObjectPrecondition, ReadConsistency, Revision, StoreKey,
    StoreTransaction,
    registry::{MetadataRegistry, RegistryEntity, RegistryError},
};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

/// Key prefix of the records; the workflow ID follows.
const PREFIX: &str = ".declared/";

/// Maximum number of file versions remembered (I9).
const FILE_VERSIONS_MAX: usize = 32;

/// Maximum number of workers whose file is remembered (I9).
const WORKERS_MAX: usize = 64;

/// The provisioning record of a workflow. It holds fingerprints rather than contents, so that no
/// secret from a file is stored in plaintext (I10).
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct ProvisionRecord {
    /// The file that was provisioned last.
    pub(super) file: String,
    /// Fingerprints of the provisioned file versions, oldest first.
    #[serde(rename = "forms")]
    file_versions: Vec<String>,
    /// Fingerprint of the file last seen in each worker's directory.
    seen: BTreeMap<String, String>,
    /// Fingerprints by document part: `workflow`, `sources/ID` or `sinks/ID`.
    parts: BTreeMap<String, PartFingerprints>,
    /// Fields added by newer versions.
    #[serde(flatten)]
    extra: Map<String, Value>,
}

/// The fingerprints of one part of a document.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct PartFingerprints {
    /// Fingerprint of the part in the file.
    pub(super) declared: String,
    /// Fingerprint of the part in the store at that time.
    pub(super) stored: String,
}

/// How a worker's file compares with the recorded versions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FileChange {
    /// Unchanged since the last start.
    Unchanged,
    /// Already provisioned from another worker's file, as the latest or an outdated version.
    SeenElsewhere { outdated: bool },
    /// A new version, or a deliberate rollback to an old one.
    Changed,
    /// Nothing is recorded.
    Unknown,
}

impl ProvisionRecord {
    /// Reads a workflow's record, and the precondition for writing it back.
    pub(super) async fn read(
        registry: &MetadataRegistry,
        workflow: &str,
    ) -> Result<(Self, ObjectPrecondition), RegistryError> {
        let object = registry
            .store()
            .get(&key(workflow), ReadConsistency::Latest)
            .await?;
        let Some(object) = object else {
            return Ok((Self::default(), ObjectPrecondition::Absent));
        };
        let entity = RegistryEntity::read(&object)?;
        // Treat a corrupt record as missing; the version history still shows who wrote what.
        let record = serde_json::from_value(Value::Object(entity.document)).unwrap_or_default();
        Ok((record, ObjectPrecondition::Version(object.version)))
    }

    /// Returns all records, by workflow.
    pub(super) async fn all(
        registry: &MetadataRegistry,
    ) -> Result<BTreeMap<String, (Self, Revision)>, RegistryError> {
        let objects = registry
            .list_by_prefix(ObjectKind::Setting, PREFIX, ReadConsistency::Latest)
            .await?;
        let records = objects.into_iter().filter_map(|object| {
            let workflow = object.key.id.strip_prefix(PREFIX)?.to_owned();
            let record = serde_json::from_slice(&object.document).unwrap_or_default();
            Some((workflow, (record, object.version)))
        });
        Ok(records.collect())
    }

    /// Returns a transaction that saves the record.
    pub(super) fn save_transaction(
        &self,
        workflow: &str,
        precondition: ObjectPrecondition,
    ) -> StoreTransaction {
        StoreTransaction::new().put(key(workflow), precondition, json!(self).to_string())
    }

    /// Classifies a worker's file.
    ///
    /// During a rolling update, later machines see a version that the first has already
    /// provisioned. That is not a change, so edits made meanwhile are kept. A worker that goes back
    /// to an older version is treated as a deliberate rollback.
    pub(super) fn classify(&self, worker: &str, fingerprint: &str) -> FileChange {
        let position = |fingerprint: &str| {
            self.file_versions
                .iter()
                .rposition(|recorded| recorded == fingerprint)
        };
        let previous = self.seen.get(worker);
        if self.file_versions.is_empty() {
            return FileChange::Unknown;
        }
        if previous.is_some_and(|previous| previous == fingerprint) {
            return FileChange::Unchanged;
        }
        let Some(index) = position(fingerprint) else {
            return FileChange::Changed;
        };
        let outdated = index + 1 < self.file_versions.len();
        let is_rollback = previous
            .and_then(|previous| position(previous))
            .is_some_and(|previous| index < previous);
        if outdated && is_rollback {
            return FileChange::Changed;
        }
        FileChange::SeenElsewhere { outdated }
    }

    /// Records the version of a worker's file.
    pub(super) fn record_seen(&mut self, worker: &str, fingerprint: &str) {
        self.seen.insert(worker.to_owned(), fingerprint.to_owned());
        while self.seen.len() > WORKERS_MAX {
            // An evicted worker simply follows the others.
            let other = self
                .seen
                .keys()
                .find(|recorded| *recorded != worker)
                .cloned();
            other.and_then(|other| self.seen.remove(&other));
        }
    }

    /// Forgets a worker's file, and returns whether it had one.
    pub(super) fn forget_worker(&mut self, worker: &str) -> bool {
        self.seen.remove(worker).is_some()
    }

    /// Records a provisioned version.
    pub(super) fn record_provisioned(
        &mut self,
        file: &str,
        fingerprint: &str,
        parts: BTreeMap<String, PartFingerprints>,
    ) {
        file.clone_into(&mut self.file);
        self.file_versions.push(fingerprint.to_owned());
        let excess = self.file_versions.len().saturating_sub(FILE_VERSIONS_MAX);
        self.file_versions.drain(..excess);
        self.parts = parts;
    }

    /// Returns the recorded fingerprints of a part.
    pub(super) fn part(&self, name: &str) -> Option<&PartFingerprints> {
        self.parts.get(name)
    }
}

impl PartFingerprints {
    /// Returns whether the file has changed since it was last provisioned.
    pub(super) fn is_changed(&self, recorded: Option<&Self>) -> bool {
        recorded.is_none_or(|recorded| recorded.declared != self.declared)
    }

    /// Returns whether the stored part differs from both the last provisioned version and the file.
    pub(super) fn is_edited(&self, recorded: Option<&Self>, current: Option<&String>) -> bool {
        let is_ours = |current: &String| {
            *current == self.stored || recorded.is_some_and(|recorded| recorded.stored == *current)
        };
        current.is_some_and(|current| !is_ours(current))
    }

    /// Returns the fingerprints to record. A manual edit that is left in place remains detectable
    /// as one.
    pub(super) fn updated(
        self,
        recorded: Option<&Self>,
        current: Option<&String>,
        is_changed: bool,
    ) -> Self {
        match recorded {
            Some(recorded) if !is_changed && current != Some(&self.stored) => Self {
                stored: recorded.stored.clone(),
                ..self
            },
            _ => self,
        }
    }
}

fn key(workflow: &str) -> ObjectKey {
    ObjectKey::new(ObjectKind::Setting, format!("{PREFIX}{workflow}"))
}

/// Returns a keyed fingerprint of a document that is independent of key order.
pub(super) fn fingerprint_document(key: &StoreKey, document: &Value) -> String {
    let mut document = document.clone();
    document.sort_all_objects();
    key.mark(document.to_string().as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Provisions the given file versions in order, as seen by one worker.
    fn provisioned(file_versions: &[&str]) -> ProvisionRecord {
        let mut record = ProvisionRecord::default();
        for fingerprint in file_versions {
            record.record_provisioned("w.yaml", fingerprint, BTreeMap::new());
            record.record_seen("first", fingerprint);
        }
        record
    }

    #[test]
    fn file_counts_as_changed_once_and_again_on_rollback() {
        assert_eq!(
            ProvisionRecord::default().classify("first", "a"),
            FileChange::Unknown
        );
        let record = provisioned(&["a", "b"]);
        assert_eq!(record.classify("first", "b"), FileChange::Unchanged);
        assert_eq!(
            record.classify("first", "a"),
            FileChange::Changed,
            "the file was reverted"
        );
        assert_eq!(record.classify("first", "c"), FileChange::Changed);
    }

    #[test]
    fn rolling_update_provisions_each_version_once() {
        let mut record = provisioned(&["a"]);
        assert_eq!(
            record.classify("second", "a"),
            FileChange::SeenElsewhere { outdated: false }
        );
        record.record_seen("second", "a");
        record.record_provisioned("w.yaml", "b", BTreeMap::new());
        record.record_seen("first", "b");
        assert_eq!(
            record.classify("second", "a"),
            FileChange::Unchanged,
            "its file is unchanged"
        );
        assert_eq!(
            record.classify("second", "b"),
            FileChange::SeenElsewhere { outdated: false }
        );
        record.record_provisioned("w.yaml", "c", BTreeMap::new());
        assert_eq!(
            record.classify("second", "b"),
            FileChange::SeenElsewhere { outdated: true }
        );
        assert_eq!(
            record.classify("third", "a"),
            FileChange::SeenElsewhere { outdated: true }
        );
        // Both roll back, the second after the first.
        record.record_seen("second", "c");
        record.record_provisioned("w.yaml", "a", BTreeMap::new());
        assert_eq!(
            record.classify("second", "a"),
            FileChange::SeenElsewhere { outdated: false }
        );
    }

    #[test]
    fn i9_record_size_is_bounded() {
        let mut record = ProvisionRecord::default();
        for number in 0..200 {
            record.record_provisioned("w.yaml", &number.to_string(), BTreeMap::new());
            record.record_seen(&number.to_string(), "x");
        }
        assert_eq!(
            (record.file_versions.len(), record.seen.len()),
            (FILE_VERSIONS_MAX, WORKERS_MAX)
        );
        assert_eq!(
            record.classify("199", "199"),
            FileChange::SeenElsewhere { outdated: false }
        );
    }

    #[test]
    fn i10_fingerprint_is_keyed_and_ignores_key_order() {
        let key = StoreKey::from_bytes(&[7; 32]).unwrap();
        let other_key = StoreKey::from_bytes(&[8; 32]).unwrap();
        let (document, reordered) = (
            json!({"a": 1, "b": {"c": 2, "d": 3}}),
            json!({"b": {"d": 3, "c": 2}, "a": 1}),
        );
        assert_eq!(
            fingerprint_document(&key, &document),
            fingerprint_document(&key, &reordered)
        );
        assert_ne!(
            fingerprint_document(&key, &document),
            fingerprint_document(&key, &json!({"a": 1}))
        );
        assert_ne!(
            fingerprint_document(&key, &document),
            fingerprint_document(&other_key, &document)
        );
    }
}
