//! Detects the schema changes made while the source was stopped.
//!
//! Every position carries a baseline, so it cannot hold the schemas themselves. Its checksums show
//! whether anything has changed, and the catalog rows written since its horizon show where.

use std::collections::BTreeMap;

use hermod_sdk::{Text, fingerprint};
use serde::Serialize;

use super::plan::{SchemaPlan, describe_altered};
use crate::source::catalog::{
    layout::{PublicationLayout, TableLayout},
    visibility::InvisibleXids,
};

/// I9: maximum number of checksums for details. With more tables, neighbors share one.
const DETAILS_MAX: usize = 16;
/// I9: maximum number of tables that are suspected individually.
const SUSPECTS_MAX: usize = 240;

type Tables = BTreeMap<u32, TableLayout>;

/// A summary of the schemas that the targets have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SchemaBaseline {
    /// All DDL of earlier transactions is accounted for.
    horizon: u32,
    /// The highest OID of a partition.
    newest_partition: u32,
    /// A checksum of the names, columns and keys.
    shapes: u64,
    /// A checksum of the filenodes and the memberships in the publication.
    files: u64,
    /// Checksums of partitions, uncaptured columns and keys other than a primary key, whose changes may leave no catalog row
    /// behind. Each is for the tables from one OID to another.
    details: Vec<(u32, u32, u32)>,
}

impl SchemaBaseline {
    pub(crate) fn of(layout: &PublicationLayout) -> Self {
        let tables = &layout.tables;
        let partitions = tables.values().flat_map(|table| &table.partitions);
        let mut baseline = Self {
            horizon: layout.invisible.horizon(),
            newest_partition: partitions.map(|it| it.id).max().unwrap_or(0),
            shapes: shapes_checksum(tables),
            files: files_checksum(tables),
            details: Vec::new(),
        };
        let detailed: Vec<_> = tables.values().filter(|it| has_details(it)).collect();
        for group in detailed.chunks(detailed.len().div_ceil(DETAILS_MAX).max(1)) {
            let (first, last) = (group[0].id, group[group.len() - 1].id);
            let checksum = baseline.details_checksum(tables, first, last);
            baseline.details.push((first, last, checksum));
        }
        baseline
    }

    /// Formats the fields as hexadecimal numbers.
    pub(crate) fn encode(&self) -> Text {
        let mut text = format!(
            "{:x} {:x} {:x} {:x}",
            self.horizon, self.newest_partition, self.shapes, self.files
        );
        for (first, last, checksum) in &self.details {
            text.push_str(&format!(" {first:x} {last:x} {checksum:x}"));
        }
        text.into()
    }

    pub(crate) fn decode(text: &str) -> Option<Self> {
        let numbers = text.split(' ').map(|it| u64::from_str_radix(it, 16).ok());
        let numbers: Vec<u64> = numbers.collect::<Option<_>>()?;
        let (&[horizon, newest_partition, shapes, files], details) =
            numbers.split_first_chunk::<4>()?;
        let details = details.as_chunks::<3>().0.iter();
        let details = details.map(|it| (it[0] as u32, it[1] as u32, it[2] as u32));
        Some(Self {
            horizon: horizon as u32,
            newest_partition: newest_partition as u32,
            shapes,
            files,
            details: details.collect(),
        })
    }

    /// Returns an encoded baseline that suspects every table with DDL since its horizon.
    pub(crate) fn invalidate(text: &str) -> Text {
        let baseline = Self::decode(text).map(|it| Self { shapes: 0, ..it });
        baseline.map_or_else(Text::new, |baseline| baseline.encode())
    }

    /// Returns an encoded baseline that suspects one table, whatever the catalog shows.
    pub(crate) fn suspect(text: &str, table: u32) -> Text {
        let Some(mut baseline) = Self::decode(text) else {
            return Text::new();
        };
        let details = &mut baseline.details;
        if details.len() >= DETAILS_MAX + SUSPECTS_MAX {
            *details = vec![(0, u32::MAX, 0)];
        } else if !details.contains(&(table, table, 0)) {
            details.insert(0, (table, table, 0));
        }
        baseline.encode()
    }

    /// Returns the tables without those that have joined the publication since the baseline, which
    /// would make its checksums suspect the others. Returns all of them if that cannot be told.
    fn without_new_tables(&self, tables: &Tables, invisible: &InvisibleXids) -> Tables {
        let mut earlier = tables.clone();
        while files_checksum(&earlier) != self.files && shapes_checksum(&earlier) != self.shapes {
            let latest = earlier
                .values()
                .filter_map(|table| table.membership)
                .filter(|version| invisible.is_since(*version, self.horizon))
                .max_by_key(|version| version.wrapping_sub(self.horizon));
            if latest.is_none() {
                return tables.clone();
            }
            earlier.retain(|_, table| table.membership != latest);
        }
        earlier
    }

    /// Returns the tables as of the baseline, if columns were added since and nothing else changed.
    /// The additions can then be followed without a snapshot. New tables are included as they are.
    pub(crate) fn before_additions(&self, layout: &PublicationLayout) -> Option<Tables> {
        let mut tables = self.without_new_tables(&layout.tables, &layout.invisible);
        if shapes_checksum(&tables) == self.shapes || files_checksum(&tables) != self.files {
            return None;
        }
        for table in tables.values_mut() {
            while table.columns.last().is_some_and(|last| {
                last.number == table.width && layout.invisible.is_since(last.version, self.horizon)
            }) {
                table.columns.pop();
                table.width -= 1;
            }
        }
        if shapes_checksum(&tables) != self.shapes {
            return None;
        }
        for (id, table) in &layout.tables {
            tables.entry(*id).or_insert_with(|| table.clone());
        }
        Some(tables)
    }

    /// Returns the plan for each table. What a table looked like before is unknown, so any change
    /// to it needs a snapshot.
    pub(crate) fn plans(
        &self,
        tables: &Tables,
        invisible: &InvisibleXids,
    ) -> BTreeMap<u32, SchemaPlan> {
        let earlier = self.without_new_tables(tables, invisible);
        let has_new_shapes = shapes_checksum(&earlier) != self.shapes;
        let has_new_files = files_checksum(&earlier) != self.files;
        let is_recent = |version: u32| invisible.is_since(version, self.horizon);
        let groups = self.details.iter().map(|&(first, last, checksum)| {
            let has_changed = self.details_checksum(&earlier, first, last) != checksum;
            (first..=last, has_changed)
        });
        let groups: Vec<_> = groups.collect();
        let mut plans = BTreeMap::new();
        for (id, table) in tables {
            let mut plan = SchemaPlan::default();
            let altered = table.captured().filter(|it| is_recent(it.version));
            let altered: Vec<_> = altered.map(|column| &*column.name).collect();
            let may_be_rewritten = has_new_files && is_recent(table.version) && !altered.is_empty();
            let group = groups.iter().find(|(range, _)| range.contains(id));
            if !earlier.contains_key(id) || has_new_files && table.membership.is_some_and(is_recent)
            {
                plan = SchemaPlan::for_new_table();
            } else if may_be_rewritten || has_new_shapes && shape_versions(table).any(is_recent) {
                plan.reload(describe_altered(altered.into_iter()));
            } else if group.map_or(has_details(table), |(_, has_changed)| *has_changed) {
                plan.reload("the table's key, partitions or captured columns changed");
            } else {
                let partitions = table.partitions.iter();
                for partition in partitions.filter(|it| it.id > self.newest_partition) {
                    plan.add_partition(table, partition, None);
                }
            }
            plans.insert(*id, plan);
        }
        plans
    }

    fn details_checksum(&self, tables: &Tables, first: u32, last: u32) -> u32 {
        let group = tables.values().filter(|it| (first..=last).contains(&it.id));
        let details = group.filter(|it| has_details(it)).map(|table| {
            let partitions = table.partitions.iter();
            let partitions = partitions.filter(|it| it.id <= self.newest_partition);
            let partitions: Vec<_> = partitions.map(|it| (it.id, it.file, it.link)).collect();
            let uncaptured = table.columns.iter().filter(|it| !it.is_captured);
            let uncaptured: Vec<_> = uncaptured.map(|column| column.number).collect();
            (table.id, partitions, uncaptured, &table.key)
        });
        checksum(details) as u32
    }
}

/// Returns whether a layout reflects DDL that is not older than its own horizon.
pub(crate) fn has_recent_ddl(layout: &PublicationLayout) -> bool {
    let horizon = layout.invisible.horizon();
    let versions = layout.tables.values();
    let mut versions = versions.flat_map(|table| shape_versions(table).chain(table.membership));
    versions.any(|version| layout.invisible.is_since(version, horizon))
}

fn has_details(table: &TableLayout) -> bool {
    table.is_partitioned()
        || !table.is_key_primary
        || table.columns.iter().any(|column| !column.is_captured)
}

/// Returns the versions of the catalog rows that hold a table's name, columns and key.
fn shape_versions(table: &TableLayout) -> impl Iterator<Item = u32> {
    let columns = table.columns.iter();
    columns
        .flat_map(|column| column.dependencies.iter().copied().chain([column.version]))
        .chain(table.dropped_versions.iter().copied())
        .chain(table.key_version)
        .chain([table.name_version])
}

fn shapes_checksum(tables: &Tables) -> u64 {
    checksum(tables.values().map(|table| {
        let columns = table.columns.iter();
        let columns = columns.map(|it| {
            (
                it.number,
                &it.name,
                it.type_id,
                it.modifier,
                &it.dependencies,
            )
        });
        let columns: Vec<_> = columns.collect();
        let name = (&table.schema, &table.name);
        (table.id, name, table.width, &table.key, columns)
    }))
}

fn files_checksum(tables: &Tables) -> u64 {
    checksum(tables.values().map(|it| (it.id, it.file, it.membership)))
}

/// Returns a checksum that is stable across releases.
fn checksum(items: impl Iterator<Item = impl Serialize>) -> u64 {
    // Tuples of numbers and strings always serialize.
    let hashes = items.map(|item| fingerprint(&serde_json::to_vec(&item).unwrap_or_default()));
    // Zero marks a suspect, so no items must not add up to it.
    hashes.fold(1, u64::wrapping_add)
}

#[cfg(test)]
mod tests {
    use tokio::time::Instant;

    use super::*;

    /// Returns a layout in which the columns from `first_altered` on were written by transaction 15.
    fn layout(columns: &str, first_altered: usize, xmax: u32) -> PublicationLayout {
        let mut table = TableLayout::with_columns(columns);
        for column in table.columns.iter_mut().skip(first_altered) {
            column.version = 15;
        }
        let other = TableLayout {
            id: 200,
            ..TableLayout::with_columns("id")
        };
        PublicationLayout {
            tables: Tables::from([(100, table), (200, other)]),
            estimates: Vec::new(),
            version: 0,
            invisible: InvisibleXids::new(xmax, &[]),
            started_at: Instant::now(),
            finished_at: Instant::now(),
        }
    }

    #[test]
    fn i12_finds_the_table_that_changed_and_recognizes_additions() {
        let before = layout("id a", 2, 10);
        let baseline = SchemaBaseline::decode(&SchemaBaseline::of(&before).encode()).unwrap();
        let added = layout("id a b c", 2, 20);
        assert_eq!(baseline.before_additions(&added), Some(before.tables));

        let renamed = layout("id b", 1, 20);
        assert_eq!(baseline.before_additions(&renamed), None);
        let plans = baseline.plans(&renamed.tables, &renamed.invisible);
        assert!(plans[&100].needs_snapshot && !plans[&200].needs_snapshot);

        // SET DEFAULT and GRANT write the column's row without changing its shape.
        let touched = layout("id a", 1, 20);
        assert!(!baseline.plans(&touched.tables, &touched.invisible)[&100].needs_snapshot);
    }
}
