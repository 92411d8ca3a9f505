//! The rows that a batch of operations touches. They are prefetched before the operations are
//! applied and written back afterward.
//!
//! The server may be far away, so the number of round trips is per batch, not per operation.

use std::collections::BTreeMap;

use bytestring::ByteString;
use sqlx::{AnyConnection, Connection as _};

use super::{
    SqlStoreDialect,
    read::{decode_lease, get_text, get_u64, read_meta, select_leases_by_name},
    statement::{SqlBindValue, SqlStatementBuilder},
};
use crate::{
    AuditEntry, Lease, MetadataState, ObjectKey, Revision, StoreObject, StoreOperation, archive,
    database::{DatabaseHead, DatabaseWorkingSet, touched_rows},
    limits::FEED_EVENTS,
    state::rows::{StoreCounters, StoredObjectMetadata, object_size},
};

/// Maximum number of rows per statement.
pub(super) const ROWS_MAX: usize = 500;

/// Payload size after which a new statement is started. A single row may exceed it.
const STATEMENT_BYTES_MAX: usize = 1 << 20;

/// Imports `state` if the store is empty or at revision `replaced`. Returns whether it did.
pub(super) async fn import_state(
    connection: &mut AnyConnection,
    dialect: SqlStoreDialect,
    state: &MetadataState,
    replaced: Option<Revision>,
) -> sqlx::Result<bool> {
    let mut transaction = connection.begin().await?;
    let mut head = read_meta(&mut transaction, dialect, true).await?.head;
    if replaced.is_some_and(|revision| revision == head.counters.revision) {
        for table in ["hermod_objects", "hermod_leases", "hermod_journal"] {
            let delete = SqlStatementBuilder::new(dialect, &format!("DELETE FROM {table}"));
            delete.query().execute(&mut *transaction).await?;
        }
        (head.entries, head.leases) = (0, 0);
    } else if head.counters != StoreCounters::default() {
        return Ok(false);
    }
    let mut rows = SqlWorkingSet::new(dialect, head);
    archive::fill(&mut rows.set, state);
    rows.finish(&mut transaction).await?;
    transaction.commit().await?;
    Ok(true)
}

/// The part of the store that one transaction's operations touch.
#[derive(Debug)]
pub(super) struct SqlWorkingSet {
    dialect: SqlStoreDialect,
    pub(super) set: DatabaseWorkingSet,
}

impl SqlWorkingSet {
    pub(super) fn new(dialect: SqlStoreDialect, head: DatabaseHead) -> Self {
        Self {
            dialect,
            set: DatabaseWorkingSet::new(head),
        }
    }

    /// Prefetches the rows that the operations will read.
    pub(super) async fn fetch<'a>(
        &mut self,
        connection: &mut AnyConnection,
        operations: impl Iterator<Item = &'a StoreOperation>,
    ) -> sqlx::Result<()> {
        const SQL: &str = "SELECT id, version, created_ms, \
                           CAST(octet_length(document) AS {}) AS length \
                           FROM hermod_objects WHERE kind = ";
        let (touched, leases) = touched_rows(operations);
        let leases: Vec<_> = leases.into_iter().collect();
        let mut keys = BTreeMap::<_, Vec<ByteString>>::new();
        for key in touched {
            keys.entry(key.kind).or_default().push(key.id);
        }
        for names in leases.chunks(ROWS_MAX) {
            self.set
                .leases
                .extend(names.iter().map(|name| (name.clone(), None)));
            let select = select_leases_by_name(self.dialect, names).query();
            for row in select.fetch_all(&mut *connection).await? {
                let lease = decode_lease(&row)?;
                self.set.leases.insert(lease.name.clone(), Some(lease));
            }
        }
        for (kind, ids) in keys {
            for ids in ids.chunks(ROWS_MAX) {
                let missing = ids
                    .iter()
                    .map(|id| (ObjectKey::new(kind, id.clone()), None));
                self.set.objects.extend(missing);
                let sql = SQL.replace("{}", self.dialect.integer_type());
                let mut select = SqlStatementBuilder::new(self.dialect, &sql);
                select.bind(kind.as_str()).push(" AND id IN ");
                select.list(ids.iter().map(|id| SqlBindValue::from(&**id)));
                for row in select.query().fetch_all(&mut *connection).await? {
                    let id = get_text(&row, "id")?;
                    let metadata = StoredObjectMetadata {
                        version: Revision(get_u64(&row, "version")?),
                        created_ms: get_u64(&row, "created_ms")?,
                        bytes: object_size(id.len(), get_u64(&row, "length")? as usize),
                    };
                    self.set
                        .objects
                        .insert(ObjectKey::new(kind, id), Some(metadata));
                }
            }
        }
        Ok(())
    }

    /// Measures the audit log entries that a trim will remove.
    pub(super) async fn fetch_trim(
        &mut self,
        connection: &mut AnyConnection,
        first: u64,
    ) -> sqlx::Result<()> {
        // The sum must match `entry_weight`.
        const SQL: &str = "SELECT count(*) AS entries, CAST(coalesce(sum(64 + octet_length(actor) \
                           + octet_length(action) + octet_length(entity_kind) \
                           + octet_length(entity_id) + octet_length(document)), 0) AS {}) AS bytes \
                           FROM hermod_journal WHERE sequence < ";
        let sql = SQL.replace("{}", self.dialect.integer_type());
        let mut select = SqlStatementBuilder::new(self.dialect, &sql);
        select.bind(first.min(self.set.head.counters.next_entry));
        let row = select.query().fetch_one(connection).await?;
        self.set.pending_trim = (get_u64(&row, "entries")?, get_u64(&row, "bytes")?);
        Ok(())
    }

    /// Writes back the pending changes.
    pub(super) async fn flush(&mut self, connection: &mut AnyConnection) -> sqlx::Result<()> {
        const OBJECTS: &str =
            "INSERT INTO hermod_objects (kind, id, version, created_ms, changed_ms, document)";
        const LEASES: &str =
            "INSERT INTO hermod_leases (name, node, start, epoch, until_ms, since)";
        const AUDIT_LOG: &str = "INSERT INTO hermod_journal \
                               (sequence, at_ms, actor, action, entity_kind, entity_id, document)";
        const CHANGES: &str = "INSERT INTO hermod_changes (sequence, revision, kind, name)";
        let mut upserts = Vec::new();
        let mut removed = BTreeMap::<_, Vec<SqlBindValue>>::new();
        for (key, object) in std::mem::take(&mut self.set.dirty_objects) {
            self.set.flushed.push((key.clone(), object.clone()));
            match object {
                Some(object) => upserts.push(object_row(&object)),
                None => removed
                    .entry(key.kind)
                    .or_default()
                    .push(SqlBindValue::from(&*key.id)),
            }
        }
        let columns = ["version", "created_ms", "changed_ms", "document"];
        self.insert(connection, OBJECTS, upserts, Some(("kind, id", &columns)))
            .await?;
        for (kind, ids) in removed {
            for ids in ids.chunks(ROWS_MAX) {
                let mut delete = SqlStatementBuilder::new(
                    self.dialect,
                    "DELETE FROM hermod_objects WHERE kind = ",
                );
                delete.bind(kind.as_str()).push(" AND id IN ");
                delete.list(ids.iter().cloned());
                delete.query().execute(&mut *connection).await?;
            }
        }
        let lease_rows = std::mem::take(&mut self.set.dirty_leases);
        let columns = ["node", "start", "epoch", "until_ms", "since"];
        let lease_rows = lease_rows.values().map(lease_row).collect();
        self.insert(connection, LEASES, lease_rows, Some(("name", &columns)))
            .await?;
        let entries = std::mem::take(&mut self.set.entries);
        let entries = entries.iter().map(entry_row).collect();
        self.insert(connection, AUDIT_LOG, entries, None).await?;
        let changes = std::mem::take(&mut self.set.changes);
        let changes = changes.iter().map(|change| {
            vec![
                change.sequence.into(),
                change.revision.0.into(),
                change
                    .kind
                    .map_or(SqlBindValue::NullBytes, SqlBindValue::from),
                SqlBindValue::from(&*change.name),
            ]
        });
        self.insert(connection, CHANGES, changes.collect(), None)
            .await
    }

    async fn insert(
        &mut self,
        connection: &mut AnyConnection,
        insert_into: &str,
        rows: Vec<Vec<SqlBindValue>>,
        upsert: Option<(&str, &[&str])>,
    ) -> sqlx::Result<()> {
        self.set.changed |= !rows.is_empty();
        let mut rows = rows.into_iter().peekable();
        while rows.peek().is_some() {
            let (mut chunk, mut bytes) = (Vec::new(), 0);
            while chunk.len() < ROWS_MAX
                && bytes < STATEMENT_BYTES_MAX
                && let Some(row) = rows.next()
            {
                bytes += row.iter().map(SqlBindValue::size).sum::<usize>();
                chunk.push(row);
            }
            let mut insert = SqlStatementBuilder::new(self.dialect, insert_into);
            insert.rows(chunk);
            if let Some((keys, columns)) = upsert {
                insert.on_conflict_update(keys, columns);
            }
            insert.query().execute(&mut *connection).await?;
        }
        Ok(())
    }

    /// Deletes old audit log entries. Call [`fetch_trim`](Self::fetch_trim) first.
    pub(super) async fn trim(
        &mut self,
        connection: &mut AnyConnection,
        first: u64,
    ) -> sqlx::Result<()> {
        let mut delete =
            SqlStatementBuilder::new(self.dialect, "DELETE FROM hermod_journal WHERE sequence < ");
        delete.bind(first.min(self.set.head.counters.next_entry));
        delete.query().execute(connection).await.map(drop)
    }

    /// Flushes, and writes the counters if anything changed. Returns whether it did.
    pub(super) async fn finish(&mut self, connection: &mut AnyConnection) -> sqlx::Result<bool> {
        self.flush(connection).await?;
        if !self.set.changed {
            return Ok(false);
        }
        // I9: the change table is bounded. A node that falls further behind reloads everything.
        let oldest_retained = self.set.head.next_change.saturating_sub(FEED_EVENTS as u64);
        let mut prune =
            SqlStatementBuilder::new(self.dialect, "DELETE FROM hermod_changes WHERE sequence < ");
        prune.bind(oldest_retained);
        prune.query().execute(&mut *connection).await?;
        let mut update = SqlStatementBuilder::new(self.dialect, "UPDATE hermod_meta");
        for (index, (column, value)) in self.set.head.columns().into_iter().enumerate() {
            update.push(if index == 0 { " SET " } else { ", " });
            update.push(&format!("{column} = ")).bind(value);
        }
        update.query().execute(connection).await?;
        Ok(true)
    }
}

fn object_row(object: &StoreObject) -> Vec<SqlBindValue> {
    vec![
        object.key.kind.as_str().into(),
        SqlBindValue::from(&*object.key.id),
        object.version.0.into(),
        object.created_ms.into(),
        object.changed_ms.into(),
        SqlBindValue::Bytes(object.document.to_vec()),
    ]
}

fn lease_row(lease: &Lease) -> Vec<SqlBindValue> {
    let start = lease.owner.as_ref().map(|owner| owner.start);
    vec![
        SqlBindValue::from(&*lease.name),
        lease.node.into(),
        start.map_or(SqlBindValue::NullNumber, SqlBindValue::from),
        lease.epoch.into(),
        lease.until_ms.into(),
        lease.since.into(),
    ]
}

fn entry_row(entry: &AuditEntry) -> Vec<SqlBindValue> {
    vec![
        entry.sequence.into(),
        entry.at_ms.into(),
        SqlBindValue::from(&*entry.draft.user),
        SqlBindValue::from(&*entry.draft.action),
        SqlBindValue::from(&*entry.draft.entity_kind),
        SqlBindValue::from(&*entry.draft.entity_id),
        SqlBindValue::Bytes(entry.draft.document.to_vec()),
    ]
}
