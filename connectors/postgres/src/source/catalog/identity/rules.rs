//! PostgreSQL's rules for the replica identity of a published table, and the SQL that satisfies them.

use serde::Deserialize;

use super::IdentityProblem;
use crate::quote::{name, table};

/// A table that holds rows, with its publication settings. Column and index names are quoted where
/// needed.
#[derive(Debug, Deserialize)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "each bool is an independent catalog attribute"
)]
pub(crate) struct LeafTable {
    member: u32,
    member_schema: String,
    member_name: String,
    is_named: bool,
    schema: String,
    name: String,
    /// `pg_class.relreplident`.
    identity: char,
    /// Whether the publication has yet to be created, in which case it gets the options that the
    /// table needs.
    is_planned: bool,
    publishes_generated: bool,
    /// Empty if all columns are published.
    column_list: Vec<String>,
    filter_columns: Vec<String>,
    /// Whether the server can publish generated columns, and requires that for those in a replica
    /// identity.
    checks_generated: bool,
    stored_columns: Vec<String>,
    virtual_columns: Vec<String>,
    indexes: Vec<UniqueIndex>,
}

#[derive(Debug, Deserialize)]
struct UniqueIndex {
    name: String,
    is_primary: bool,
    is_identity: bool,
    /// Whether it can be a replica identity: valid, not deferrable, not partial, on plain NOT NULL columns.
    is_usable: bool,
    columns: Vec<String>,
}

/// The columns by which the server identifies a changed row.
#[derive(Clone, Copy)]
enum ReplicaIdentity<'a> {
    Missing,
    Full,
    Index(&'a UniqueIndex),
}

/// Why the server rejects UPDATE and DELETE.
#[derive(Clone, Copy, PartialEq, Eq)]
enum IdentityViolation {
    NoIdentity,
    RowFilter,
    ColumnList,
    VirtualColumn,
    StoredColumn,
}

impl LeafTable {
    fn identity(&self) -> ReplicaIdentity<'_> {
        let mut usable = self.indexes.iter().filter(|index| index.is_usable);
        let index = match self.identity {
            'f' => return ReplicaIdentity::Full,
            'd' => usable.find(|index| index.is_primary),
            'i' => usable.find(|index| index.is_identity),
            _ => None,
        };
        index.map_or(ReplicaIdentity::Missing, ReplicaIdentity::Index)
    }

    fn violation(
        &self,
        identity: ReplicaIdentity<'_>,
        publishes_generated: bool,
    ) -> Option<IdentityViolation> {
        // `None` means all columns.
        let key = match identity {
            ReplicaIdentity::Missing => return Some(IdentityViolation::NoIdentity),
            ReplicaIdentity::Full => None,
            ReplicaIdentity::Index(index) => Some(&index.columns),
        };
        let identifies = |column: &String| key.is_none_or(|key| key.contains(column));
        if !self.filter_columns.iter().all(identifies) {
            return Some(IdentityViolation::RowFilter);
        }
        if !self.column_list.is_empty() {
            let is_listed = |column| self.column_list.contains(column);
            let is_covered = key.is_some_and(|key| key.iter().all(is_listed));
            return (!is_covered).then_some(IdentityViolation::ColumnList);
        }
        if !self.checks_generated {
            return None;
        }
        if self.virtual_columns.iter().any(identifies) {
            return Some(IdentityViolation::VirtualColumn);
        }
        let lacks_stored = !publishes_generated && self.stored_columns.iter().any(identifies);
        lacks_stored.then_some(IdentityViolation::StoredColumn)
    }

    /// Returns the table's problem, worded for a table that is published or is about to be.
    pub(crate) fn problem(&self, publication: &str, is_published: bool) -> Option<IdentityProblem> {
        let publishes_generated = self.is_planned || self.publishes_generated;
        let violation = self.violation(self.identity(), publishes_generated)?;
        let (table_name, reason) = (table(&self.schema, &self.name), self.reason(violation));
        let consequence = if is_published {
            "PostgreSQL rejects UPDATE and DELETE on it while it is published"
        } else {
            "publishing it would make PostgreSQL reject UPDATE and DELETE on it"
        };
        Some(IdentityProblem {
            member: self.member,
            member_name: table(&self.member_schema, &self.member_name),
            is_named: self.is_named,
            text: format!("{table_name} {reason}, so {consequence}"),
            table_name,
            fix: self.fix(publication, publishes_generated),
        })
    }

    fn reason(&self, violation: IdentityViolation) -> &'static str {
        let has_primary_key = self.indexes.iter().any(|index| index.is_primary);
        match violation {
            IdentityViolation::NoIdentity => match self.identity {
                'n' => "has REPLICA IDENTITY NOTHING",
                'i' => "has a replica identity index that was dropped or is invalid",
                _ if has_primary_key => {
                    "has a deferrable or invalid primary key, which cannot be its replica identity"
                }
                _ => "has neither a primary key nor another replica identity",
            },
            IdentityViolation::RowFilter => {
                "has a row filter on columns outside its replica identity"
            }
            IdentityViolation::ColumnList => {
                "has a column list that does not cover its replica identity"
            }
            IdentityViolation::VirtualColumn => {
                "has a virtual generated column in its replica identity"
            }
            IdentityViolation::StoredColumn => {
                "has a generated column in its replica identity that is not published"
            }
        }
    }

    /// Returns the least invasive SQL that resolves all violations.
    fn fix(&self, publication: &str, publishes_generated: bool) -> String {
        let alter_table = format!("ALTER TABLE {}", table(&self.schema, &self.name));
        let alter_publication = format!("ALTER PUBLICATION {}", name(publication));
        let generated = format!("{alter_publication} SET (publish_generated_columns = stored)");
        let mut usable: Vec<_> = self.indexes.iter().filter(|i| i.is_usable).collect();
        usable.sort_by_key(|index| !index.is_primary);
        let indexes = usable.into_iter().map(|index| {
            let clause = if index.is_primary {
                "DEFAULT".to_owned()
            } else {
                format!("USING INDEX {}", index.name)
            };
            (ReplicaIdentity::Index(index), clause)
        });
        let mut candidates: Vec<_> = indexes.collect();
        candidates.push((ReplicaIdentity::Full, "FULL".to_owned()));
        let find_fix = |generated| {
            let mut candidates = candidates.iter();
            let candidate_fix =
                candidates.find(|(candidate, _)| self.violation(*candidate, generated).is_none());
            candidate_fix.map(|(_, clause)| format!("{alter_table} REPLICA IDENTITY {clause}"))
        };
        if self.violation(self.identity(), true).is_none() {
            return generated;
        }
        if let Some(statement) = find_fix(publishes_generated) {
            return statement;
        }
        if let Some(statement) = find_fix(true) {
            return format!("{generated}; {statement}");
        }
        let is_generated = |column| self.stored_columns.contains(column);
        if let ReplicaIdentity::Index(index) = self.identity()
            && self.filter_columns.is_empty()
            && !self.column_list.is_empty()
            && (self.checks_generated || !index.columns.iter().any(is_generated))
        {
            let mut columns = self.column_list.clone();
            let index_columns = index.columns.iter();
            columns.extend(
                index_columns
                    .filter(|c| !self.column_list.contains(c))
                    .cloned(),
            );
            let (member, columns) = (
                table(&self.member_schema, &self.member_name),
                columns.join(", "),
            );
            return format!(
                "{alter_publication} DROP TABLE ONLY {member}; {alter_publication} ADD TABLE ONLY {member} ({columns})"
            );
        }
        self.new_index(&alter_table)
    }

    /// Returns a template for a new identity index. Only the user knows which columns are unique.
    fn new_index(&self, alter_table: &str) -> String {
        let index = name(&format!("{}_identity", self.name));
        let mut columns = self.filter_columns.clone();
        columns.push(if self.column_list.is_empty() {
            "<unique NOT NULL columns>".to_owned()
        } else {
            "<unique NOT NULL columns of the publication's column list>".to_owned()
        });
        format!(
            "CREATE UNIQUE INDEX CONCURRENTLY {index} ON {} ({}); {alter_table} REPLICA IDENTITY USING INDEX {index}",
            table(&self.schema, &self.name),
            columns.join(", ")
        )
    }
}
