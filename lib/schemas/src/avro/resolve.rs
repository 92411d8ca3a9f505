//! Avro schema resolution: checks whether a reader schema can read data produced with a writer
//! schema.

use std::collections::HashSet;

use super::arena::{AvroRecordType, AvroType, AvroTypeArena, AvroTypeId, UuidEncoding};
use crate::BreakingChange;

/// Returns the changes that prevent the reader schema from reading data produced with the writer
/// schema.
pub(super) fn breaking_changes(
    reader: (&AvroTypeArena, AvroTypeId),
    writer: (&AvroTypeArena, AvroTypeId),
) -> Vec<BreakingChange> {
    let mut checker = AvroCompatibilityChecker {
        reader: reader.0,
        writer: writer.0,
        seen: HashSet::new(),
        changes: Vec::new(),
    };
    checker.compare(reader.1, writer.1, "");
    checker.changes
}

struct AvroCompatibilityChecker<'a> {
    reader: &'a AvroTypeArena,
    writer: &'a AvroTypeArena,
    /// Pairs already compared or being compared. Types can be recursive.
    seen: HashSet<(AvroTypeId, AvroTypeId)>,
    changes: Vec<BreakingChange>,
}

impl AvroCompatibilityChecker<'_> {
    fn report(&mut self, path: &str, reason: impl Into<String>) {
        self.changes.push(BreakingChange::new(path, reason));
    }

    fn compare(&mut self, reader: AvroTypeId, writer: AvroTypeId, path: &str) {
        if !self.seen.insert((reader, writer)) {
            return;
        }
        match (&self.reader[reader], &self.writer[writer]) {
            (_, AvroType::Union(branches)) => {
                for branch in branches {
                    self.compare(reader, *branch, path);
                }
            }
            (AvroType::Union(branches), writer_type) => {
                if !branches.iter().any(|branch| self.can_read(*branch, writer)) {
                    let name = writer_type.name();
                    self.report(
                        path,
                        format!(
                            "can be `{name}` in the writer schema, but not in the reader schema"
                        ),
                    );
                }
            }
            (AvroType::Record(reader), AvroType::Record(writer))
                if reader.name.matches_writer(&writer.name) =>
            {
                self.compare_records(reader, writer, path);
            }
            (AvroType::Enum(reader), AvroType::Enum(writer))
                if reader.name.matches_writer(&writer.name) =>
            {
                let mut symbols = writer.symbols.iter();
                let unknown = symbols.find(|symbol| !reader.symbols.contains(symbol));
                if let Some(symbol) = unknown.filter(|_| !reader.has_default) {
                    self.report(
                        path,
                        format!("is missing the enum symbol `{symbol}` and has no default"),
                    );
                }
            }
            (AvroType::Array(reader), AvroType::Array(writer))
            | (AvroType::Map(reader), AvroType::Map(writer)) => {
                self.compare(*reader, *writer, &format!("{path}[]"));
            }
            (reader, writer) => {
                if !is_readable(reader, writer) {
                    let (reader, writer) = (reader.name(), writer.name());
                    let reason = if reader == writer {
                        format!(
                            "is `{reader}` with a different logical type or size in the writer schema"
                        )
                    } else {
                        format!("is `{reader}`, which cannot read the writer schema's `{writer}`")
                    };
                    self.report(path, reason);
                }
            }
        }
    }

    fn compare_records(&mut self, reader: &AvroRecordType, writer: &AvroRecordType, path: &str) {
        for field in &reader.fields {
            let field_path = if path.is_empty() {
                field.name.clone()
            } else {
                format!("{path}.{}", field.name)
            };
            match writer.field_read_as(field) {
                Some(writer_field) => {
                    self.compare(field.type_id, writer_field.type_id, &field_path);
                }
                None if field.default.is_none() => {
                    self.report(
                        &field_path,
                        "is not in the writer schema and has no default",
                    );
                }
                None => {}
            }
        }
    }

    /// Returns whether the types are compatible, without recording any changes.
    fn can_read(&self, reader: AvroTypeId, writer: AvroTypeId) -> bool {
        let mut trial = AvroCompatibilityChecker {
            reader: self.reader,
            writer: self.writer,
            seen: self.seen.clone(),
            changes: Vec::new(),
        };
        trial.compare(reader, writer, "");
        trial.changes.is_empty()
    }
}

fn is_readable(reader: &AvroType, writer: &AvroType) -> bool {
    match (reader, writer) {
        (
            AvroType::Decimal {
                precision, scale, ..
            },
            AvroType::Decimal {
                precision: writer_precision,
                scale: writer_scale,
                ..
            },
        ) => scale == writer_scale && precision >= writer_precision,
        (AvroType::Fixed(reader, size), AvroType::Fixed(writer, writer_size)) => {
            size == writer_size && reader.matches_writer(writer)
        }
        (AvroType::Time(reader), AvroType::Time(writer))
        | (AvroType::Timestamp(reader), AvroType::Timestamp(writer))
        | (AvroType::LocalTimestamp(reader), AvroType::LocalTimestamp(writer)) => reader == writer,
        (AvroType::Uuid(reader), AvroType::Uuid(writer)) => reader == writer,
        // A logical type can be read as its underlying primitive type, and vice versa.
        (reader, AvroType::Int) if reader.name() == "int" => true,
        (reader, AvroType::Long) if reader.name() == "long" => true,
        (AvroType::Int | AvroType::Long, writer) if writer.name() == "int" => true,
        (AvroType::Long, writer) if writer.name() == "long" => true,
        (AvroType::String, AvroType::Uuid(UuidEncoding::String) | AvroType::Bytes)
        | (AvroType::Float, AvroType::Int | AvroType::Long)
        | (AvroType::Double, AvroType::Int | AvroType::Long | AvroType::Float)
        | (AvroType::Bytes, AvroType::String) => true,
        (reader, writer) => {
            std::mem::discriminant(reader) == std::mem::discriminant(writer)
                && is_unparameterized(reader)
        }
    }
}

/// Returns whether the type has no parameters, so that two types of the same kind are equal.
fn is_unparameterized(avro_type: &AvroType) -> bool {
    matches!(
        avro_type,
        AvroType::Null
            | AvroType::Boolean
            | AvroType::Int
            | AvroType::Long
            | AvroType::Float
            | AvroType::Double
            | AvroType::Bytes
            | AvroType::String
            | AvroType::BigDecimal
            | AvroType::Date
            | AvroType::Duration
    )
}
