//! Keeps generated columns computed, with a trigger.
//!
//! A generated column of PostgreSQL would have to exist before the rows, when nobody knows yet
//! whether its translated expression gives the same values.

use super::{Translation, expression, letter_case::is_citext};
use crate::{
    plan::{MigrationStage, ObjectName, StepNeed},
    schema::{DatabaseEngine, SchemaTable, TableName},
    token::{quote_name, quote_string, tokenize},
};

const COMPARISONS: [&str; 12] = [
    "=", "==", "<>", "!=", "<", "<=", ">", ">=", "IN", "BETWEEN", "CASE", "nullif",
];

impl Translation<'_> {
    /// Returns whether an expression that reproduces the loaded rows may yet give other values for new ones.
    pub(super) fn may_differ_later(
        &self,
        sql: &str,
        original: &SchemaTable,
        table: &SchemaTable,
    ) -> bool {
        let tokens = tokenize(sql, self.source.engine);
        let uses = |words: &[&str]| tokens.iter().any(|token| token.is_any(words));
        let makes_text = uses(&["concat", "concat_ws", "||"]);
        let divides = uses(&["/"]);
        let mut columns = tokens.iter().filter_map(|token| {
            original
                .column(&token.value)
                .zip(table.column(&token.value))
        });

        (makes_text && divides)
            || columns.any(|(source, copy)| {
                let ignores_case = source.collation.as_ref().is_some_and(|name| {
                    name.ends_with("_ci") || name.eq_ignore_ascii_case("NOCASE")
                });
                match copy.data_type.split([' ', '(']).next() {
                    Some("text" | "character") => ignores_case && uses(&COMPARISONS),
                    Some("boolean" | "real" | "double" | "timestamp") => makes_text,
                    Some("numeric") => divides && self.source.engine == DatabaseEngine::Sqlite,
                    _ => is_citext(&copy.data_type) && uses(&["replace"]),
                }
            })
    }

    pub(super) fn add_generated_columns(&mut self, original: &SchemaTable, table: &SchemaTable) {
        for (position, (source, column)) in original.columns.iter().zip(&table.columns).enumerate()
        {
            let Some(generated) = &source.generated else {
                continue;
            };
            let object = ObjectName::within(&original.name, "expression for", &source.name);
            let Some(expression) =
                expression::translate_value(generated, self.source.engine, table)
                    .filter(|_| !self.may_differ_later(generated, original, table))
            else {
                self.leave_out(object, format!("the column keeps its values, but is no longer computed as {generated}. Add a trigger that does so"));
                continue;
            };

            let name = table.name.quoted();
            let quoted = quote_name(&column.name);
            let function = TableName {
                schema: table.name.schema.clone(),
                name: self.names.take(
                    &table.name.name,
                    &format!("{}_{}_generated", table.name.name, column.name),
                ),
            }
            .quoted();
            let value = format!("CAST({expression} AS {})", column.data_type);
            let body = quote_string(&format!(
                "#variable_conflict use_column\nBEGIN SELECT {value} INTO NEW.{quoted} FROM (SELECT NEW.*) new_row; RETURN NEW; END"
            ));

            // I12: the check proves the translation on the loaded rows. Triggers fire in the order of their names.
            let sql = format!(
                "ALTER TABLE {name} ADD CONSTRAINT computed_as_at_the_source CHECK ({quoted} IS NOT DISTINCT FROM {value});\n\
                 ALTER TABLE {name} DROP CONSTRAINT computed_as_at_the_source;\n\
                 CREATE OR REPLACE FUNCTION {function}() RETURNS trigger LANGUAGE plpgsql AS {body};\n\
                 CREATE TRIGGER zz_generated_{position:04} BEFORE INSERT OR UPDATE ON {name} FOR EACH ROW EXECUTE FUNCTION {function}()"
            );
            self.note_change(
                object.clone(),
                "a trigger computes it, if that reproduces the loaded values",
            );
            self.plan
                .push(MigrationStage::Constraints, object, StepNeed::Portable, sql);
        }
    }
}
