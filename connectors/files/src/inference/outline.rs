//! What the headers and folders of several files say about their one table.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap, HashSet},
    sync::Arc,
};

use hermod_sdk::{Column, ColumnKind, ConnectorError, ErrorKind, RowOrigin, RowSchema};

use super::{
    FileColumnType, InferenceOptions, InferenceWarning, InferredTable, TableProfile,
    common_type::common_type,
    data_set::{DataSet, FileUnion},
    profile::check_column_count,
    record::ColumnNames,
};
use crate::partitions::HivePartitions;

/// The columns of one file.
#[derive(PartialEq)]
pub(crate) enum FileHeader {
    /// Those of CSV or a workbook. JSON has none.
    Names(Vec<String>),
    /// Those of Parquet or Avro, of which the `untyped` hold only nulls.
    Declared {
        schema: Arc<RowSchema>,
        untyped: Vec<String>,
    },
}

pub(crate) struct DataSetOutline {
    first: Option<FileHeader>,
    /// Whether any header differs from the first.
    is_uneven: bool,
    /// Each name of the headers, as it is spelled there.
    names: ColumnNames,
    /// The lowercase names that one file has in several spellings, which thus are different columns.
    case_sensitive: HashSet<String>,
    types: CommonTypes,
    /// The layout IDs of the declared schemas.
    layouts: HashSet<u64>,
    partitions: TableProfile,
}

/// The common type of each column so far.
#[derive(Default)]
struct CommonTypes {
    columns: HashMap<String, Column>,
    /// The columns whose types are unrelated.
    mixed: HashSet<String>,
}

impl CommonTypes {
    fn add(&mut self, name: &str, column: &Column) -> Result<(), ConnectorError> {
        let known = self
            .columns
            .entry(name.to_owned())
            .or_insert_with(|| column.clone());
        if known != column {
            let common = common_type(known, column).ok_or_else(|| {
                ConnectorError::new(ErrorKind::Corrupt, format!("column `{name}` is binary in some files but not in others. Copy them separately"))
            })?;
            if known.kind != column.kind
                && matches!(common.kind, ColumnKind::Text | ColumnKind::Json)
            {
                self.mixed.insert(name.to_owned());
            }
            *known = common;
        }
        Ok(())
    }
}

impl DataSetOutline {
    pub(crate) fn new(column_types: BTreeMap<String, FileColumnType>) -> Self {
        let mut partitions = TableProfile::new(vec!["NULL".to_owned()], column_types);
        partitions.delimiter = Some(b',');

        Self {
            first: None,
            is_uneven: false,
            names: ColumnNames::default(),
            case_sensitive: HashSet::new(),
            types: CommonTypes::default(),
            layouts: HashSet::new(),
            partitions,
        }
    }

    /// Adds the file with this relative path.
    pub(crate) fn add(&mut self, path: &str, header: FileHeader) -> Result<(), ConnectorError> {
        let names: Vec<&str> = match &header {
            FileHeader::Names(names) => names.iter().map(String::as_str).collect(),
            FileHeader::Declared { schema, untyped } => {
                self.layouts.insert(schema.layout_id());
                for column in schema.columns() {
                    if untyped.iter().all(|name| **name != *column.name) {
                        self.types.add(&column.name, column)?;
                    }
                }
                schema
                    .columns()
                    .iter()
                    .map(|column| &*column.name)
                    .collect()
            }
        };

        let mut lowercase = HashSet::new();
        for name in names {
            self.case_sensitive
                .extend(lowercase.replace(name.to_lowercase()));
            if !self.names.contains(name) {
                self.names.push(name.to_owned());
            }
        }
        self.partitions.add(
            &HivePartitions::of(path).record(|name| !lowercase.contains(&name.to_lowercase())),
        )?;

        match &self.first {
            _ if lowercase.is_empty() => {}
            None => self.first = Some(header),
            Some(first) => self.is_uneven |= *first != header,
        }
        if self.is_uneven {
            check_column_count(self.names.iter().count())?;
        }
        Ok(())
    }

    /// Returns the columns, unless each file has all of them, or none has a header.
    pub(crate) fn uneven_columns(&self) -> Vec<String> {
        if self.first.is_none() || !(self.is_uneven || self.has_partitions()) {
            return Vec::new();
        }
        self.united_names()
            .iter()
            .chain(self.partitions.names().iter())
            .cloned()
            .collect()
    }

    /// Returns the columns whose types are to be inferred, as far as the headers name them.
    pub(crate) fn undeclared_names(&self) -> ColumnNames {
        if self.layouts.is_empty() {
            self.united_names()
        } else {
            ColumnNames::default()
        }
    }

    /// Chooses the types, given the profile of all records.
    pub(crate) fn finish(
        &self,
        profile: &TableProfile,
        options: &InferenceOptions,
    ) -> Result<DataSet, ConnectorError> {
        let mut options = options.clone();
        options.other_columns = self.partitions.names().iter().cloned().collect();
        let mut table = profile.finish(&options)?;

        let mut names = self.united_names();
        table.warnings.extend(self.spelling_warnings(&names));

        let inferred = table
            .schema
            .columns()
            .iter()
            .filter(|column| table.names.contains(&column.name));
        let is_uneven = self.is_uneven || inferred.clone().next().is_some();
        if !self.has_partitions() && (self.layouts.is_empty() || !is_uneven) {
            if let Some(FileHeader::Declared { schema, .. }) = &self.first {
                table.schema = schema.clone();
            }
            return Ok(DataSet {
                table,
                union: None,
                delimiters: BTreeSet::new(),
            });
        }

        let partitions = self.partition_table(options)?;
        let declared = self
            .names
            .iter()
            .filter_map(|name| self.types.columns.get(name));
        let mut types = CommonTypes {
            columns: HashMap::new(),
            mixed: self.types.mixed.clone(),
        };
        for column in declared.chain(inferred).chain(partitions.schema.columns()) {
            if !names.contains(&column.name) {
                names.push(column.name.to_string());
            }
            types.add(
                names
                    .spelling_of(&column.name)
                    .expect("the name was just added"),
                column,
            )?;
        }

        let mut columns = Vec::new();
        for name in names.iter() {
            let mut column = types
                .columns
                .remove(name)
                .unwrap_or_else(|| Column::new("", ColumnKind::Text));
            column.name = name.as_str().into();
            column.nullable = true;
            columns.push(column);
            table.warnings.extend(
                types
                    .mixed
                    .take(name)
                    .map(|column| InferenceWarning::MixedTypes { column }),
            );
        }

        let mut layouts = self.layouts.clone();
        layouts.extend(table.names.iter().next().map(|_| table.schema.layout_id()));
        let union = FileUnion {
            schema: RowSchema::with_origin(columns, RowOrigin::RECORD),
            names,
            layouts,
            partitions,
        };
        Ok(DataSet {
            table,
            union: Some(union),
            delimiters: BTreeSet::new(),
        })
    }

    fn spelling_warnings(&self, united: &ColumnNames) -> impl Iterator<Item = InferenceWarning> {
        self.names.iter().filter_map(|name| {
            let column = united.spelling_of(name).filter(|column| *column != name)?;
            Some(InferenceWarning::Spelling {
                column: column.clone(),
                other: name.clone(),
            })
        })
    }

    fn has_partitions(&self) -> bool {
        self.partitions.names().iter().next().is_some()
    }

    /// Returns the names of the headers. Those that differ only in case, from file to file, are one.
    fn united_names(&self) -> ColumnNames {
        let mut united = ColumnNames::default();
        let mut spellings: HashMap<String, &String> = HashMap::new();

        for name in self.names.iter() {
            let lowercase = name.to_lowercase();
            match spellings.get(&lowercase) {
                Some(first) if !self.case_sensitive.contains(&lowercase) => {
                    united.add_alias(name.clone(), first);
                }
                _ => {
                    spellings.insert(lowercase, name);
                    united.push(name.clone());
                }
            }
        }
        united
    }

    fn partition_table(
        &self,
        mut options: InferenceOptions,
    ) -> Result<InferredTable, ConnectorError> {
        // The folders `version=1.1` and `version=1.10` must not become one value.
        for column in self.partitions.choose_types(&options)?.schema.columns() {
            if matches!(column.kind, ColumnKind::Decimal | ColumnKind::Float) {
                options.text_columns.push(column.name.to_string());
            }
        }
        self.partitions.choose_types(&options)
    }
}
