//! Translates a table's columns.

use super::{
    Translation, column_type::TargetType, expression, letter_case::is_citext, name::ensure_fits,
    zero_date::is_zero,
};
use crate::{
    plan::{MigrationStage, ObjectName, StepNeed},
    schema::{
        ClockPart, ColumnDefault, DatabaseEngine, ObjectDefinition, SchemaColumn, SchemaObject,
        SchemaTable, TableName,
    },
    session::MigrationError,
    token::quote_string,
};

impl Translation<'_> {
    /// Adds the columns to `table`, and plans its creation. Those in `nullable` lose `NOT NULL`.
    pub(super) fn add_columns(
        &mut self,
        original: &SchemaTable,
        table: &mut SchemaTable,
        types: Vec<TargetType>,
        nullable: &[&str],
    ) -> Result<(), MigrationError> {
        let key = original.primary_key().map_or(&[][..], |key| &key.parts);
        for (source, target_type) in original.columns.iter().zip(types) {
            ensure_fits(&source.name)?;
            let is_key = key.iter().any(|part| part.text == source.name);
            let implicit_default = match &target_type {
                // MySQL takes the first label, even in strict mode.
                TargetType::Enum(labels) if source.is_not_null => {
                    labels.first().cloned().map(ColumnDefault::Constant)
                }
                _ => None,
            };
            let mut column = SchemaColumn {
                name: source.name.clone(),
                data_type: match target_type {
                    TargetType::Named(name) | TargetType::Cast(name) => name,
                    TargetType::Enum(labels) => {
                        self.create_enum(&table.name, &source.name, &labels)
                    }
                },
                // Nothing may fill a column that was generated.
                is_not_null: is_key || (source.is_not_null && source.generated.is_none()),
                comment: source.comment.clone(),
                ..SchemaColumn::default()
            };

            let object = |kind| ObjectName::within(&original.name, kind, &source.name);
            if !is_key && nullable.contains(&&*source.name) {
                column.is_not_null = false;
                self.leave_out(object("NOT NULL"), "NULL takes the place of a zero date");
            }
            if matches!(&*column.data_type, "smallint" | "integer" | "bigint") {
                column.counter.clone_from(&source.counter);
            } else if source.counter.is_some() {
                self.leave_out(object("automatic key"), "its type is not an integer");
            }
            if let Some(default) = source
                .default
                .as_ref()
                .or(implicit_default.as_ref())
                .filter(|_| source.counter.is_none())
            {
                column.default = translate_default(default, &column.data_type, self.source.engine)
                    .map(ColumnDefault::Expression);
                if column.default.is_none() {
                    self.leave_out(
                        object("default for"),
                        format!("{default}. Set one with `ALTER TABLE … SET DEFAULT`"),
                    );
                }
            }
            self.remark_on_column(original, source, &column.data_type);
            table.columns.push(column);
        }

        self.list_unsigned(original);
        self.create_table(table);
        Ok(())
    }

    fn list_unsigned(&mut self, table: &SchemaTable) {
        let names: Vec<_> = table
            .columns
            .iter()
            .filter(|it| it.data_type.ends_with(" unsigned") || it.data_type.ends_with(" zerofill"))
            .filter(|it| it.counter.is_none())
            .map(|it| &*it.name)
            .collect();
        if self.source.engine == DatabaseEngine::Mysql && !names.is_empty() {
            let object = ObjectName::within(&table.name, "UNSIGNED", &names.join("`, `"));
            self.leave_out(object, "PostgreSQL also accepts negative numbers");
        }
    }

    fn remark_on_column(&mut self, table: &SchemaTable, column: &SchemaColumn, data_type: &str) {
        let object = |kind| ObjectName::within(&table.name, kind, &column.name);
        let declared = &column.data_type;

        if self.source.engine == DatabaseEngine::Sqlite {
            if let Some(collation) = &column.collation
                && !is_citext(data_type)
            {
                self.leave_out(object("collation for"), collation);
            }
        } else if (data_type == "text"
            && (declared.starts_with("set(") || declared.starts_with("enum(")))
            || (data_type == "bytea" && !declared.contains("blob") && !declared.contains("binary"))
        {
            self.note_change(
                object("column"),
                format!("it is `{data_type}` instead of `{declared}`"),
            );
        }
    }

    /// Plans an enum type, and returns its name.
    fn create_enum(&mut self, table: &TableName, column: &str, labels: &[String]) -> String {
        let name = TableName {
            schema: table.schema.clone(),
            name: self
                .names
                .take(&table.name, &format!("{}_{column}", table.name)),
        };
        let quoted = name.quoted();
        let labels: Vec<_> = labels.iter().map(|label| quote_string(label)).collect();
        let object = SchemaObject {
            kind: "enum type".to_owned(),
            name,
            ..SchemaObject::default()
        };

        let sql = format!("CREATE TYPE {quoted} AS ENUM ({})", labels.join(", "));
        self.plan.push(
            MigrationStage::Tables,
            ObjectName::of(&object),
            StepNeed::Essential,
            sql,
        );
        self.plan.expected.types.push(ObjectDefinition {
            kind: object.kind.clone(),
            name: object.name.clone(),
            definition: labels.join(", "),
        });
        self.plan.expected.objects.push(object);
        quoted
    }
}

/// Returns a default as PostgreSQL's SQL, if it has the same meaning there.
fn translate_default(
    default: &ColumnDefault,
    data_type: &str,
    engine: DatabaseEngine,
) -> Option<String> {
    let is_text = data_type == "text" || data_type.starts_with("character") || is_citext(data_type);
    let is_time = data_type.starts_with("time") || data_type == "date";
    let hex = |digits: &str| quote_string(&format!("\\x{digits}"));

    match default {
        // PostgreSQL has no zero dates, and would take `now` for the time of the migration.
        ColumnDefault::Constant(text) if is_time => {
            (text.contains(['-', ':']) && !is_zero(text)).then(|| quote_string(text))
        }
        ColumnDefault::Constant(text) if data_type == "bytea" => {
            let digits: Vec<_> = text.bytes().map(|byte| format!("{byte:02x}")).collect();
            Some(hex(&digits.concat()))
        }
        ColumnDefault::Constant(text) => (!text.contains('\0')).then(|| quote_string(text)),
        ColumnDefault::Expression(sql) => expression::translate_default(sql, engine)
            .map(|value| format!("CAST({value} AS {data_type})")),
        ColumnDefault::Hex(digits) if data_type == "bytea" => Some(hex(digits)),
        ColumnDefault::Now { part, is_utc } if is_time || is_text => {
            translate_clock(*part, *is_utc, data_type)
        }
        ColumnDefault::RandomUuid if is_text || data_type == "uuid" => {
            Some("gen_random_uuid()".to_owned())
        }
        _ => None,
    }
}

/// Reads the clock for a column of a date, time or text type.
fn translate_clock(part: ClockPart, is_utc: bool, data_type: &str) -> Option<String> {
    let clock = if is_utc {
        "(CURRENT_TIMESTAMP AT TIME ZONE 'UTC')"
    } else {
        "CURRENT_TIMESTAMP"
    };
    let has_zone = data_type.ends_with("with time zone");

    Some(match (data_type.split([' ', '(']).next()?, part) {
        ("date" | "timestamp", ClockPart::Time) | ("time", ClockPart::Date) => return None,
        ("timestamp", ClockPart::Date) if is_utc && has_zone => {
            "date_trunc('day', CURRENT_TIMESTAMP, 'UTC')".to_owned()
        }
        ("date", _) | ("timestamp", ClockPart::Date) if is_utc => format!("CAST({clock} AS date)"),
        ("date", _) | ("timestamp", ClockPart::Date) => "CURRENT_DATE".to_owned(),
        ("timestamp" | "time", _) if has_zone => "CURRENT_TIMESTAMP".to_owned(),
        ("timestamp" | "time", _) => clock.to_owned(),
        (_, ClockPart::Timestamp) => format!("to_char({clock}, 'YYYY-MM-DD HH24:MI:SS')"),
        (_, ClockPart::Date) => format!("to_char({clock}, 'YYYY-MM-DD')"),
        (_, ClockPart::Time) => format!("to_char({clock}, 'HH24:MI:SS')"),
    })
}
