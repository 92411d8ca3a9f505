//! A source table together with its copy.
//!
//! [`layout`] matches their columns, and [`steps`] derives the expected rows. [`keyed`] compares
//! rows by key; [`keyless`] compares them as a multiset if no key links the two tables. Both read
//! through [`page`].

mod connection;
mod keyed;
mod keyless;
mod layout;
mod page;
mod steps;

use std::{collections::HashSet, sync::Arc};

use hermod_engine::{RowSteps, WorkflowPlan};
use hermod_sdk::{
    Dataset, ErrorKind,
    scan::{RowKey, ScannedRow, TableScan, TableSource, TableTarget, TargetRequest},
};
use serde_json::{Map, Value};

use crate::{
    interruption::Interruption,
    pace::Pace,
    report::{RowDifference, UncheckedColumn},
    value::payload_value,
};
use connection::TableConnection;
use layout::Layout;
use page::Pager;
use steps::{Projection, Sample};

/// Maximum number of rows in a range that is compared row by row (I9).
const PAGE_ROWS_MAX: usize = 20_000;

/// Maximum number of rows in a range that the servers compute the checksum of.
const CHECKSUM_ROWS_MAX: usize = 200_000;

/// The hash of a row's key or, if there is none, of the whole row.
pub(crate) type RowId = u128;

/// A row that did not match when it was read.
#[derive(Clone)]
pub(crate) struct Suspect {
    pub(crate) id: RowId,
    /// Its key, in the order of the source's index. Empty if there is none.
    pub(crate) key: RowKey,
}

/// How a suspect differs at the moment.
pub(crate) struct Mismatch {
    /// The values that differ, in column order. For a changed row, they correspond to the columns
    /// of `difference`. Without a key, the only value is how often the row occurs.
    pub(crate) values: Vec<ValueMismatch>,
    /// Number of identical rows that are affected.
    pub(crate) rows: u64,
    pub(crate) difference: RowDifference,
}

impl Mismatch {
    /// Returns a column's values if they differ.
    pub(crate) fn value(&self, column: usize) -> Option<ValueMismatch> {
        let index = self
            .values
            .binary_search_by_key(&column, |value| value.column)
            .ok()?;
        Some(self.values[index])
    }

    pub(crate) fn retain_columns(&mut self, columns: &HashSet<usize>) {
        let mut is_kept = self
            .values
            .iter()
            .map(|value| columns.contains(&value.column));
        self.difference
            .columns
            .retain(|_| is_kept.next() == Some(true));
        self.values.retain(|value| columns.contains(&value.column));
    }
}

/// The checksums of a column's value on both sides. Zero stands for a row that does not exist.
#[derive(Clone, Copy)]
pub(crate) struct ValueMismatch {
    pub(crate) column: usize,
    pub(crate) expected: u64,
    pub(crate) actual: u64,
}

/// The way from one source to one sink.
pub(crate) struct Route {
    pub(crate) plan: Arc<WorkflowPlan>,
    pub(crate) source_step: String,
    pub(crate) source: String,
    pub(crate) sink: String,
    pub(crate) tables: Arc<dyn TableSource>,
    pub(crate) target: Arc<dyn TableTarget>,
    pub(crate) rows_per_second: Option<u64>,
}

impl Route {
    fn writes_documents(&self) -> bool {
        self.plan
            .written()
            .any(|sink| *sink.id == *self.sink && sink.factory.spec().kind == "mongodb")
    }
}

/// What is known about a table besides its definition.
#[derive(Clone, Copy, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(crate) struct Hints {
    /// Whether the workflow has other tables.
    pub(crate) has_siblings: bool,
    /// Whether another source has a table of the same name.
    pub(crate) has_namesake: bool,
    /// Whether the steps turned out not to keep each row's key.
    pub(crate) is_unkeyed: bool,
    /// Whether a key range of one table turned out to be invalid for the other.
    pub(crate) is_unaligned: bool,
}

/// The result of opening a table and its copy.
pub(crate) enum Opened {
    Pair(Box<Pair>),
    /// The target table does not exist.
    NoTarget {
        name: String,
        expects_rows: bool,
        /// Whether either side is a document store, where an empty table is as good as none.
        is_schemaless: bool,
    },
}

/// A source table and its copy, both open for reading.
pub(crate) struct Pair {
    source: TableConnection,
    target: TableConnection,
    layout: Layout,
    projection: Projection,
    pace: Pace,
    checksum_pace: Pace,
    /// Number of rows to compare one by one before checksums are tried again.
    rows_without_checksum: usize,
    /// Number of consecutive checksums that did not match.
    checksum_mismatches: u32,
    /// Number of suspects without a key that changed before they could be judged.
    pub(crate) lost_suspects: u64,
    pub(crate) hints: Hints,
    pub(crate) target_name: String,
    /// Why rows that only the copy has are expected, if they are.
    pub(crate) extra_rows_reason: Option<&'static str>,
    /// How the values that the target cannot hold are treated, if the sink replaces them.
    pub(crate) replacement_note: Option<&'static str>,
}

impl Pair {
    pub(crate) async fn open(
        route: &Route,
        table: &Dataset,
        hints: Hints,
    ) -> Result<Opened, Interruption> {
        let unverifiable = |reason: &str| Interruption::Unverifiable(reason.to_owned());
        let steps = RowSteps::new(&route.plan, &route.source_step, &route.sink);
        let steps = steps.map_err(Interruption::Unverifiable)?;
        let steps = steps.ok_or_else(|| unverifiable("no path leads to the sink"))?;
        let source = route.tables.open(table).await?;
        let mut source = source.ok_or_else(|| unverifiable("the source no longer reads it"))?;
        let mut pace = Pace::new(PAGE_ROWS_MAX, route.rows_per_second);
        let mut projection = Projection::new(steps, source.description());
        let sample = Sample::take(&mut *source, &mut projection, &mut pace).await?;
        let request = TargetRequest {
            workflow: &route.plan.id,
            sink: &route.sink,
            message: &sample.message,
            fields: &sample.fields,
        };
        let mut target = match route.target.open(request).await {
            Err(error) if error.kind() == ErrorKind::Invalid => Err(unverifiable(&error.report())),
            result => result.map_err(Interruption::from),
        }?;
        let Some(scan) = target.scan.take() else {
            // An empty collection has no field but its ID.
            let is_collection =
                matches!(&source.description().columns[..], [only] if only.name == "_id");
            let is_schemaless = is_collection || route.writes_documents();
            return Ok(Opened::NoTarget {
                name: target.name,
                expects_rows: has_rows(&mut *source).await?,
                is_schemaless,
            });
        };
        let descriptions = (source.description(), scan.description());
        let layout = Layout::new(descriptions, &target, &sample, hints)?;
        let is_shared = target.origins.map_or(hints.has_siblings, |count| count > 1);
        let extra_rows_reason = if is_shared || hints.has_namesake {
            Some("other source tables may be written to the same table")
        } else if target.extension.is_some() {
            Some("the table belongs to an extension, which has rows of its own")
        } else if target.keeps_deleted_rows {
            Some("the sink keeps deleted rows")
        } else {
            sample.drops_deletes.then_some("the steps drop deletes")
        };
        let replacement_note = if layout.skips_unsupported_values {
            Some("values that `on_unsupported_value` may replace are not compared")
        } else {
            target.replacements.iter().any(Option::is_some).then_some(
                "values that their columns cannot hold are compared as `on_unsupported_value` replaces them",
            )
        };
        Ok(Opened::Pair(Box::new(Self {
            source: TableConnection::new(source),
            target: TableConnection::new(scan),
            layout,
            projection,
            pace,
            checksum_pace: Pace::new(CHECKSUM_ROWS_MAX, route.rows_per_second),
            rows_without_checksum: 0,
            checksum_mismatches: 0,
            lost_suspects: 0,
            hints,
            target_name: target.name,
            extra_rows_reason,
            replacement_note,
        })))
    }

    pub(crate) fn is_connected(&self) -> bool {
        self.source.is_connected()
    }

    pub(crate) fn disconnect(&mut self) {
        self.source.disconnect();
        self.target.disconnect();
    }

    /// Continues with the connections of a pair that has the same tables.
    pub(crate) fn take_connections(&mut self, other: Self) {
        self.source = other.source;
        self.target = other.target;
    }

    /// Returns whether a key links the rows of the two tables.
    pub(crate) fn is_keyed(&self) -> bool {
        self.layout.key_len > 0
    }

    /// Returns whether a key range selects the same rows in both tables.
    pub(crate) fn is_aligned(&self) -> bool {
        self.layout.is_aligned
    }

    /// Describes what a checkpoint's key refers to.
    pub(crate) fn method(&self) -> String {
        let key = self.layout.columns[..self.layout.key_len].iter();
        let key: Vec<_> = key.map(|column| &*column.field).collect();
        let access = if self.is_aligned() { "ranges" } else { "keys" };
        format!("{access} of ({})", key.join(", "))
    }

    /// Returns whether both tables are as they were when `other` was opened.
    pub(crate) fn has_same_tables(&self, other: &Self) -> bool {
        self.target_name == other.target_name
            && self.source.description() == other.source.description()
            && self.target.description() == other.target.description()
    }

    /// Returns the columns that are not compared, or not in every row.
    pub(crate) fn unchecked_columns(&self) -> Vec<UncheckedColumn> {
        let columns = self.layout.columns.iter();
        let volatile = columns.filter(|column| self.projection.is_volatile(&column.field));
        let volatile = volatile.map(|column| UncheckedColumn {
            column: column.name.clone(),
            reason: layout::VOLATILE.to_owned(),
        });
        self.layout
            .unchecked
            .iter()
            .cloned()
            .chain(volatile)
            .collect()
    }

    /// Returns a suspect's key as it would appear in a payload of the source.
    pub(crate) fn source_key(&self, suspect: &Suspect) -> Map<String, Value> {
        let source = self.source.description();
        let member = |(index, json): (&usize, &String)| {
            let column = &source.columns[*index];
            (column.name.to_string(), payload_value(json, column))
        };
        source.key.iter().zip(&suspect.key).map(member).collect()
    }

    /// Fails if the steps did something to a row that the sample gave no sign of.
    fn check_steps(&mut self) -> Result<(), Interruption> {
        let Some(fault) = self.projection.take_fault() else {
            return Ok(());
        };
        self.hints.is_unkeyed |= matches!(fault, Interruption::Reopen);
        Err(fault)
    }
}

fn all_columns(scan: &dyn TableScan) -> Vec<usize> {
    (0..scan.description().columns.len()).collect()
}

async fn has_rows(scan: &mut dyn TableScan) -> Result<bool, Interruption> {
    let mut pager = Pager::default();
    while let Some(rows) = pager.next(scan, &[0], 1, |_: &ScannedRow| {}).await? {
        if rows > 0 {
            return Ok(true);
        }
    }
    Ok(false)
}
