//! Records which workflow's file defines a source or sink, so that no other redefines it (I16).

use serde::{Deserialize, Serialize};

use super::{MetadataRegistry, RegistryError, encode};
use crate::{
    ObjectChange, ObjectKey, ObjectKind, ObjectPrecondition, ReadConsistency, Revision,
    StoreTransaction,
};

/// A source or sink of which a workflow becomes the definer.
#[derive(Clone, Debug)]
pub struct PartAdoption {
    /// Its key.
    pub part: ObjectKey,
    /// The revision that the workflow's author has saved or seen, unless it is saved with the workflow.
    pub revision: Option<Revision>,
}

#[derive(Serialize, Deserialize)]
struct DefinerRecord {
    workflow: String,
}

/// Returns the workflow that last adopted a source or sink. It may no longer use it.
pub async fn definer_of(
    registry: &MetadataRegistry,
    part: &ObjectKey,
) -> Result<Option<String>, RegistryError> {
    let record: Option<DefinerRecord> = registry.latest_document(&key(part)).await?;
    Ok(record.map(|record| record.workflow))
}

/// Adds adoptions to the save of a workflow.
///
/// A part that was saved separately is written again as it is. Of two authors who both found it unused, one
/// therefore meets a conflict, whether in saving the part or the workflow.
pub(super) async fn with_adoptions(
    registry: &MetadataRegistry,
    mut transaction: StoreTransaction,
    workflow: &str,
    adoptions: Vec<PartAdoption>,
) -> Result<StoreTransaction, RegistryError> {
    let record = DefinerRecord {
        workflow: workflow.to_owned(),
    };
    for PartAdoption { part, revision } in adoptions {
        transaction = transaction.put(key(&part), ObjectPrecondition::Any, encode(&record));
        let Some(revision) = revision else { continue };

        let stored = registry.store.get(&part, ReadConsistency::Latest).await?;
        let found = stored.as_ref().map(|stored| stored.version);
        let Some(stored) = stored.filter(|stored| stored.version == revision) else {
            return Err(RegistryError::Conflict { key: part, found });
        };
        transaction
            .changes
            .retain(|change| !matches!(change, ObjectChange::Check { key, .. } if *key == part));
        transaction = transaction.put(part, ObjectPrecondition::Version(revision), stored.document);
    }
    Ok(transaction)
}

pub(super) fn key(part: &ObjectKey) -> ObjectKey {
    ObjectKey::new(
        ObjectKind::Setting,
        format!(".definer/{}/{}", part.kind, part.id),
    )
}
