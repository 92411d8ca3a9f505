//! Finds the values that PostgreSQL cannot hold in any type, before the target is changed.

use super::{Translation, column_type::probe, letter_case::is_citext};
use crate::{
    plan::ObjectName,
    schema::{DatabaseEngine, SchemaTable},
    session::{MigrationError, SchemaSession},
    token::backquote,
};

const NUL: &str = "it has a NUL character, which PostgreSQL's text cannot hold. To drop those, add `--to-option on_unsupported_value=drop_nul`, which also handles zero dates and nanoseconds";
const ZERO_DATE: &str = "it has a zero date, which PostgreSQL lacks. To store NULL instead, add `--to-option on_unsupported_value=set_null`";
const NANOSECONDS: &str = "it has a time that is finer than PostgreSQL's microseconds. To round those, add `--to-option on_unsupported_value=coerce`";

impl Translation<'_> {
    pub(super) async fn find_unfit_values(
        &mut self,
        session: &mut dyn SchemaSession,
        original: &SchemaTable,
        table: &SchemaTable,
    ) -> Result<(), MigrationError> {
        let mut probes = Vec::new();
        let mut obstacles = Vec::new();
        for column in &table.columns {
            if let Some((condition, reason)) = misfit(self.source.engine, &column.data_type) {
                probes.push(format!(
                    "max({})",
                    condition.replace('$', &backquote(&column.name))
                ));
                obstacles.push(
                    ObjectName::within(&original.name, "column", &column.name).remark(reason),
                );
            }
        }

        let found = probe(session, original, &probes).await?;
        self.plan.obstacles.extend(
            obstacles
                .into_iter()
                .zip(found)
                .filter_map(|(obstacle, is_found)| is_found.then_some(obstacle)),
        );
        Ok(())
    }
}

/// Returns the source's condition for a value that does not fit a type, where `$` stands for the column.
fn misfit(engine: DatabaseEngine, data_type: &str) -> Option<(&'static str, &'static str)> {
    let is_text = data_type == "text" || data_type.starts_with("character") || is_citext(data_type);
    let is_date = data_type == "date" || data_type.starts_with("timestamp");

    Some(match engine {
        DatabaseEngine::Mysql if is_text => (
            "instr(CAST(CONVERT($ USING utf8mb4) AS binary), x'00') > 0",
            NUL,
        ),
        DatabaseEngine::Mysql if is_date => ("year($) * month($) * dayofmonth($) = 0", ZERO_DATE),
        DatabaseEngine::Sqlite if is_text => ("instr($, char(0)) > 0", NUL),
        DatabaseEngine::Sqlite if data_type.starts_with("time") => (
            "$ GLOB '*:*.[0-9][0-9][0-9][0-9][0-9][0-9][0-9]*' AND ltrim(substr($, instr($, '.') + 7), '0') GLOB '[1-9]*'",
            NANOSECONDS,
        ),
        _ => return None,
    })
}
