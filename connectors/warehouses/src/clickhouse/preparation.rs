//! Turns records into inserts, altering their tables as needed.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap, HashSet},
    sync::Arc,
};

use hermod_sdk::{ConnectorError, ErrorKind, Message, Operation, SchemaChangePolicy, SinkRecord};

use super::{
    catalog::{Catalog, MappingKey},
    data_type::WIDE_SCALE,
    encoder::{EncodedRows, PlannedRow},
    error::RequestError,
    insert::Insert,
    keyless,
    ledger::Ledger,
    mapping::RowMapping,
    opening::BackgroundRequests,
    syntax::TableName,
    table::TargetTable,
    unchanged,
    version::versions,
};

/// I9: how much of the target's values one commit reads, and how much if it cannot be split.
const LOOKUP_BYTES_MAX: usize = 32 << 20;
const SINGLE_LOOKUP_BYTES_MAX: usize = 1 << 30;

/// I9: records are mapped again whenever one of their tables changes, which takes few rounds.
const ROUNDS_MAX: usize = 16;

pub(super) enum Preparation {
    Ready(Vec<Insert>),
    /// Reasons, by the index of the record.
    Rejected(BTreeMap<usize, String>),
    /// The records must be committed in smaller parts.
    Split,
}

/// Where a group of messages goes.
enum Route {
    Table(Arc<RowMapping>),
    Refused { reason: String },
}

/// The routes of some records.
#[derive(Default)]
struct Routes<'a> {
    /// Each with the first message that takes it.
    distinct: Vec<(&'a Message, Route)>,
    /// The index of each record's route. Table events have none.
    by_record: Vec<Option<usize>>,
    /// The indexes of the routes that a snapshot's rows take.
    snapshots: BTreeSet<usize>,
}

impl<'a> Routes<'a> {
    async fn find(
        catalog: &mut Catalog,
        ledger: &mut Ledger,
        records: &'a [SinkRecord],
        tables: &mut HashSet<TableName>,
    ) -> Result<Self, ConnectorError> {
        let mut found = Self::default();
        found.by_record.reserve_exact(records.len());
        let mut indexes = HashMap::new();
        let mut current = 0;
        for SinkRecord { message, .. } in records {
            if message.table_event().is_some() {
                found.by_record.push(None);
                continue;
            }

            if found
                .distinct
                .get(current)
                .is_none_or(|(other, _)| !has_same_mapping(message, other))
            {
                current = *indexes
                    .entry(MappingKey::of(message))
                    .or_insert(found.distinct.len());
            }
            if current == found.distinct.len() {
                let route = match catalog.mapping(ledger, message, tables).await {
                    Ok(mapping) => {
                        tables.insert(mapping.table.name.clone());
                        Route::Table(mapping)
                    }
                    Err(error) => Route::Refused {
                        reason: catalog.refuse(message, error)?,
                    },
                };
                found.distinct.push((message, route));
            }
            if message.operation == Operation::Snapshot {
                found.snapshots.insert(current);
            }
            found.by_record.push(Some(current));
        }
        Ok(found)
    }

    fn are_current(&self, catalog: &Catalog) -> bool {
        self.distinct.iter().all(|(_, route)| match route {
            Route::Table(mapping) => catalog.is_current(&mapping.table),
            Route::Refused { .. } => true,
        })
    }

    /// Returns the records that have a table, and the reasons why the others have none.
    fn plan<'b>(
        &'b self,
        epoch: u64,
        records: &'b [SinkRecord],
    ) -> (Vec<PlannedRow<'b>>, BTreeMap<usize, String>) {
        let mut rows = Vec::with_capacity(records.len());
        let mut refused = BTreeMap::new();
        for (index, version) in versions(epoch, records).enumerate() {
            let Some(mapping_index) = self.by_record[index] else {
                continue;
            };
            match &self.distinct[mapping_index].1 {
                Route::Table(mapping) => rows.push(PlannedRow {
                    index,
                    message: &records[index].message,
                    mapping,
                    mapping_index,
                    version,
                }),
                Route::Refused { reason } => {
                    refused.insert(index, reason.clone());
                }
            }
        }
        (rows, refused)
    }

    /// Adds or widens the columns that values did not fit. If that fails, they stay rejected.
    async fn accommodate(
        &self,
        catalog: &mut Catalog,
        ledger: &Ledger,
        encoded: &EncodedRows,
    ) -> Result<(), ConnectorError> {
        for (index, findings) in &encoded.findings {
            let (message, Route::Table(mapping)) = &self.distinct[*index] else {
                continue;
            };
            if findings.needed.is_empty() || !catalog.is_current(&mapping.table) {
                continue;
            }

            let mut editor = catalog.editor(ledger, message, TargetTable::clone(&mapping.table));
            for (column, _) in findings.fits_float.iter().filter(|(_, fits)| **fits) {
                let result = editor.make_float(*column).await;
                editor.warn_if_unsuitable(result)?;
            }
            for column in &findings.needed {
                let result = editor.accommodate(column).await;
                editor.warn_if_unsuitable(result)?;
            }
            let edited = editor.table;
            catalog.remember(edited);
        }
        Ok(())
    }

    fn report_emptied(&self, catalog: &mut Catalog, empty: &[TableName]) {
        for (message, route) in &self.distinct {
            if let Route::Table(mapping) = route
                && empty.contains(&mapping.table.name)
            {
                catalog
                    .filled
                    .report_empty(&mapping.table, message, &mut catalog.notices);
            }
        }
    }

    /// I12: reports the values that are not written as they are.
    async fn report(
        &self,
        catalog: &mut Catalog,
        ledger: &Ledger,
        encoded: &EncodedRows,
    ) -> Result<(), RequestError> {
        for index in &self.snapshots {
            if let (message, Route::Table(mapping)) = &self.distinct[*index]
                && mapping.table.versioning.is_some()
            {
                catalog
                    .record_complete(ledger, &mapping.table.name, message)
                    .await?;
            }
        }

        for (index, findings) in &encoded.findings {
            let (message, Route::Table(mapping)) = &self.distinct[*index] else {
                continue;
            };

            let table = &mapping.table;
            for field in &findings.unknown {
                let detail = format!(
                    "field `{field}` is not written, because table `{}` has no such column",
                    table.name
                );
                catalog.notices.warn(message, &detail);
            }
            for (detail, count) in &findings.replaced {
                let detail = format!("in table `{}`, {detail}", table.name);
                catalog.notices.replaced_many(message, detail, *count);
            }
            for column in table
                .columns
                .iter()
                .filter(|column| column.data_type.scale() >= WIDE_SCALE)
            {
                let detail = format!(
                    "column `{0}` of table `{1}` is `{2}`, whose products and quotients overflow \
                     without an error. Compute with `toDecimal256({0}, 18)`",
                    column.name, table.name, column.type_name
                );
                catalog.notices.warn(message, &detail);
            }
            if let Some(column) = findings.missing.first() {
                let column = &table.columns[*column].name;
                catalog
                    .report_missing(ledger, &table.name, message, column)
                    .await?;
            }
        }
        Ok(())
    }
}

pub(super) async fn prepare(
    catalog: &mut Catalog,
    ledger: &mut Ledger,
    records: &[SinkRecord],
) -> Result<Preparation, ConnectorError> {
    let mut tables = HashSet::new();
    for _ in 0..ROUNDS_MAX {
        let routes = Routes::find(catalog, ledger, records, &mut tables).await?;
        let epoch = ledger.version_epoch;

        let check = BackgroundRequests::start(catalog.check(&tables).run());
        let (rows, mut refused) = routes.plan(epoch, records);
        let mut encoded = EncodedRows::encode(&rows);
        encoded.rejections.append(&mut refused);

        ledger.begin().await?;
        let changes = check.finish().await?;
        catalog.forget_all(&changes.outdated);
        routes.report_emptied(catalog, &changes.empty);
        if !routes.are_current(catalog) || epoch != ledger.version_epoch {
            continue;
        }

        match encode_dependent(catalog, records, &rows, &mut encoded).await {
            Err(RequestError::TooLarge) if is_divisible(records) => return Ok(Preparation::Split),
            result => result?,
        }
        routes.accommodate(catalog, ledger, &encoded).await?;
        if !routes.are_current(catalog) {
            continue;
        }
        if !encoded.rejections.is_empty() {
            return Ok(Preparation::Rejected(encoded.rejections));
        }
        routes.report(catalog, ledger, &encoded).await?;

        // An intent may have to be settled by adding a constraint.
        let mut inserts = encoded.buffers.into_inserts();
        for insert in &mut inserts {
            insert.is_traceable &= catalog.config.on_schema_change != SchemaChangePolicy::Ignore;
        }

        // Only the first insert of a journal can still be rejected.
        inserts.sort_by_key(|insert| !insert.has_constraints);
        let constrained = inserts
            .iter()
            .filter(|insert| insert.needs_journal && insert.has_constraints)
            .count();
        return Ok(if constrained > 1 && is_divisible(records) {
            Preparation::Split
        } else {
            Preparation::Ready(inserts)
        });
    }
    Err(ConnectorError::new(
        ErrorKind::Unavailable,
        "the target tables keep changing",
    ))
}

/// Encodes the tables that have a change which depends on an earlier row.
async fn encode_dependent(
    catalog: &Catalog,
    records: &[SinkRecord],
    rows: &[PlannedRow<'_>],
    encoded: &mut EncodedRows,
) -> Result<(), RequestError> {
    let mut budget = if is_divisible(records) {
        LOOKUP_BYTES_MAX
    } else {
        SINGLE_LOOKUP_BYTES_MAX
    };

    for table in std::mem::take(&mut encoded.dependent) {
        let changes: Vec<_> = rows
            .iter()
            .filter(|row| Arc::ptr_eq(&row.mapping.table, &table))
            .copied()
            .collect();
        if table.has_row_id() {
            keyless::encode(&catalog.client, &table, &changes, encoded).await?;
        } else {
            unchanged::encode(&catalog.client, &table, &changes, &mut budget, encoded).await?;
        }
    }
    Ok(())
}

fn has_same_mapping(message: &Message, other: &Message) -> bool {
    message.has_same_table(other)
        && message.row().map(|row| row.shape().id()) == other.row().map(|row| row.shape().id())
        && message.metadata.source() == other.metadata.source()
}

/// Records with the same sequence number share an offset, so they are committed together.
fn is_divisible(records: &[SinkRecord]) -> bool {
    records.first().map(|record| record.seq) != records.last().map(|record| record.seq)
}
