//! Maps the fields of messages to the columns of their table.

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use hermod_connectors_kit::value::{
    Conversion, ElementDomain, ExactValue, Misfit, Replacement, SourceType, SourceValue,
};
use hermod_connectors_sql::sink::{SqlNewColumn, is_complete_document};
use hermod_sdk::{
    Column, ColumnKind, Message, Operation, OutputFormat, RowSchema, internal::EmptyStringFields,
    internal::for_each_field, temporal::format_instant,
};

use super::{
    config::{ClickHouseSinkConfig, ClickHouseUnsupportedValue},
    data_type::{DataType, is_inferred_fraction, sized_for},
    design::TableDesign,
    structured::StructuredWriter,
    table::TargetTable,
    value,
};

/// I9: the most columns or field names that one batch reports.
const FINDINGS_MAX: usize = 1000;

/// The JSON text of each column's value, if the message has one.
pub(super) type Cells<'a> = Vec<Option<&'a str>>;

/// Why a message cannot be written.
#[derive(Debug, thiserror::Error)]
pub(super) enum RowError {
    #[error("the payload must be a JSON object for its fields to be mapped to columns")]
    NotAnObject,
    #[error("no field of the payload has a column")]
    NoColumn,
    #[error("field `{0}` has no column")]
    UnknownField(String),
    #[error("the message lacks the key column `{0}`")]
    MissingKey(String),
    #[error("column `{column}` of type `{type_name}` cannot hold {cause}")]
    Value {
        column: String,
        type_name: String,
        cause: Misfit,
    },
    #[error(
        "rows can only be appended; updates and deletes need \
         `ReplacingMergeTree(version, deleted)` with a `UInt128` version"
    )]
    AppendOnly,
    #[error("the source has no key, so an update or delete needs the whole old row")]
    IncompleteOldRow,
    #[error("the source has no key, and no row has the old values")]
    NoMatchingRow,
    #[error(
        "it is sorted by column `{0}`, so an update or delete needs the old row. Sort it by the \
         source's key alone, or set `REPLICA IDENTITY FULL` (PostgreSQL) or `binlog_row_image=FULL` \
         (MySQL) at the source and request a snapshot"
    )]
    UnknownOldPosition(String),
}

/// What encoding has found out about the messages of one mapping.
#[derive(Default)]
pub(super) struct MappingFindings {
    /// Columns that would have to be added or widened.
    pub(super) needed: Vec<Column>,
    /// For each inferred decimal column that is too narrow, whether doubles reproduce those values.
    pub(super) fits_float: BTreeMap<usize, bool>,
    /// Fields that were left out.
    pub(super) unknown: BTreeSet<String>,
    /// The number of replaced values, by what has happened to them.
    pub(super) replaced: BTreeMap<String, u64>,
    /// Columns whose unchanged value was neither in a change nor in the target.
    pub(super) missing: BTreeSet<usize>,
}

impl MappingFindings {
    fn count(&mut self, problem: &RowError, outcome: &str) {
        *self
            .replaced
            .entry(format!("{problem}, so it was {outcome}"))
            .or_default() += 1;
    }

    fn need(&mut self, column: Column) {
        if self.needed.len() < FINDINGS_MAX && !self.needed.contains(&column) {
            self.needed.push(column);
        }
    }
}

/// Where a column's values come from.
struct ColumnSource {
    /// The column's index in the row schema.
    declared: Option<u16>,
    source_type: SourceType,
    values: ElementDomain,
    is_structured: bool,
    /// Whether the sink would make the column `Nullable` for a NULL.
    may_allow_null: bool,
    /// Whether the source has arrays of scalars, and the column has one dimension.
    is_flat_list: bool,
}

/// The mapping for messages that have the same source table and row schema.
pub(super) struct RowMapping {
    pub(super) table: Arc<TargetTable>,
    /// The format of the `data` column, if whole payloads are written.
    pub(super) document: Option<OutputFormat>,
    config: Arc<ClickHouseSinkConfig>,
    schema: Option<Arc<RowSchema>>,
    sources: Vec<ColumnSource>,
    /// The columns that only the server can fill.
    defaulted: Vec<usize>,
    /// The columns without which different rows would be merged.
    required: Vec<usize>,
    /// A column whose change moves a row to another place in the sort key.
    changing_sort_column: Option<String>,
}

impl RowMapping {
    pub(super) fn new(
        config: Arc<ClickHouseSinkConfig>,
        table: Arc<TargetTable>,
        message: &Message,
        is_document: bool,
    ) -> Self {
        let row = message.row().filter(|_| !is_document);
        let design = TableDesign::find(&config, &table.name, message);
        let mut sources = Vec::new();
        let mut defaulted = Vec::new();
        let mut required = Vec::new();
        for (index, column) in table.columns.iter().enumerate() {
            let declared = row.and_then(|row| row.column(&column.name));
            let mut source_type = declared.map_or_default(|(_, source)| SourceType::of(source));
            if table.merges_rows()
                && declared.is_some_and(|(_, source)| source.key && source.kind == ColumnKind::Text)
            {
                source_type.conversion = Conversion::Reversible;
            }
            sources.push(ColumnSource {
                declared: declared.map(|(position, _)| position),
                source_type,
                values: column.data_type.domain(table.has_narrow_dates),
                is_structured: column.data_type.is_structured(),
                may_allow_null: design.may_allow_null(&table, index),
                is_flat_list: declared.is_some_and(|(_, it)| it.list && it.kind != ColumnKind::Json)
                    && matches!(&column.data_type, DataType::Array(item) if *item.base() == DataType::String),
            });

            let is_dropped = row.is_some() && declared.is_none() && column.has_backfill_default();
            let has_default = !column.default.is_empty() && !is_dropped;
            if has_default || column.data_type == DataType::Unsupported {
                defaulted.push(index);
            }
            if table.key.contains(&index)
                && table.merges_rows()
                && (table.versioning.is_some() || !has_default)
            {
                required.push(index);
            }
        }

        Self {
            document: is_document.then_some(config.format),
            schema: row.map(|row| Arc::clone(row.shape())),
            changing_sort_column: row
                .and_then(|row| table.changing_sort_column(row.shape()))
                .map(str::to_owned),
            table,
            config,
            sources,
            defaulted,
            required,
        }
    }

    /// Returns whether a message changes an earlier row in a table that cannot follow.
    pub(super) fn cannot_apply(&self, message: &Message) -> bool {
        let is_change_log = self.document.is_some() && self.config.mapping.is_some();
        is_change(message) && self.table.versioning.is_none() && !is_change_log
    }

    /// I12: refuses a change that does not say where the sort key has its row. Writing it would leave
    /// the old row in the table.
    pub(super) fn check_old_row(&self, message: &Message) -> Result<(), RowError> {
        let Some(column) = &self.changing_sort_column else {
            return Ok(());
        };

        let is_known = match message.operation {
            Operation::Delete => self.key_cells(&row_body(message)).is_ok(),
            Operation::Update => {
                let before = message.before.as_ref();
                before.is_some_and(|before| self.key_cells(before).is_ok())
            }
            _ => true,
        };
        if is_known {
            Ok(())
        } else {
            Err(RowError::UnknownOldPosition(column.clone()))
        }
    }

    /// Assigns the fields of a row to the columns, and checks that none is lost or missing.
    pub(super) fn cells<'a>(
        &self,
        body: &'a [u8],
        findings: &mut MappingFindings,
    ) -> Result<Cells<'a>, RowError> {
        let mut refused = None;
        let cells = self.assign(body, |name, json| {
            if !self.may_skip(name, json, findings) {
                refused = Some(name.to_owned());
            }
        })?;

        if let Some(name) = refused {
            return Err(RowError::UnknownField(name));
        }
        if cells.iter().all(Option::is_none) {
            return Err(RowError::NoColumn);
        }
        self.check_key(&cells)?;
        Ok(cells)
    }

    fn check_key(&self, cells: &Cells<'_>) -> Result<(), RowError> {
        match self.required.iter().find(|index| cells[**index].is_none()) {
            Some(index) => Err(RowError::MissingKey(
                self.table.columns[*index].name.clone(),
            )),
            None => Ok(()),
        }
    }

    /// Returns only the cells of the key, which is all that a delete needs.
    pub(super) fn key_cells<'a>(&self, body: &'a [u8]) -> Result<Cells<'a>, RowError> {
        let mut cells = self.assign(body, |_, _| {})?;
        for (index, cell) in cells.iter_mut().enumerate() {
            cell.take_if(|_| !self.table.key.contains(&index));
        }
        self.check_key(&cells)?;
        Ok(cells)
    }

    pub(super) fn assign<'a>(
        &self,
        body: &'a [u8],
        mut on_unknown: impl FnMut(&str, &str),
    ) -> Result<Cells<'a>, RowError> {
        let columns = &self.table.columns;
        let mut cells = vec![None; columns.len()];
        let mut others = Vec::new();

        // Fields usually arrive in the order of the columns.
        let mut next = 0;
        for_each_field(body, |name, json| {
            let is_next = columns.get(next).is_some_and(|column| column.name == name);
            match is_next
                .then_some(next)
                .or_else(|| self.table.position(&name))
            {
                Some(index) => {
                    cells[index] = Some(json);
                    next = index + 1;
                }
                None => others.push((name, json)),
            }
        })
        .map_err(|_| RowError::NotAnObject)?;

        for (name, json) in others {
            let similar = columns
                .iter()
                .position(|column| column.name.eq_ignore_ascii_case(&name));
            match similar {
                Some(index) if self.schema.is_none() && cells[index].is_none() => {
                    cells[index] = Some(json);
                }
                _ => on_unknown(&name, json),
            }
        }
        Ok(cells)
    }

    /// Returns whether a row may be written without a field that has no column.
    fn may_skip(&self, name: &str, json: &str, findings: &mut MappingFindings) -> bool {
        let policy = self.config.on_new_column;
        if json == "null"
            || policy == SqlNewColumn::Ignore
            || self.table.computed.iter().any(|column| column == name)
        {
            return true;
        }

        if let Some(column) = self.source_column(name, json) {
            findings.need(column);
            return false;
        }
        // The message would have a row schema if the table could take its fields.
        if self.config.infers_columns() && self.table.is_own_event_table() {
            return false;
        }
        if policy == SqlNewColumn::Add
            && findings.unknown.len() < FINDINGS_MAX
            && !findings.unknown.contains(name)
        {
            findings.unknown.insert(name.to_owned());
        }
        policy == SqlNewColumn::Add
    }

    /// Returns the declared or inferred type of a field, or `None` if it must not alter the table.
    fn source_column(&self, name: &str, json: &str) -> Option<Column> {
        let declared = self.schema.as_ref()?.column(name).cloned();
        Some(declared.map_or_else(
            || inferred_column(name, json),
            |column| sized_for(column, json),
        ))
    }

    /// Returns the columns that the row schema has.
    pub(super) fn declared_columns(&self) -> Vec<usize> {
        (0..self.sources.len())
            .filter(|index| self.sources[*index].declared.is_some())
            .collect()
    }

    /// Returns whether a column for which a message has no value keeps the row's earlier one.
    pub(super) fn keeps(&self, message: &Message, index: usize) -> bool {
        let is_update = message.operation == Operation::Update;
        match (message.row(), self.sources[index].declared) {
            (Some(row), Some(position)) => is_update || row.unchanged().contains(&position),
            (Some(_), None) => is_update && !is_complete_document(message),
            (None, _) => is_update,
        }
    }

    /// Returns whether the source says that it has omitted a column's value as unchanged.
    pub(super) fn is_unchanged(&self, message: &Message, index: usize) -> bool {
        message
            .row()
            .zip(self.sources[index].declared)
            .is_some_and(|(row, position)| row.unchanged().contains(&position))
    }

    /// Returns the key that a row had before an update, if it is another one now.
    pub(super) fn moved_from<'a>(
        &self,
        message: &'a Message,
        cells: &Cells<'_>,
    ) -> Option<Cells<'a>> {
        let before = message
            .before
            .as_ref()
            .filter(|_| message.operation == Operation::Update)?;
        let old = self.key_cells(before).ok()?;
        self.table
            .key
            .iter()
            .any(|index| old[*index] != cells[*index])
            .then_some(old)
    }

    /// Returns the columns that an insert must not name. A tombstone omits the same ones as a whole
    /// row, so that both halves of a key change become visible together.
    pub(super) fn omitted(&self, is_delete: bool, is_absent: impl Fn(usize) -> bool) -> Vec<usize> {
        self.defaulted
            .iter()
            .copied()
            .filter(|index| {
                let is_padded = is_delete
                    && self.sources[*index].declared.is_some()
                    && self.table.columns[*index].data_type != DataType::Unsupported;
                is_absent(*index) && !is_padded
            })
            .collect()
    }

    /// Appends a value. `json_nulls` lists the columns of the row schema whose `null` is not NULL.
    pub(super) fn put_value(
        &self,
        index: usize,
        json: &str,
        json_nulls: &[u16],
        out: &mut Vec<u8>,
        findings: &mut MappingFindings,
    ) -> Result<(), RowError> {
        let column = &self.table.columns[index];
        let source = &self.sources[index];
        let is_null = json == "null";
        let is_json_null = is_null && source.declared.is_some_and(|it| json_nulls.contains(&it));

        let admitted = match column.data_type.base() {
            DataType::String if is_json_null => return self.put_bytes(index, b"null", out),
            DataType::Json if is_json_null => Err(Misfit::Kind),
            DataType::Array(_) if is_null && self.config.strict_types == Some(true) => {
                let problem = self.value_error(index, Misfit::Null);
                findings.count(&problem, "replaced with an empty array");
                Ok(Some(ExactValue::List(Vec::new())))
            }
            // The inner arrays would pass for text.
            _ if source.is_flat_list && json.starts_with("[[") => Err(Misfit::Kind),
            _ if source.is_structured => match self.put_structured(index, json, out) {
                Ok(()) => return Ok(()),
                Err(misfit) => Err(misfit),
            },
            _ => source.values.admit(json, source.source_type),
        };

        let admitted = admitted.or_else(|misfit| self.replace(index, json, misfit, findings))?;
        value::put(out, &column.data_type, admitted.as_ref());
        Ok(())
    }

    fn put_structured(&self, index: usize, json: &str, out: &mut Vec<u8>) -> Result<(), Misfit> {
        let writer = StructuredWriter {
            source: self.sources[index].source_type,
            has_narrow_dates: self.table.has_narrow_dates,
        };
        let start = out.len();
        writer
            .put(out, &self.table.columns[index].data_type, json)
            .inspect_err(|_| out.truncate(start))
    }

    /// Requests a wider column for a value, and applies `on_unsupported_value` in case there is none.
    fn replace<'a>(
        &self,
        index: usize,
        json: &'a str,
        misfit: Misfit,
        findings: &mut MappingFindings,
    ) -> Result<Option<ExactValue<'a>>, RowError> {
        let source = &self.sources[index];
        let column = &self.table.columns[index];
        let field = self.source_column(&column.name, json);
        if field
            .as_ref()
            .is_some_and(|field| column.data_type.reads_as_null(field))
        {
            *findings
                .replaced
                .entry(format!(
                    "column `{}` has numbers or times, so an empty string was replaced with NULL",
                    column.name
                ))
                .or_default() += 1;
            return Ok(None);
        }

        // Changing a key could make one row replace another.
        let is_key = self.table.merges_rows() && self.table.key.contains(&index);
        let replacement = source
            .values
            .domain
            .replace(json, source.source_type, self.config.on_unsupported_value)
            .filter(|_| !is_key && json != "null");

        let needs_null =
            source.may_allow_null && (json == "null" || replacement == Some(Replacement::Null));
        if (needs_null || misfit != Misfit::Null)
            && let Some(mut needed) = field
        {
            if needed.dynamic && needed.native.is_empty() && self.table.is_own_event_table() {
                if column.data_type.is_initial_decimal() && is_inferred_fraction(&needed) {
                    *findings.fits_float.entry(index).or_insert(true) &=
                        hermod_sdk::exact_double(json).is_some();
                } else if *column.data_type.base() == DataType::Float64 && misfit != Misfit::Null {
                    needed.kind = ColumnKind::Text;
                }
            }
            needed.nullable |= needs_null;
            findings.need(needed);
        }

        let replacement = replacement
            .filter(|replacement| source.values.is_nullable || *replacement != Replacement::Null)
            .ok_or_else(|| self.value_error(index, misfit))?;

        findings.count(&self.value_error(index, misfit), replacement.outcome());
        Ok(match replacement {
            Replacement::Null => None,
            Replacement::Rounded(value) => Some(value),
        })
    }

    /// Gives the user's `String` column the empty strings that a file's source has read as null (I12).
    /// Where NULL is allowed, an empty cell stays NULL.
    pub(super) fn restore_empty_strings(&self, message: &Message, cells: &mut Cells<'_>) {
        let Some(emptied) = EmptyStringFields::of(message).filter(|_| !self.table.is_own) else {
            return;
        };

        for index in emptied
            .names
            .iter()
            .filter_map(|name| self.table.position(name))
        {
            let data_type = &self.table.columns[index].data_type;
            let takes_null = emptied.are_cells && data_type.is_nullable();
            if *data_type.base() == DataType::String && !takes_null && cells[index] == Some("null")
            {
                cells[index] = Some(r#""""#);
            }
        }
    }

    /// Lets the default of a column stand in for a NULL that it cannot hold, if the policy allows
    /// replacements. In a copy, the result could not be verified.
    pub(super) fn default_nulls(
        &self,
        message: &Message,
        cells: &mut Cells<'_>,
        findings: &mut MappingFindings,
    ) {
        if self.config.on_unsupported_value == ClickHouseUnsupportedValue::Reject
            || is_change(message)
            || self.table.versioning.is_some()
        {
            return;
        }

        for &index in &self.defaulted {
            if cells[index] == Some("null") && !self.sources[index].values.is_nullable {
                cells[index] = None;
                findings.count(
                    &self.value_error(index, Misfit::Null),
                    "replaced with the default",
                );
            }
        }
    }

    /// Returns cells that mark the columns which [`put_document`](Self::put_document) fills.
    pub(super) fn document_cells(&self) -> Result<Cells<'static>, RowError> {
        let cells = self
            .table
            .columns
            .iter()
            .map(|column| {
                ["id", "data", "received_at"]
                    .into_iter()
                    .find(|name| column.name == *name)
            })
            .collect();
        self.check_key(&cells)?;
        Ok(cells)
    }

    pub(super) fn put_document(
        &self,
        index: usize,
        message: &Message,
        body: &[u8],
        out: &mut Vec<u8>,
    ) -> Result<(), RowError> {
        let column = &self.table.columns[index];
        let time_ms = match (&*column.name, &column.data_type) {
            ("id", _) => return self.put_bytes(index, message.id.as_bytes(), out),
            ("data", _) => return self.put_bytes(index, body, out),
            (_, DataType::DateTime64(3)) => {
                out.extend(message.ingest_time_ms.to_le_bytes());
                return Ok(());
            }
            (_, DataType::DateTime64(4..)) => message.ingest_time_ms,
            _ => message.ingest_time_ms / 1000 * 1000,
        };

        let time = format_instant(i128::from(time_ms) * 1_000_000);
        self.put_bytes(index, time.as_bytes(), out)
    }

    fn put_bytes(&self, index: usize, bytes: &[u8], out: &mut Vec<u8>) -> Result<(), RowError> {
        let admitted = self.sources[index]
            .values
            .domain
            .admit(SourceValue::Bytes(bytes), SourceType::default())
            .map_err(|misfit| self.value_error(index, misfit))?;
        value::put(out, &self.table.columns[index].data_type, Some(&admitted));
        Ok(())
    }

    fn value_error(&self, index: usize, cause: Misfit) -> RowError {
        let column = &self.table.columns[index];
        RowError::Value {
            column: column.name.clone(),
            type_name: column.type_name.clone(),
            cause,
        }
    }
}

pub(super) fn is_change(message: &Message) -> bool {
    matches!(message.operation, Operation::Update | Operation::Delete)
}

/// Returns the part of a message that holds the row. For a delete, this may be the before image.
pub(super) fn row_body(message: &Message) -> Cow<'_, [u8]> {
    match &message.before {
        Some(before) if message.operation == Operation::Delete && message.payload.is_empty() => {
            Cow::Borrowed(before)
        }
        _ => match message.payload.unparsed() {
            Some(bytes) => Cow::Borrowed(bytes),
            None => Cow::Owned(message.payload.bytes().into()),
        },
    }
}

pub(super) fn json_nulls(message: &Message) -> &[u16] {
    message.row().map_or(&[], |row| row.json_nulls())
}

/// Infers the type of a field that a step has added.
fn inferred_column(name: &str, json: &str) -> Column {
    let kind = match json {
        "true" | "false" => ColumnKind::Boolean,
        _ if json.parse::<i64>().is_ok() => ColumnKind::Integer,
        _ if hermod_sdk::exact_double(json).is_some() => ColumnKind::Float,
        _ => ColumnKind::Text,
    };

    let mut column = Column::new(name, kind);
    column.dynamic = true;
    column
}
