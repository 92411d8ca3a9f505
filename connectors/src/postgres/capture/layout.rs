//! Finds DDL that changes the rows of a captured table without a word in the stream: a table that takes another's name, a
//! partition that is attached, detached or truncated, or columns and keys that are altered.

use std::collections::{BTreeMap, HashSet};

use hermod_sdk::{ConnectorError, ErrorKind};
use serde::Deserialize;

use super::{catalog::Catalog, identity, quote::literal};

/// A published table, or one of its partitions or inheritance children.
#[derive(Debug, Deserialize)]
struct Relation {
    id: u32,
    /// The topmost published table above it, or itself.
    root: u32,
    /// Qualified and quoted.
    name: String,
    /// `None` for a partitioned table, which has no rows of its own.
    file: Option<u32>,
    role: Role,
    is_unlogged: bool,
    /// The transaction that made it a partition or child.
    linked_by: Option<String>,
    /// The numbers of the primary key's columns.
    key: Option<String>,
    /// Of a published table: each column's number, name and type, and whether it has a default.
    columns: Vec<(String, bool)>,
}

impl Relation {
    /// Whether rows that were copied under an earlier definition may differ from the source's. A new column that is NULL
    /// everywhere is no reason.
    fn is_altered_since(&self, was: &Self) -> bool {
        let Some((kept, added)) = self.columns.split_at_checked(was.columns.len()) else {
            return true;
        };
        let mut pairs = kept.iter().zip(&was.columns);
        pairs.any(|(now, was)| now.0 != was.0)
            || added.iter().any(|(_, has_default)| *has_default)
            || self.key != was.key
    }
}

#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "snake_case")]
enum Role {
    Published,
    /// An inheritance child that the publication lacks.
    Child,
    /// A partition since the transaction that created it.
    Partition,
    /// A partition that was a table of its own before.
    Attached,
}

/// The tables of a publication at one moment.
#[derive(Debug, Default)]
pub(super) struct Layout(BTreeMap<u32, Relation>);

/// What has happened to a published table between two layouts.
#[derive(Debug)]
pub(super) struct Change {
    pub(super) table: u32,
    /// Whether updating the publication repairs it.
    pub(super) needs_publishing: bool,
    pub(super) text: String,
}

impl Layout {
    /// I11: reads the catalogs only, and locks no table.
    pub(super) async fn read(
        catalog: &mut Catalog,
        publication: &str,
    ) -> Result<Self, ConnectorError> {
        let members = identity::members_query(catalog).await?;
        // A table's row type is written when the table is created, its row of `pg_inherits` when it becomes a partition.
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
        let parse = |text: String| match serde_json::from_str::<Relation>(&text) {
            Ok(relation) => Ok((relation.id, relation)),
            Err(error) => {
                let message = "cannot read the published tables from PostgreSQL's catalog";
                Err(ConnectorError::new(ErrorKind::Internal, message).with_source(error))
            }
        };
        let rows = catalog.query(&sql).await?.into_iter().flatten().flatten();
        rows.map(parse).collect::<Result<_, _>>().map(Self)
    }

    /// Returns the published tables by their names.
    pub(super) fn published(&self) -> impl Iterator<Item = (String, u32)> {
        let published = self.0.values().filter(|it| it.role == Role::Published);
        published.map(|it| (it.name.clone(), it.id))
    }

    /// Describes the partitions whose changes the server does not log.
    pub(super) fn unlogged(&self) -> impl Iterator<Item = String> {
        self.0.values().filter(|it| it.is_unlogged).map(|it| {
            let name = &it.name;
            format!("changes of the UNLOGGED partition {name} are not captured; run `ALTER TABLE {name} SET LOGGED` and request a snapshot")
        })
    }

    /// Returns what has happened to the tables since an earlier layout.
    pub(super) fn changes_since(&self, earlier: &Self) -> Vec<Change> {
        // A TRUNCATE of the whole table is in the stream, and leaves no partition its file.
        let is_same = |it: &&Relation| earlier.0.get(&it.id).is_some_and(|was| was.file == it.file);
        let with_rows = self.0.values().filter(|it| it.file.is_some());
        let partly_same: HashSet<u32> = with_rows.filter(is_same).map(|it| it.root).collect();
        let mut changes = Vec::new();
        let mut add = |relation: &Relation, what: &str| {
            let (Some(root), Some(_)) = (self.0.get(&relation.root), earlier.0.get(&relation.root))
            else {
                return;
            };
            let text = if relation.id == root.id {
                format!("{} {what}", root.name)
            } else {
                format!("{} of {} {what}", relation.name, root.name)
            };
            changes.push(Change {
                table: root.id,
                needs_publishing: relation.role == Role::Child,
                text,
            });
        };
        for now in self.0.values() {
            match (earlier.0.get(&now.id), now.role) {
                (None, Role::Child) => add(now, "is a new inheritance child"),
                (None, Role::Attached) => add(now, "was attached as a partition"),
                (Some(was), Role::Attached) if was.linked_by != now.linked_by => {
                    add(now, "was attached as a partition");
                }
                (Some(was), Role::Published) if now.is_altered_since(was) => {
                    add(now, "has other columns or another key than before");
                }
                (Some(was), Role::Partition | Role::Attached)
                    if was.file != now.file && partly_same.contains(&now.root) =>
                {
                    add(now, "was truncated or rewritten");
                }
                _ => {}
            }
        }
        for was in earlier.0.values().filter(|it| !self.0.contains_key(&it.id)) {
            if matches!(was.role, Role::Partition | Role::Attached) {
                add(was, "was detached or dropped");
            }
        }
        changes
    }
}

/// Returns the names that belong to other tables than those given, each with the table that has it now, if any.
pub(super) async fn reassigned(
    catalog: &mut Catalog,
    tables: &BTreeMap<String, u32>,
) -> Result<Vec<(String, Option<u32>)>, ConnectorError> {
    let known = literal(&serde_json::json!(tables).to_string());
    let rows = catalog
        .query(&format!(
            "SELECT k.key, c.oid FROM json_each_text({known}) k, parse_ident(k.key) AS i (parts) LEFT JOIN pg_class c \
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
