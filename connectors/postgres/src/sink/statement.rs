//! SQL statements of the single-table sink.

use super::{
    PostgresOperationMode,
    target::{IS_DELETE, NUMBER, PRESENT, PgTargetColumn, PgTargetTable},
};
use crate::name::quoted;

/// The staging table, into which rows are copied before they are merged.
const STAGING: &str = "pg_temp.hermod_staging";

impl PgTargetTable {
    /// Returns a comma-separated list of column names.
    fn names(&self, include: impl Fn(&PgTargetColumn) -> bool) -> String {
        self.join_columns(", ", include, |_, name, _| name.to_owned())
    }

    /// Joins one SQL fragment per selected column, built from the column's index, quoted name and
    /// definition.
    fn join_columns(
        &self,
        separator: &str,
        include: impl Fn(&PgTargetColumn) -> bool,
        render: impl Fn(usize, &str, &PgTargetColumn) -> String,
    ) -> String {
        let columns = self.columns.iter().enumerate();
        let columns = columns.filter(|(_, column)| include(column));
        let fragments = columns.map(|(index, column)| render(index, &quoted(&column.name), column));
        fragments.collect::<Vec<_>>().join(separator)
    }

    /// Returns the COPY directly into the target table.
    pub(crate) fn copy_sql(&self) -> String {
        format!("COPY {} ({}) FROM STDIN", self.table, self.names(|_| true))
    }

    /// Returns the statement that creates the staging table. It has the target's columns with their
    /// types and collations, plus the row's index in the batch, a delete flag, and a bitmap of
    /// present fields. It is emptied on every commit.
    pub(crate) fn create_staging_sql(&self) -> String {
        // Cast domains to their base type: a domain may reject NULL, which here marks a value that
        // is not written.
        let columns = self.join_columns(
            ", ",
            |_| true,
            |_, name, column| format!("{name}::{} AS {name}", column.type_name),
        );
        format!(
            "CREATE TEMP TABLE hermod_staging ON COMMIT DELETE ROWS AS \
             SELECT {columns}, 0::bigint AS {NUMBER}, false AS {IS_DELETE}, ''::varbit AS {PRESENT} \
             FROM {} WITH NO DATA",
            self.table
        )
    }

    /// Returns the COPY into the staging table.
    pub(crate) fn copy_staging_sql(&self) -> String {
        let names = self.names(|_| true);
        let present = if self.keeps_missing {
            format!(", {PRESENT}")
        } else {
            String::new()
        };
        format!("COPY {STAGING} ({names}, {NUMBER}, {IS_DELETE}{present}) FROM STDIN")
    }

    /// Returns the start of an INSERT. Values for identity columns override the generated ones.
    fn insert_sql(&self) -> String {
        let overriding = if self.columns.iter().any(|column| column.is_identity_always) {
            " OVERRIDING SYSTEM VALUE"
        } else {
            ""
        };
        format!(
            "INSERT INTO {} ({}){overriding}",
            self.table,
            self.names(|_| true)
        )
    }

    /// Returns the statement that merges staged rows into the table. The last row per key wins.
    /// Rows are written in key order, so that two writers cannot deadlock.
    pub(crate) fn merge_sql(&self) -> String {
        let insert = self.insert_sql();
        if self.mode == PostgresOperationMode::Insert {
            let values = self.join_columns(
                ", ",
                |_| true,
                |index, name, column| match &column.default {
                    Some(default) if self.keeps_missing => {
                        format!(
                            "CASE WHEN {} THEN {name} ELSE {default} END",
                            is_present_sql(index)
                        )
                    }
                    _ => name.to_owned(),
                },
            );
            return format!("{insert} SELECT {values} FROM {STAGING} ORDER BY {NUMBER}");
        }
        let (names, keys) = (self.names(|_| true), self.names(|column| column.is_key));
        let set = self.join_columns(", ", is_updatable, |_, name, _| {
            format!("{name} = EXCLUDED.{name}")
        });
        let action = if set.is_empty() {
            "DO NOTHING".to_owned()
        } else {
            format!("DO UPDATE SET {set}")
        };
        format!(
            "{insert} SELECT {names} FROM ({}) s WHERE NOT {IS_DELETE} ON CONFLICT ({keys}) {action}",
            self.last_per_key_sql()
        )
    }

    /// Returns the statement that deletes the keys whose last staged row is a delete. If missing
    /// fields leave columns unchanged, it also deletes keys that are reinserted later, so that no
    /// old values survive.
    pub(crate) fn delete_sql(&self) -> String {
        let keys = self.names(|column| column.is_key);
        let staged = if self.keeps_missing {
            format!("SELECT DISTINCT {keys}, {IS_DELETE} FROM {STAGING} WHERE {IS_DELETE}")
        } else {
            self.last_per_key_sql()
        };
        let join_condition = self.join_columns(
            " AND ",
            |column| column.is_key,
            |_, name, _| format!("t.{name} = s.{name}"),
        );
        let table = &self.table;
        format!("DELETE FROM {table} t USING ({staged}) s WHERE s.{IS_DELETE} AND {join_condition}")
    }

    fn last_per_key_sql(&self) -> String {
        let keys = self.names(|column| column.is_key);
        format!("SELECT DISTINCT ON ({keys}) * FROM {STAGING} ORDER BY {keys}, {NUMBER} DESC")
    }

    /// Returns the statement that merges staged rows with missing fields, with the same result as
    /// applying them one by one.
    ///
    /// The rows of each key are folded into one that has, for each column, the last value present
    /// after the last delete. For an existing key, columns without a value stay unchanged; a new
    /// row gets their defaults. (`ON CONFLICT` cannot do this, because it requires a value for
    /// every NOT NULL column even when it only updates.) A row that has no value for a
    /// server-generated key is always new.
    pub(crate) fn fold_sql(&self) -> String {
        let table = &self.table;
        let keys = self.names(|column| column.is_key);
        let is_new = self.join_columns(
            " OR ",
            |column| column.is_key,
            |index, _, _| format!("NOT {}", is_present_sql(index)),
        );
        let group = format!("{keys}, CASE WHEN {is_new} THEN {NUMBER} END");
        let folded = self.join_columns(", ", |_| true, |index, name, column| {
            if column.is_key {
                return format!("{name} AS v{index}, bool_and({}) AS h{index}", is_present_sql(index));
            }
            // Aggregate arrays as text, because `array_agg` would build a multidimensional array.
            let (to_text, from_text) = if column.element.is_some() {
                ("::text", format!("::{}", column.type_name))
            } else {
                ("", String::new())
            };
            let is_present = is_present_sql(index);
            format!(
                "(array_agg({name}{to_text} ORDER BY {NUMBER} DESC) FILTER (WHERE {is_present}))[1]{from_text} AS v{index}, \
                 bool_or({is_present}) AS h{index}"
            )
        });
        let join_condition = self.join_columns(
            " AND ",
            |column| column.is_key,
            |index, name, _| format!("t.{name} = f.v{index}"),
        );
        let set = self.join_columns(", ", is_updatable, |index, name, _| {
            format!("{name} = CASE WHEN f.h{index} THEN f.v{index} ELSE t.{name} END")
        });
        let update = if set.is_empty() {
            String::new()
        } else {
            format!(
                ", updated AS (UPDATE {table} t SET {set} FROM folded f WHERE {join_condition})"
            )
        };
        let values = self.join_columns(
            ", ",
            |_| true,
            |index, _, column| match &column.default {
                Some(default) => format!("CASE WHEN f.h{index} THEN f.v{index} ELSE {default} END"),
                None => format!("f.v{index}"),
            },
        );
        let order = self.join_columns(
            ", ",
            |column| column.is_key,
            |index, _, _| format!("f.v{index}"),
        );
        format!(
            "WITH staged AS (SELECT *, max({NUMBER}) FILTER (WHERE {IS_DELETE}) OVER (PARTITION BY {keys}) AS _hermod_gone \
             FROM {STAGING}), \
             folded AS (SELECT {folded}, min({NUMBER}) AS n FROM staged \
             WHERE NOT {IS_DELETE} AND {NUMBER} > COALESCE(_hermod_gone, -1) GROUP BY {group}){update} \
             {} SELECT {values} FROM folded f WHERE NOT EXISTS (SELECT FROM {table} t WHERE {join_condition}) ORDER BY {order}, f.n",
            self.insert_sql()
        )
    }
}

/// Returns the SQL condition that a staged row has the field for a column.
fn is_present_sql(index: usize) -> String {
    format!("({PRESENT} IS NULL OR get_bit({PRESENT}, {index}) = 1)")
}

/// Returns whether a column is updated when its row already exists.
fn is_updatable(column: &PgTargetColumn) -> bool {
    !column.is_key && !column.is_identity_always
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::sink::{PostgresOptions, target::columns};

    fn target(config: serde_json::Value) -> PgTargetTable {
        let config: PostgresOptions = serde_json::from_value(config).unwrap();
        PgTargetTable {
            table: "\"s\".\"t\"".to_owned(),
            offset_table: String::new(),
            columns: columns(&config),
            mode: config.operation_mode,
            keeps_missing: true,
            supports_copy: true,
        }
    }

    #[test]
    fn upsert_conflicts_only_on_configured_key() {
        let sql = target(json!({"host": "h", "table": "s.t"})).merge_sql();
        assert!(
            sql.ends_with("ON CONFLICT (\"id\") DO UPDATE SET \"data\" = EXCLUDED.\"data\""),
            "{sql}"
        );
    }

    #[test]
    fn upsert_of_key_only_columns_does_nothing_on_conflict() {
        let target = target(json!({"host": "h", "table": "t", "columns": [
            {"source_field": "a", "target_column": "a", "is_primary_key": true},
            {"source_field": "b", "target_column": "b", "is_primary_key": true},
        ]}));
        let sql = target.merge_sql();
        assert!(
            sql.ends_with("ON CONFLICT (\"a\", \"b\") DO NOTHING"),
            "{sql}"
        );
        assert!(!target.fold_sql().contains("UPDATE"));
    }
}
