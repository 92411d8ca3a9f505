//! The statements of a migration, by stage, and what it leaves out.

use std::{collections::BTreeMap, fmt};

use serde::{Deserialize, Serialize};

use crate::schema::{DatabaseEngine, DatabaseSchema, SchemaObject, TableName};

/// When a statement runs. Every statement can be repeated, so a stage resumes from its start.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum MigrationStage {
    /// Before the rows: the tables, what they need, and the keys that identify their rows.
    Tables,
    /// After the rows, also while changes are applied: the indexes that refuse no row.
    Indexes,
    /// After the last change: everything that refuses or changes rows, and the sequences' values.
    Constraints,
    /// After all else has succeeded: row-level security, which can hide rows even from their owner,
    /// and the database's settings and privileges.
    Final,
}

/// The DDL that recreates a schema.
#[derive(Clone, Debug, Default)]
pub struct MigrationPlan {
    pub(crate) engine: DatabaseEngine,
    pub(crate) steps: Vec<MigrationStep>,
    /// The schema that the target has afterward.
    pub(crate) expected: DatabaseSchema,
    /// Whether it comes from another engine, so that the target spells its expressions differently.
    pub(crate) is_translated: bool,
    /// The objects that are not carried over.
    pub left_out: Vec<ObjectRemark>,
    /// The objects that are carried over in a form that the application may notice.
    pub changed: Vec<ObjectRemark>,
    /// The objects because of which the migration must not start.
    pub obstacles: Vec<ObjectRemark>,
}

#[derive(Clone, Debug)]
pub(crate) struct MigrationStep {
    pub(crate) stage: MigrationStage,
    pub(crate) object: ObjectName,
    pub(crate) need: StepNeed,
    /// Assignments of the session's variables that the statement relies on.
    pub(crate) settings: Vec<String>,
    /// A query that returns a row if the target has the object, for a statement that would overwrite it.
    pub(crate) existence_query: Option<String>,
    pub(crate) sql: String,
}

/// Which refusals of a statement leave its object out, instead of failing the migration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StepNeed {
    /// None.
    Essential,
    /// That it names something that was left out.
    Required,
    /// That it needs a privilege, or may depend on something that was left out.
    Privileged,
    /// Also that it names a role, a privilege or a value that the target's server lacks.
    NamesRoles,
    /// Any that is about the definition, because the source's engine allows what the target's does not.
    Portable,
}

/// Identifies an object for the user.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ObjectName {
    kind: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    name: String,
    /// The table that it belongs to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    table: Option<String>,
}

/// Something that the user should know about an object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObjectRemark {
    #[serde(flatten)]
    pub(crate) object: ObjectName,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    reason: String,
}

impl MigrationPlan {
    /// Returns the number of statements in a stage.
    pub fn count(&self, stage: MigrationStage) -> usize {
        self.steps_of(stage).count()
    }

    /// Returns the statements as a script for the target's own client.
    pub fn script(&self) -> String {
        let mut script = String::new();
        let mut settings: &[String] = &[];
        for (stage, title) in [
            (MigrationStage::Tables, "Before the rows"),
            (MigrationStage::Indexes, "After the rows"),
            (MigrationStage::Constraints, "After the last change"),
            (MigrationStage::Final, "At the very end"),
        ] {
            if self.count(stage) > 0 {
                script += &format!("-- {title}\n\n");
            }
            for step in self.steps_of(stage) {
                for setting in step.settings.iter().filter(|it| !settings.contains(it)) {
                    script += &format!("SET {setting};\n");
                }
                settings = &step.settings;

                let sql = step.sql.trim().trim_end_matches(';');
                if self.engine == DatabaseEngine::Mysql && sql.contains(';') {
                    script += &format!("DELIMITER ;;\n{sql}\n;;\nDELIMITER ;\n\n");
                } else {
                    script += &format!("{sql};\n\n");
                }
            }
        }
        script
    }

    /// Adds an obstacle for each table whose changes cannot be followed.
    pub fn require_change_log(&mut self) {
        for table in self.expected.tables.iter().filter(|it| it.is_unlogged) {
            let reason = "it is UNLOGGED, so `--follow` cannot see its changes. Run `ALTER TABLE … SET LOGGED`, \
                or leave it out with `--from-option exclude_tables=…`";
            self.obstacles
                .push(ObjectName::new("table", &table.name).remark(reason));
        }
    }

    /// Returns whether the target is to have a table.
    pub fn has_table(&self, name: &TableName) -> bool {
        self.expected.table(name).is_some()
    }

    /// Returns whether a table has partitions, and may thus get more.
    pub fn has_partitions(&self) -> bool {
        self.engine == DatabaseEngine::Postgres
            && self
                .expected
                .tables
                .iter()
                .flat_map(|table| &table.traits)
                .any(|property| property.starts_with("partition"))
    }

    /// Returns whether the user has selected only some of the source's tables.
    pub(crate) fn is_partial(&self) -> bool {
        self.expected.unselected.iter().any(|name| {
            let table = ObjectName::new("table", name);
            !self.left_out.iter().any(|remark| remark.object == table)
        })
    }

    /// Lists MySQL's tables that only link to rows elsewhere, and returns the schema without them. A
    /// copy of one would write to the same rows, and its definition may hold a password (I10, I11).
    pub(crate) fn leave_out_links(&mut self, mut source: DatabaseSchema) -> DatabaseSchema {
        let links: Vec<_> = source.foreign_tables().cloned().collect();
        for name in &links {
            let reason = "its engine links to rows that are stored elsewhere";
            self.left_out
                .push(ObjectName::new("table", name).remark(reason));
        }
        source.select(|table| !links.contains(table));
        source
    }

    /// Lists what the source may have without showing it.
    pub(crate) fn list_hidden(&mut self, source: &DatabaseSchema) {
        for (kind, privilege) in &source.hidden {
            let reason =
                format!("any that exist are hidden, because the source's user lacks `{privilege}`");
            self.left_out.push(ObjectName::new(kind, "").remark(reason));
        }

        for table in &source.tables {
            for column in &table.garbled_columns {
                let reason =
                    "the source may show `?` for an emoji in its labels or default. Check them";
                let object = ObjectName::within(&table.name, "column", column);
                self.changed.push(object.remark(reason));
            }
        }
    }

    pub(crate) fn steps_of(&self, stage: MigrationStage) -> impl Iterator<Item = &MigrationStep> {
        self.steps.iter().filter(move |step| step.stage == stage)
    }

    pub(crate) fn push(
        &mut self,
        stage: MigrationStage,
        object: ObjectName,
        need: StepNeed,
        sql: String,
    ) {
        self.steps.push(MigrationStep {
            stage,
            object,
            need,
            settings: Vec::new(),
            existence_query: None,
            sql,
        });
    }
}

impl ObjectName {
    pub(crate) fn new(kind: &str, name: impl fmt::Display) -> Self {
        Self {
            kind: kind.to_owned(),
            name: name.to_string(),
            table: None,
        }
    }

    /// Names something that belongs to a table.
    pub(crate) fn within(table: &TableName, kind: &str, name: &str) -> Self {
        Self {
            table: Some(table.to_string()),
            ..Self::new(kind, name)
        }
    }

    pub(crate) fn of(object: &SchemaObject) -> Self {
        Self {
            table: object.table.as_ref().map(TableName::to_string),
            ..Self::new(&object.kind, &object.name)
        }
    }

    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    pub(crate) fn kind(&self) -> &str {
        &self.kind
    }

    /// Returns whether this is the other object, or the table that it belongs to.
    pub(crate) fn covers(&self, other: &Self) -> bool {
        self == other || (self.kind == "table" && other.table.as_ref() == Some(&self.name))
    }

    pub(crate) fn remark(self, reason: impl Into<String>) -> ObjectRemark {
        ObjectRemark {
            object: self,
            reason: reason.into(),
        }
    }
}

/// Returns a line for each remark, except that many with the same reason share one.
pub fn summarize(remarks: &[ObjectRemark]) -> Vec<String> {
    const SEPARATE_MAX: usize = 10;
    const EXAMPLES: usize = 3;

    let mut groups: BTreeMap<_, Vec<&ObjectName>> = BTreeMap::new();
    for remark in remarks {
        groups
            .entry((&remark.object.kind, &remark.reason))
            .or_default()
            .push(&remark.object);
    }
    groups.retain(|_, objects| objects.len() > SEPARATE_MAX);

    let grouped = groups.iter().map(|((_, reason), objects)| {
        let examples: Vec<_> = objects[..EXAMPLES]
            .iter()
            .map(ToString::to_string)
            .collect();
        let line = format!(
            "{}, and {} more (`--output json` lists all)",
            examples.join(", "),
            objects.len() - EXAMPLES
        );
        if reason.is_empty() {
            line
        } else {
            format!("{line}: {reason}")
        }
    });
    let separate = remarks
        .iter()
        .filter(|remark| !groups.contains_key(&(&remark.object.kind, &remark.reason)));
    grouped.chain(separate.map(ToString::to_string)).collect()
}

impl fmt::Display for ObjectName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.kind)?;
        if !self.name.is_empty() {
            write!(f, " `{}`", self.name)?;
        }
        match &self.table {
            Some(table) => write!(f, " of `{table}`"),
            None => Ok(()),
        }
    }
}

impl fmt::Display for ObjectRemark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &*self.reason {
            "" => write!(f, "{}", self.object),
            reason => write!(f, "{}: {reason}", self.object),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_remarks_do_not_hide_the_others() {
        let remarks: Vec<_> = (0..175)
            .map(|number| {
                ObjectName::new(if number < 4 { "trigger" } else { "UNSIGNED" }, number)
                    .remark("why")
            })
            .collect();

        let lines = summarize(&remarks);
        assert!(lines[0].contains("and 168 more"), "{lines:?}");
        assert_eq!(lines[4..], ["trigger `3`: why"]);
    }
}
