//! Detects DDL that changes the rows of a captured table without emitting change events: a table
//! that takes another's name, a partition that is attached, detached or truncated, or altered
//! columns and keys.

use std::collections::{BTreeMap, HashSet};

use hermod_sdk::{ConnectorError, ErrorKind};
use serde::Deserialize;

use super::{PgCatalog, identity};
use crate::quote::literal;

/// A published table, or one of its partitions or inheritance children.
#[derive(Debug, Deserialize)]
struct LayoutRelation {
    id: u32,
    /// The topmost published ancestor, or the table itself.
    root: u32,
    /// Qualified and quoted.
    name: String,
    /// The filenode; `None` for a partitioned table, which has no rows of its own.
    file: Option<u32>,
    role: RelationRole,
    is_unlogged: bool,
    /// The transaction that made it a partition or child.
    linked_by: Option<String>,
    /// The attribute numbers of the primary key columns.
    key: Option<String>,
    /// For a published table: each column's number, name and type, and whether it has a default.
    columns: Vec<(String, bool)>,
}

impl LayoutRelation {
    /// Returns whether rows copied under the earlier definition may differ from the source. A new
    /// column that is NULL in every row does not count.
    fn is_altered_since(&self, old: &Self) -> bool {
        let Some((existing, added)) = self.columns.split_at_checked(old.columns.len()) else {
            return true;
        };
        let mut pairs = existing.iter().zip(&old.columns);
        pairs.any(|(new, old)| new.0 != old.0)
            || added.iter().any(|(_, has_default)| *has_default)
            || self.key != old.key
    }
}

#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "snake_case")]
enum RelationRole {
    Published,
    /// An inheritance child that is not in the publication.
    Child,
    /// A table that was created as a partition.
    Partition,
    /// A standalone table that was later attached as a partition.
    Attached,
}

/// The tables of a publication at one point in time.
#[derive(Debug, Default)]
pub(crate) struct PublicationLayout(BTreeMap<u32, LayoutRelation>);

/// A change to a published table between two layouts.
#[derive(Debug)]
pub(crate) struct LayoutChange {
    pub(crate) table: u32,
    /// Whether updating the publication repairs it.
    pub(crate) needs_publishing: bool,
    pub(crate) text: String,
}

impl PublicationLayout {
    /// I11: reads the catalogs only, and locks no table.
    pub(crate) async fn read(
        catalog: &mut PgCatalog,
        publication: &str,
    ) -> Result<Self, ConnectorError> {
        let members = identity::members_query(catalog).await?;
        // A table's row type is written when the table is created, and its `pg_inherits` row when
        // it becomes a partition.
        let sql = format!(
            "WITH RECURSIVE p AS (SELECT * FROM pg_publication WHERE pubname = {}), members (id) AS ({members}), \
             tree (root, id, depth, linked) AS (SELECT id, id, 0, NULL::text FROM members UNION ALL \
             SELECT t.root, h.inhrelid, t.depth + 1, h.xmin::text FROM tree t JOIN pg_inherits h ON h.inhparent = t.id) \
             SELECT DISTINCT ON (c.oid) json_build_object('id', c.oid::bigint, 'root', t.root::bigint, \
             'name', format('%I.%I', n.nspname, c.relname), 'file', nullif(c.relfilenode::bigint, 0), \
             'linked_by', t.linked, 'key', (SELECT indkey::text FROM pg_index WHERE indrelid = c.oid AND indisprimary), \
             'columns', ARRAY(SELECT json_build_array(concat_ws(' ', attnum, attname, atttypid, atttypmod), atthasdef OR atthasmissing) \
             FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped AND NOT (c.relispartition AND t.depth > 0) \
             ORDER BY attnum), \
             'is_unlogged', c.relpersistence = 'u', 'role', CASE WHEN c.relispartition AND t.depth > 0 THEN \
             CASE WHEN y.xmin::text = t.linked THEN 'partition' ELSE 'attached' END \
             WHEN c.oid IN (SELECT id FROM members) THEN 'published' ELSE 'child' END) \
             FROM tree t JOIN pg_class c ON c.oid = t.id JOIN pg_namespace n ON n.oid = c.relnamespace \
             JOIN pg_type y ON y.oid = c.reltype \
             WHERE c.relkind IN ('r', 'p') AND (c.relpersistence = 'p' OR c.relispartition AND t.depth > 0) \
             ORDER BY c.oid, t.depth DESC",
            literal(publication)
        );
        let parse = |text: String| match serde_json::from_str::<LayoutRelation>(&text) {
            Ok(relation) => Ok((relation.id, relation)),
            Err(error) => {
                let message = "cannot read the published tables from PostgreSQL's catalog";
                Err(ConnectorError::new(ErrorKind::Internal, message).with_source(error))
            }
        };
        let rows = catalog.query(&sql).await?.into_iter().flatten().flatten();
        rows.map(parse).collect::<Result<_, _>>().map(Self)
    }

    /// Returns the names and OIDs of the published tables.
    pub(crate) fn published(&self) -> impl Iterator<Item = (String, u32)> {
        let published = self
            .0
            .values()
            .filter(|relation| relation.role == RelationRole::Published);
        published.map(|relation| (relation.name.clone(), relation.id))
    }

    /// Returns a warning for each unlogged partition.
    pub(crate) fn unlogged(&self) -> impl Iterator<Item = String> {
        self.0.values().filter(|relation| relation.is_unlogged).map(|relation| {
            let name = &relation.name;
            format!("changes of the UNLOGGED partition {name} are not captured; run `ALTER TABLE {name} SET LOGGED` and request a snapshot")
        })
    }

    /// Returns the changes since an earlier layout.
    pub(crate) fn changes_since(&self, previous: &Self) -> Vec<LayoutChange> {
        // A TRUNCATE of the whole table appears in the stream, and gives every partition a new
        // filenode.
        let is_unchanged = |entry: &&LayoutRelation| {
            previous
                .0
                .get(&entry.id)
                .is_some_and(|old| old.file == entry.file)
        };
        let with_rows = self.0.values().filter(|entry| entry.file.is_some());
        let partly_unchanged: HashSet<u32> = with_rows
            .filter(is_unchanged)
            .map(|entry| entry.root)
            .collect();
        let mut changes = Vec::new();
        let mut record_change = |relation: &LayoutRelation, description: &str| {
            let (Some(root), Some(_)) =
                (self.0.get(&relation.root), previous.0.get(&relation.root))
            else {
                return;
            };
            let text = if relation.id == root.id {
                format!("{} {description}", root.name)
            } else {
                format!("{} of {} {description}", relation.name, root.name)
            };
            changes.push(LayoutChange {
                table: root.id,
                needs_publishing: relation.role == RelationRole::Child,
                text,
            });
        };
        for new in self.0.values() {
            match (previous.0.get(&new.id), new.role) {
                (None, RelationRole::Child) => record_change(new, "is a new inheritance child"),
                (None, RelationRole::Attached) => record_change(new, "was attached as a partition"),
                (Some(old), RelationRole::Attached) if old.linked_by != new.linked_by => {
                    record_change(new, "was attached as a partition");
                }
                (Some(old), RelationRole::Published) if new.is_altered_since(old) => {
                    record_change(new, "has had its columns or key altered");
                }
                (Some(old), RelationRole::Partition | RelationRole::Attached)
                    if old.file != new.file && partly_unchanged.contains(&new.root) =>
                {
                    record_change(new, "was truncated or rewritten");
                }
                _ => {}
            }
        }
        for old in previous
            .0
            .values()
            .filter(|entry| !self.0.contains_key(&entry.id))
        {
            if matches!(old.role, RelationRole::Partition | RelationRole::Attached) {
                record_change(old, "was detached or dropped");
            }
        }
        changes
    }
}

/// Returns the names that no longer refer to the given tables, each with the OID it now refers to,
/// if any.
pub(crate) async fn reassigned(
    catalog: &mut PgCatalog,
    tables: &BTreeMap<String, u32>,
) -> Result<Vec<(String, Option<u32>)>, ConnectorError> {
    let names_json = literal(&serde_json::json!(tables).to_string());
    let rows = catalog
        .query(&format!(
            "SELECT k.key, c.oid FROM json_each_text({names_json}) k, parse_ident(k.key) AS i (parts) LEFT JOIN pg_class c \
             ON c.relname = i.parts[2]::name AND c.relkind IN ('r', 'p') \
             AND c.relnamespace = (SELECT oid FROM pg_namespace WHERE nspname = i.parts[1]::name) \
             WHERE c.oid IS DISTINCT FROM k.value::oid"
        ))
        .await?;
    let rows = rows.into_iter().filter_map(|row| {
        let [name, id] = row.try_into().ok()?;
        Some((name?, id.and_then(|id| id.parse().ok())))
    });
    Ok(rows.collect())
}
