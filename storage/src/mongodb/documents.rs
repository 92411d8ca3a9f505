//! The store's collections and the layout of their documents.

use bson::{Binary, Bson, Document, doc, spec::BinarySubtype};
use bytes::Bytes;

use super::session::MongodbStoreError;
use crate::{
    AuditEntry, AuditEntryDraft, Lease, LeaseOwner, ObjectKey, ObjectKind, Revision, StoreEvent,
    StoreObject,
    database::{DatabaseHead, to_db_integer},
};

pub(super) const META: &str = "hermod_meta";
pub(super) const OBJECTS: &str = "hermod_objects";
pub(super) const LEASES: &str = "hermod_leases";
pub(super) const AUDIT_LOG: &str = "hermod_audit_log";
pub(super) const CHANGES: &str = "hermod_changes";
pub(super) const WRITERS: &str = "hermod_writers";

/// The `_id` of the only document in [`META`].
pub(super) const META_ID: &str = "store";

type Decoded<T> = Result<T, MongodbStoreError>;

/// Reads a number. Restoring a JSON export can turn a small one into a 32-bit integer.
pub(super) fn number(document: &Document, field: &str) -> Decoded<u64> {
    let value = document
        .get_i64(field)
        .or_else(|_| document.get_i32(field).map(i64::from))?;
    Ok(value.cast_unsigned())
}

/// Stores text as a string, which any client can display, and anything else as binary data.
fn encode_bytes(bytes: &[u8]) -> Bson {
    match str::from_utf8(bytes) {
        Ok(text) => text.into(),
        Err(_) => Binary {
            subtype: BinarySubtype::Generic,
            bytes: bytes.to_vec(),
        }
        .into(),
    }
}

fn decode_bytes(document: &Document) -> Decoded<Bytes> {
    Ok(match document.get_str("document") {
        Ok(text) => text.to_owned().into(),
        Err(_) => document.get_binary_generic("document")?.clone().into(),
    })
}

#[derive(Clone, Copy)]
pub(super) struct StoreMeta {
    pub(super) head: DatabaseHead,
    pub(super) clock_ms: u64,
}

pub(super) fn encode_head(head: DatabaseHead) -> Document {
    head.columns()
        .into_iter()
        .map(|(name, value)| (name.to_owned(), to_db_integer(value).into()))
        .collect()
}

pub(super) fn decode_meta(document: Option<&Document>) -> Decoded<StoreMeta> {
    let document = document.ok_or_else(|| {
        MongodbStoreError::Incompatible(
            "the store was deleted from the database after it was opened".to_owned(),
        )
    })?;
    Ok(StoreMeta {
        head: DatabaseHead::decode(|field| number(document, field))?,
        clock_ms: document
            .get_datetime("clock")?
            .timestamp_millis()
            .cast_unsigned(),
    })
}

/// Returns an object's `_id`, which sorts by kind and then by ID.
pub(super) fn object_id(kind: ObjectKind, id: &str) -> String {
    format!("{}:{id}", kind.as_str())
}

pub(super) fn encode_object(object: &StoreObject) -> Document {
    doc! {
        "_id": object_id(object.key.kind, &object.key.id),
        "version": to_db_integer(object.version.0),
        "created_ms": to_db_integer(object.created_ms),
        "changed_ms": to_db_integer(object.changed_ms),
        "document": encode_bytes(&object.document),
    }
}

/// Returns `None` for a kind that only a newer version knows.
pub(super) fn decode_object(document: &Document) -> Decoded<Option<StoreObject>> {
    let (kind, id) = document.get_str("_id")?.split_once(':').unwrap_or_default();
    let Some(kind) = ObjectKind::named(kind) else {
        return Ok(None);
    };
    Ok(Some(StoreObject {
        key: ObjectKey::new(kind, id),
        version: Revision(number(document, "version")?),
        created_ms: number(document, "created_ms")?,
        changed_ms: number(document, "changed_ms")?,
        document: decode_bytes(document)?,
    }))
}

pub(super) fn encode_lease(lease: &Lease) -> Document {
    doc! {
        "_id": &*lease.name,
        "node": to_db_integer(lease.node),
        "start": lease.owner.as_ref().map(|owner| to_db_integer(owner.start)),
        "epoch": to_db_integer(lease.epoch),
        "until_ms": to_db_integer(lease.until_ms),
        "since": to_db_integer(lease.since),
    }
}

pub(super) fn decode_lease(document: &Document) -> Decoded<Lease> {
    let node = number(document, "node")?;
    let is_released = document.get("start") == Some(&Bson::Null);
    Ok(Lease {
        name: document.get_str("_id")?.into(),
        owner: if is_released {
            None
        } else {
            Some(LeaseOwner {
                node,
                start: number(document, "start")?,
            })
        },
        node,
        epoch: number(document, "epoch")?,
        until_ms: number(document, "until_ms")?,
        since: number(document, "since")?,
    })
}

/// Returns the document of an entry, and the size that the entry counts toward the store's limit.
pub(super) fn encode_entry(entry: &AuditEntry) -> (Document, usize) {
    let draft = &entry.draft;
    let size = crate::operation::entry_weight(draft);
    let document = doc! {
        "_id": to_db_integer(entry.sequence),
        "at_ms": to_db_integer(entry.at_ms),
        "user": &*draft.user,
        "action": &*draft.action,
        "entity_kind": &*draft.entity_kind,
        "entity_id": &*draft.entity_id,
        "document": encode_bytes(&draft.document),
        "size": size as i64,
    };
    (document, size)
}

pub(super) fn decode_entry(document: &Document) -> Decoded<AuditEntry> {
    Ok(AuditEntry {
        sequence: number(document, "_id")?,
        at_ms: number(document, "at_ms")?,
        draft: AuditEntryDraft {
            user: document.get_str("user")?.into(),
            action: document.get_str("action")?.into(),
            entity_kind: document.get_str("entity_kind")?.into(),
            entity_id: document.get_str("entity_id")?.into(),
            document: decode_bytes(document)?,
        },
    })
}

pub(super) fn decode_change(document: &Document) -> Decoded<(u64, StoreEvent)> {
    let name = document.get_str("name")?;
    let event = match document.get_str("kind").map(ObjectKind::named) {
        Err(_) => StoreEvent::Lease { name: name.into() },
        Ok(Some(kind)) => StoreEvent::Object {
            revision: Revision(number(document, "revision")?),
            key: ObjectKey::new(kind, name),
        },
        Ok(None) => StoreEvent::Lagged,
    };
    Ok((number(document, "_id")?, event))
}
