//! Collects what a table's records have in common, and chooses its column types.

use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
};

use hermod_sdk::{
    Column, ColumnKind, ConnectorError, ErrorKind, Message, RowBlock, RowOrigin, RowSchema, Text,
};

use super::{
    cells,
    column::{ColumnProfile, ColumnReadings, ValueOrigin},
    column_type::FileColumnType,
    dialects::DelimiterSet,
    number::{DecimalMark, NumberRange},
    record::ColumnNames,
    table::{InferredTable, field_prefix},
    timestamp::DateOrder,
    typed_cell::Notation,
    warning::{Ambiguity, InferenceWarning},
};

/// MySQL's limit, the highest among the SQL sinks (I9).
const COLUMNS_MAX: usize = 4096;

/// The limits of MySQL's `decimal`, the lowest among the SQL sinks.
const PRECISION_MAX: u32 = 65;
const SCALE_MAX: u32 = 30;

/// Leaves room for larger values than the file has.
const INTEGER_DIGITS_MIN: u32 = 16;

/// What the user has decided, instead of leaving it to inference.
#[derive(Clone, Debug, Default)]
pub(crate) struct InferenceOptions {
    pub(crate) decimal_comma: Option<bool>,
    pub(crate) date_order: Option<DateOrder>,
    pub(crate) text_columns: Vec<String>,
    pub(crate) not_null_columns: Vec<String>,
    pub(crate) float_decimals: bool,
    /// Columns that the options may name although no record has them.
    pub(crate) other_columns: Vec<String>,
}

/// A summary of the records seen so far. Its size depends only on the number of columns.
#[derive(Default)]
pub(crate) struct TableProfile {
    /// The field delimiter if values are untyped cells, and `None` for JSON.
    pub(crate) delimiter: Option<u8>,
    /// That of each file, if they differ in it, and thus perhaps in how they write numbers and dates.
    pub(crate) mixed_delimiters: Option<Arc<HashMap<Text, u8>>>,
    names: ColumnNames,
    /// One for each name.
    columns: Vec<ColumnProfile>,
    null_values: Vec<String>,
    column_types: BTreeMap<String, FileColumnType>,
    /// The schema of a file that declares its own.
    declared: Option<Arc<RowSchema>>,
    rows: u64,
}

impl TableProfile {
    /// Creates a profile in which the given strings count as missing values, and some columns
    /// have a type already.
    pub(crate) fn new(
        null_values: Vec<String>,
        column_types: BTreeMap<String, FileColumnType>,
    ) -> Self {
        Self {
            null_values,
            column_types,
            ..Self::default()
        }
    }

    /// Starts a new profile with the columns of the files' headers.
    pub(crate) fn with_names(mut self, names: ColumnNames) -> Result<Self, ConnectorError> {
        self.column_types = self
            .column_types
            .iter()
            .map(|(name, assigned)| (names.spelling_of(name).unwrap_or(name).clone(), *assigned))
            .collect();

        for name in names.iter() {
            self.column_index(name)?;
        }
        self.names = names;
        Ok(self)
    }

    pub(super) fn names(&self) -> &ColumnNames {
        &self.names
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.rows == 0
    }

    /// Adds the profile of the records that follow those of this one.
    pub(crate) fn append(&mut self, later: Self) -> Result<(), ConnectorError> {
        for (name, column) in later.names.iter().zip(later.columns) {
            let index = self.column_index(name)?;
            self.columns[index].append(column, self.rows);
        }
        self.rows += later.rows;
        self.declared = later.declared.or(self.declared.take());
        Ok(())
    }

    /// Adds a record, or a block of cells.
    pub(crate) fn add(&mut self, message: &Message) -> Result<(), ConnectorError> {
        // A file that has appeared since the headers were read has a dialect of its own.
        let delimiter = self
            .mixed_delimiters
            .as_ref()
            .map(|files| files.get(&message.table).copied().unwrap_or_default());
        if let Some((block, row)) = message.block().zip(message.row()) {
            return self.add_cells(block, row.shape(), delimiter);
        }

        self.rows += 1;
        if let Some(row) = message.row() {
            self.declared = Some(row.shape().clone());
            return Ok(());
        }
        if message.unreadable().is_some() {
            return Ok(());
        }

        let record = message.payload.bytes();
        let mut fields = self.names.split(&record);
        if let Some(extended) = fields.take_if(|fields| !fields.unknown.is_empty()) {
            for name in &extended.unknown {
                self.column_index(name)?;
            }
            fields = self.names.split(&record);
        }

        let origin = ValueOrigin {
            record: self.rows,
            delimiter,
        };
        let values = fields.iter().flat_map(|fields| &fields.values);
        for (column, json) in self.columns.iter_mut().zip(values) {
            column.add(json, &self.null_values, self.delimiter.is_some(), origin);
        }
        Ok(())
    }

    fn add_cells(
        &mut self,
        block: &RowBlock,
        header: &RowSchema,
        delimiter: Option<u8>,
    ) -> Result<(), ConnectorError> {
        let indexes = header
            .columns()
            .iter()
            .map(|column| self.column_index(&column.name))
            .collect::<Result<Vec<_>, _>>()?;

        let mut fields = cells::fields(block);
        for _ in 0..block.rows {
            self.rows += 1;
            let origin = ValueOrigin {
                record: self.rows,
                delimiter,
            };
            for (index, field) in indexes.iter().zip(&mut fields) {
                if let Some(text) = cells::value(field, &self.null_values) {
                    self.columns[*index].add_cell(&text, origin);
                }
            }
        }
        Ok(())
    }

    /// Returns the index of a column, which is added if it is new.
    fn column_index(&mut self, name: &str) -> Result<usize, ConnectorError> {
        if let Some(index) = self.names.index_of(name) {
            return Ok(index);
        }
        check_column_count(self.columns.len() + 1)?;

        let assigned = self.column_types.get(name).copied();
        self.columns
            .push(ColumnProfile::new(assigned.map(FileColumnType::kind)));
        self.names.push(name.to_owned());
        Ok(self.columns.len() - 1)
    }

    /// Chooses the types.
    pub(crate) fn finish(
        &self,
        options: &InferenceOptions,
    ) -> Result<InferredTable, ConnectorError> {
        let is_own = |name: &&String| !options.other_columns.contains(name);
        self.ensure_columns_exist("text_columns", options.text_columns.iter().filter(is_own))?;
        self.ensure_columns_exist(
            "not_null_columns",
            options.not_null_columns.iter().filter(is_own),
        )?;
        self.ensure_columns_exist("column_types", self.column_types.keys().filter(is_own))?;
        self.choose_types(options)
    }

    pub(super) fn choose_types(
        &self,
        options: &InferenceOptions,
    ) -> Result<InferredTable, ConnectorError> {
        let mut columns = Vec::new();
        let mut notations = Vec::new();
        let text_columns = self.spellings_of(&options.text_columns);
        let not_null_columns = self.spellings_of(&options.not_null_columns);
        let mut warnings: Vec<_> = self.header_warning().into_iter().collect();
        for (name, profile) in self.names.iter().zip(&self.columns) {
            let readings = profile.readings;
            let mut column = Column::new(name.as_str(), ColumnKind::Text);
            let mut notation = Notation::default();
            if let Some(kind) = profile.assigned {
                column.kind = kind;
                notation = self
                    .fit_assigned_type(&mut column, profile, options)
                    .map_err(|cause| {
                        let message = format!("column `{name}` cannot be converted: {cause}");
                        ConnectorError::new(ErrorKind::Corrupt, message)
                    })?;
            } else if let Some(readings) = readings.filter(|_| !text_columns.contains(&name)) {
                match self.choose_type(&mut column, profile, &readings, options) {
                    Ok(chosen) => notation = chosen,
                    Err(setting) => warnings.push(InferenceWarning::Ambiguous {
                        column: name.clone(),
                        setting,
                    }),
                }
                match (profile.empty_strings, column.kind) {
                    (0, _) | (_, ColumnKind::Text | ColumnKind::Json) => {}
                    (_, ColumnKind::Boolean) => column.kind = ColumnKind::Text,
                    (count, _) => warnings.push(InferenceWarning::EmptyStrings {
                        column: name.clone(),
                        count,
                    }),
                }
                if let (ColumnKind::Text, Some((record, value))) = (column.kind, profile.outlier())
                {
                    warnings.push(InferenceWarning::Outlier {
                        column: name.clone(),
                        record,
                        value,
                    });
                }
            }
            if column.kind == ColumnKind::Text && readings.is_some() {
                // Sinks refuse to write declared text such as `007` to a numeric column.
                column.native = "text".into();
            }
            notation.is_never_blank = self.delimiter.is_some() && not_null_columns.contains(&name);
            columns.push(column);
            notations.push(notation);
        }

        let declared = self.declared.clone().filter(|_| columns.is_empty());
        Ok(InferredTable {
            schema: declared.unwrap_or_else(|| RowSchema::with_origin(columns, RowOrigin::RECORD)),
            rows: self.rows,
            warnings,
            names: self.names.clone(),
            prefixes: self.names.iter().map(|name| field_prefix(name)).collect(),
            notations,
            null_values: self.null_values.clone(),
        })
    }

    fn spellings_of(&self, names: &[String]) -> Vec<&String> {
        names
            .iter()
            .filter_map(|name| self.names.spelling_of(name))
            .collect()
    }

    fn ensure_columns_exist<'a>(
        &self,
        option: &str,
        mut names: impl Iterator<Item = &'a String>,
    ) -> Result<(), ConnectorError> {
        if !self.columns.is_empty()
            && !self.is_empty()
            && let Some(name) = names.find(|name| !self.names.contains(name))
        {
            let message = format!("`{option}` names `{name}`, but the file has no such column");
            return Err(ConnectorError::new(ErrorKind::Corrupt, message));
        }
        Ok(())
    }

    /// Returns a warning if a column is named like a number or a date.
    fn header_warning(&self) -> Option<InferenceWarning> {
        let name = self
            .names
            .iter()
            .find(|name| name.contains(char::is_numeric) && !name.contains(char::is_alphabetic))?;
        self.delimiter.is_some().then(|| InferenceWarning::Header {
            column: name.clone(),
        })
    }

    fn choose_type(
        &self,
        column: &mut Column,
        profile: &ColumnProfile,
        readings: &ColumnReadings,
        options: &InferenceOptions,
    ) -> Result<Notation, Ambiguity> {
        let mut notation = Notation {
            is_never_blank: false,
            is_cell: self.delimiter.is_some(),
            is_assigned: false,
            mark: None,
            order: options.date_order,
        };

        if readings.is_nested {
            column.kind = ColumnKind::Json;
        } else if readings.is_boolean {
            column.kind = ColumnKind::Boolean;
        } else if readings.with_point.or(readings.with_comma).is_some() {
            notation.mark = self.choose_mark(readings, options)?;
            let range = match notation.mark {
                Some(DecimalMark::Comma) => readings.with_comma,
                Some(DecimalMark::Point) | None => readings.with_point,
            };
            if let Some(range) = range {
                set_number_type(column, range, options.float_decimals);
            }
        } else if let Some(kind) = readings.in_any_order {
            column.kind = kind;
        } else if readings.day_first.or(readings.month_first).is_some() {
            let order = self.choose_order(profile, readings, options)?;
            notation.order = Some(order);
            let kind = match order {
                DateOrder::DayFirst => readings.day_first,
                DateOrder::MonthFirst => readings.month_first,
            };
            column.kind = kind.unwrap_or(ColumnKind::Text);
        }
        Ok(notation)
    }

    /// Chooses the size and the notation of a column whose type the user has set.
    fn fit_assigned_type(
        &self,
        column: &mut Column,
        profile: &ColumnProfile,
        options: &InferenceOptions,
    ) -> Result<Notation, Ambiguity> {
        use ColumnKind::{Date, DateTime, Decimal, Float, Instant, Integer};

        let mut notation = Notation {
            is_never_blank: false,
            is_cell: self.delimiter.is_some(),
            is_assigned: true,
            mark: None,
            order: options.date_order,
        };
        match (column.kind, &profile.readings) {
            (Integer | Decimal | Float, Some(readings)) => {
                notation.mark = self.choose_mark(readings, options)?;
            }
            (Date | DateTime | Instant, Some(readings)) if readings.in_any_order.is_none() => {
                notation.order = Some(self.choose_order(profile, readings, options)?);
            }
            _ => {}
        }

        if column.kind == Decimal {
            let range = profile.range(notation.mark);
            let scale = range.scale.min(SCALE_MAX);
            let precision = range.integer_digits.max(INTEGER_DIGITS_MIN) + scale;
            column.size = Some(precision.min(PRECISION_MAX));
            column.scale = Some(scale as i32);
        } else if matches!(column.kind, Integer | Float) {
            column.size = Some(64);
        }
        Ok(notation)
    }

    fn choose_order(
        &self,
        profile: &ColumnProfile,
        readings: &ColumnReadings,
        options: &InferenceOptions,
    ) -> Result<DateOrder, Ambiguity> {
        if let Some(order) = options.date_order {
            return Ok(order);
        }
        let order = readings
            .proven_order()
            .or_else(|| self.unanimous(ColumnReadings::proven_order))
            .ok_or(Ambiguity::DateOrder)?;

        // I12: each dialect must show that order itself, in any of its columns.
        let proven = self
            .columns
            .iter()
            .filter(|column| column.readings.and_then(|own| own.proven_order()) == Some(order))
            .map(|column| column.date_dialects.proven)
            .fold(DelimiterSet::default(), DelimiterSet::union);
        if profile.date_dialects.ambiguous.is_subset(proven) {
            Ok(order)
        } else {
            Err(Ambiguity::DateOrderOfDialect)
        }
    }

    /// Returns the decimal mark of a numeric column, or `None` if it makes no difference.
    fn choose_mark(
        &self,
        readings: &ColumnReadings,
        options: &InferenceOptions,
    ) -> Result<Option<DecimalMark>, Ambiguity> {
        use DecimalMark::{Comma, Point};

        let Some(delimiter) = self.delimiter else {
            return Ok(None);
        };
        if let Some(is_comma) = options.decimal_comma {
            return Ok(Some(if is_comma { Comma } else { Point }));
        }

        // Spreadsheets separate fields with semicolons where the comma is the decimal mark.
        let of_delimiter = if delimiter == b';' { Comma } else { Point };
        let of_file = self.unanimous(ColumnReadings::proven_mark);
        let mark = match (
            readings.with_point,
            readings.with_comma,
            of_file,
            of_delimiter,
        ) {
            (None, None, ..) => return Err(Ambiguity::DecimalMark),
            (Some(point), Some(comma), ..) if point.scale == 0 && comma.scale == 0 => {
                return Ok(None);
            }
            (_, None, ..) | (Some(_), _, Some(Point), Point) => Point,
            (None, _, _, Comma) | (None, _, Some(Comma), _) | (_, _, Some(Comma), Comma) => Comma,
            // What remains is like `1.234`. One hint is enough to read it as a fraction, but it takes
            // both to drop the separator.
            (Some(point), ..) if !point.is_grouped && of_file.unwrap_or(of_delimiter) == Point => {
                Point
            }
            (Some(_), Some(comma), ..)
                if !comma.is_grouped && of_file.unwrap_or(of_delimiter) == Comma =>
            {
                Comma
            }
            _ => return Err(Ambiguity::DecimalMark),
        };

        // I12: what separates thousands in one file may be the decimal mark of another.
        let range = if mark == Point {
            readings.with_point
        } else {
            readings.with_comma
        };
        if self.mixed_delimiters.is_some() && range.is_some_and(|range| range.is_grouped) {
            return Err(Ambiguity::DecimalMark);
        }
        Ok(Some(mark))
    }

    /// Returns the convention that some columns prove and none contradicts.
    fn unanimous<T: PartialEq>(&self, proven: fn(&ColumnReadings) -> Option<T>) -> Option<T> {
        let mut proofs = self
            .columns
            .iter()
            .filter_map(|column| proven(column.readings.as_ref()?));
        let first = proofs.next()?;
        proofs.all(|other| other == first).then_some(first)
    }
}

pub(super) fn check_column_count(count: usize) -> Result<(), ConnectorError> {
    if count > COLUMNS_MAX {
        let message = format!("the records have over {COLUMNS_MAX} fields, too many for a table");
        return Err(ConnectorError::new(ErrorKind::Corrupt, message));
    }
    Ok(())
}

/// Gives a column a numeric type that holds its values exactly, if there is one.
fn set_number_type(column: &mut Column, range: NumberRange, prefers_float: bool) {
    let precision = range.integer_digits.max(INTEGER_DIGITS_MIN) + range.scale;
    let fits_decimal = precision <= PRECISION_MAX && range.scale <= SCALE_MAX;

    if !range.exceeds_integer {
        column.kind = ColumnKind::Integer;
        column.size = Some(64);
    } else if !range.exceeds_float && (prefers_float || !fits_decimal) {
        column.kind = ColumnKind::Float;
        column.size = Some(64);
    } else if fits_decimal {
        column.kind = ColumnKind::Decimal;
        column.size = Some(precision);
        column.scale = Some(range.scale as i32);
    }
}
