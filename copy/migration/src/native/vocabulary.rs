//! Replaces the SQL modes and collations that MySQL has and MariaDB lacks, or the other way around.

use std::collections::{BTreeMap, HashMap};

use crate::{
    plan::{ObjectName, ObjectRemark},
    schema::{CheckConstraint, DatabaseEngine, SchemaTable},
    session::{MigrationError, SchemaSession},
    token::{backquote, tokenize},
};

/// Asks the target's server what it knows. This changes only the settings of its session.
pub(super) struct TargetVocabulary<'a> {
    session: &'a mut dyn SchemaSession,
    /// Whether the server accepts each assignment that was tried.
    accepted: HashMap<String, bool>,
    changes: BTreeMap<ObjectName, String>,
}

impl<'a> TargetVocabulary<'a> {
    pub(super) fn new(session: &'a mut dyn SchemaSession) -> Self {
        Self {
            session,
            accepted: HashMap::new(),
            changes: BTreeMap::new(),
        }
    }

    pub(super) fn into_remarks(self) -> impl Iterator<Item = ObjectRemark> + use<> {
        self.changes
            .into_iter()
            .map(|(object, reason)| object.remark(reason))
    }

    /// Returns a mode without the flags that the target lacks.
    pub(super) async fn sql_mode(&mut self, mode: &str) -> Result<String, MigrationError> {
        let mut kept = Vec::new();
        for flag in mode.split_terminator(',') {
            if self.accepts("sql_mode", flag).await? {
                kept.push(flag);
            } else {
                self.changes.insert(
                    ObjectName::new("SQL mode", flag),
                    "the target lacks it, so stored programs run without it".to_owned(),
                );
            }
        }
        Ok(kept.join(","))
    }

    /// Returns the collation itself, or the nearest that the target has.
    pub(super) async fn collation(&mut self, name: &str) -> Result<String, MigrationError> {
        let (charset, _) = name.split_once('_').unwrap_or_default();
        let fallback = if name.ends_with("_ci") {
            "unicode_520_ci"
        } else {
            "bin"
        };
        let candidates = [
            name.to_owned(),
            // MySQL's newer collations do not ignore trailing spaces.
            name.replace("_0900_bin", "_nopad_bin")
                .replace("_0900_", "_uca1400_nopad_"),
            name.replace("_nopad_", "_").replace("_uca1400_", "_0900_"),
            format!("{charset}_{fallback}"),
        ];

        for candidate in candidates {
            if self.accepts("collation_connection", &candidate).await? {
                if candidate != name {
                    let reason = format!(
                        "the target lacks it and uses `{candidate}`, which can compare some text differently"
                    );
                    self.changes
                        .insert(ObjectName::new("collation", name), reason);
                }
                return Ok(candidate);
            }
        }
        Ok(name.to_owned())
    }

    /// Replaces the collations that a statement names.
    pub(super) async fn statement(&mut self, sql: &str) -> Result<String, MigrationError> {
        let mut tokens = tokenize(sql, DatabaseEngine::Mysql);
        tokens.retain(|token| !token.is("="));

        let mut statement = sql.to_owned();
        for pair in tokens.windows(2).rev() {
            let name = &pair[1];
            if pair[0].is("COLLATE") {
                let collation = self.collation(&name.value).await?;
                if collation != name.value {
                    statement.replace_range(name.start..name.end, &collation);
                }
            }
        }
        Ok(statement)
    }

    /// Changes a table's description to what the target will make of it.
    pub(super) async fn table(
        &mut self,
        table: &mut SchemaTable,
        is_mariadb: bool,
    ) -> Result<(), MigrationError> {
        for column in &mut table.columns {
            if let Some(collation) = &mut column.collation {
                *collation = self.collation(collation).await?;
            }

            if is_mariadb && column.data_type == "json" {
                "longtext".clone_into(&mut column.data_type);
                column.collation = Some("utf8mb4_bin".to_owned());
                table.checks.push(CheckConstraint {
                    name: column.name.clone(),
                    expression: format!("json_valid({})", backquote(&column.name)),
                    is_not_valid: false,
                });
                self.changes.insert(
                    ObjectName::new("type", "json"),
                    "in MariaDB, it is `longtext` with a check".to_owned(),
                );
            }
        }
        Ok(())
    }

    async fn accepts(&mut self, variable: &str, value: &str) -> Result<bool, MigrationError> {
        let sql = format!("SET {variable} = {}", backquote(value));
        if let Some(is_accepted) = self.accepted.get(&sql) {
            return Ok(*is_accepted);
        }

        let is_accepted = match self.session.run(&sql).await {
            Ok(_) => true,
            Err(error) if error.code.is_some() => false,
            Err(error) => return Err(error.into()),
        };
        self.accepted.insert(sql, is_accepted);
        Ok(is_accepted)
    }
}
