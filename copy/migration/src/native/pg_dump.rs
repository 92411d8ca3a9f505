//! Plans a migration within PostgreSQL from `pg_dump`'s pre-data and post-data sections.

use std::{
    collections::HashMap,
    env,
    path::{Path, PathBuf},
    process::Stdio,
};

use tokio::process::Command;

use super::{
    dump_script::{DumpEntry, split_entries},
    privileges,
};
use crate::{
    catalog::OFFSET_TABLE,
    plan::{MigrationPlan, MigrationStage, MigrationStep, ObjectName, StepNeed},
    schema::{DatabaseSchema, IndexRole, SchemaTable, TableName},
    session::MigrationError,
    token::quote_name,
};

const ARGUMENTS: [&str; 7] = [
    "--no-owner",
    "--no-publications",
    "--no-subscriptions",
    "--no-blobs",
    "--no-password",
    "--encoding=UTF8",
    "--lock-wait-timeout=30000",
];

/// The kinds of object that are never carried over, with the reason.
const NEVER_CARRIED: [(&str, &str); 4] = [
    ("publication", "replication is not migrated"),
    ("subscription", "replication is not migrated"),
    ("user mapping", "it may hold a password"),
    ("large objects", "copy them with `pg_dump --large-objects`"),
];

/// A `pg_dump` that can read a certain source.
pub struct PgDump {
    path: PathBuf,
}

/// The name and stage of each key, index and constraint, by its schema and its name in a dump.
type KnownEntries = HashMap<(String, String), (ObjectName, MigrationStage)>;

impl PgDump {
    /// Finds the program at `location`, which is a file or a directory, or else on the `PATH`.
    pub async fn find(
        location: Option<&Path>,
        source: &DatabaseSchema,
    ) -> Result<Self, MigrationError> {
        let needed = source.version;
        let candidates = match location {
            Some(directory) if directory.is_dir() => vec![directory.join("pg_dump")],
            Some(file) => vec![Path::new(".").join(file)],
            None => env::split_paths(&env::var_os("PATH").unwrap_or_default())
                .filter(|directory| !directory.as_os_str().is_empty())
                .map(|directory| directory.join("pg_dump"))
                .collect(),
        };

        let mut first_error = None;
        for path in candidates.into_iter().filter(|path| path.is_file()) {
            let program = Self { path };
            let error = match program.version().await {
                Ok(found) if found >= needed => return Ok(program),
                Ok(found) => MigrationError::DumpTooOld {
                    path: program.path,
                    found,
                    needed,
                },
                Err(error) => error,
            };
            first_error.get_or_insert(error);
        }

        let place = location.map_or("on the `PATH`".to_owned(), |it| {
            format!("at `{}`", it.display())
        });
        Err(first_error.unwrap_or(MigrationError::DumpMissing { place, needed }))
    }

    /// Dumps the selected tables of `source`, and all objects that belong to no table. `login` has
    /// libpq's environment variables.
    pub async fn plan(
        &self,
        login: &[(&str, String)],
        source: DatabaseSchema,
        target: &DatabaseSchema,
        has_grants: bool,
    ) -> Result<MigrationPlan, MigrationError> {
        let mut arguments: Vec<_> = ARGUMENTS.map(str::to_owned).into();
        arguments.push(format!("--exclude-table=*.{OFFSET_TABLE}"));
        for table in &source.unselected {
            arguments.push(format!("--exclude-table={}", table.quoted()));
        }
        // From version 18, it reads a sequence's value even for the sections that have no data.
        for sequence in &source.unreadable_sequences {
            arguments.push(format!("--exclude-table-data={}", sequence.quoted()));
        }

        let mut plan = MigrationPlan::default();
        let known = known_entries(&source);
        for (section, stage) in [
            ("--section=pre-data", MigrationStage::Tables),
            ("--section=post-data", MigrationStage::Constraints),
        ] {
            let arguments = [&arguments[..], &[section.to_owned()]].concat();
            for entry in split_entries(&self.run(&arguments, login).await?) {
                if entry.kind.ends_with("ACL") {
                    privileges::add_postgres_acl(&mut plan, &entry, has_grants);
                } else {
                    add_entry(&mut plan, entry, stage, &known, target);
                }
            }
        }

        privileges::add_postgres_database(
            &mut plan,
            &source.database,
            &target.database,
            has_grants,
        );
        privileges::list_owners(&mut plan, &source);
        fill_new_partitions(&mut plan, &source, target);
        for object in &source.objects {
            if let Some((_, reason)) = NEVER_CARRIED.iter().find(|(kind, _)| *kind == object.kind) {
                plan.left_out.push(ObjectName::of(object).remark(*reason));
            }
        }
        // Without statistics, the application's first queries get bad plans.
        for table in source.tables.iter().filter(|table| !table.is_foreign) {
            let object = ObjectName::within(&table.name, "statistics", "");
            let sql = format!("ANALYZE {}", table.name.quoted());
            plan.push(MigrationStage::Indexes, object, StepNeed::Required, sql);
        }
        plan.expected = source;
        if plan.is_partial() && !has_grants {
            privileges::list_schema_revocations(&mut plan);
        }
        Ok(plan)
    }

    /// Reads the major version from a line such as `pg_dump (PostgreSQL) 15.4 (Debian 15.4-1)`.
    async fn version(&self) -> Result<u32, MigrationError> {
        let line = self.run(&["--version".to_owned()], &[]).await?;
        line.split(|c: char| !c.is_ascii_digit())
            .find_map(|number| number.parse().ok())
            .ok_or_else(|| MigrationError::DumpFailed(format!("its version is `{}`", line.trim())))
    }

    async fn run(
        &self,
        arguments: &[String],
        login: &[(&str, String)],
    ) -> Result<String, MigrationError> {
        let mut command = Command::new(&self.path);
        // Hermod ignores libpq's variables, which could name another database.
        for (name, _) in env::vars_os() {
            if name.as_encoded_bytes().starts_with(b"PG") {
                command.env_remove(name);
            }
        }

        let output = command
            .args(arguments)
            .envs(login.iter().map(|(name, value)| (name, value)))
            .stdin(Stdio::null())
            .kill_on_drop(true)
            .output()
            .await
            .map_err(|source| MigrationError::DumpUnusable {
                path: self.path.clone(),
                source,
            })?;
        if !output.status.success() {
            let message = String::from_utf8_lossy(&output.stderr);
            return Err(MigrationError::DumpFailed(format!(
                "{} ({})",
                message.trim(),
                output.status
            )));
        }
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }
}

/// Moves the rows of a new partition out of the default one, where they went while it was followed.
fn fill_new_partitions(plan: &mut MigrationPlan, source: &DatabaseSchema, target: &DatabaseSchema) {
    let is_attached = |name: &TableName| {
        target
            .table(name)
            .is_some_and(|table| !table.partition_of.is_empty())
    };

    for table in source
        .tables
        .iter()
        .filter(|table| !is_attached(&table.name))
    {
        let attachment = ObjectName::new("table attach", &table.name);
        let Some(default) = table
            .default_partition
            .as_ref()
            .filter(|default| is_attached(&default.table))
        else {
            continue;
        };
        let Some(index) = plan.steps.iter().position(|step| step.object == attachment) else {
            continue;
        };

        let columns: Vec<_> = table
            .columns
            .iter()
            .filter(|column| column.generated.is_none())
            .map(|column| quote_name(&column.name))
            .collect();
        let mut step = plan.steps[index].clone();
        step.object = ObjectName::new("table", &table.name);
        step.need = StepNeed::Essential;
        if reacts_to_deletes(target, table, &default.table) {
            step.settings
                .push("session_replication_role = replica".to_owned());
        }
        step.settings
            .push("standard_conforming_strings = on".to_owned());
        // The attachment is in the same transaction, so that the rows never leave their table.
        step.sql = format!(
            "WITH moved AS (DELETE FROM {} WHERE {} RETURNING {3})\nINSERT INTO {} ({3}) OVERRIDING SYSTEM VALUE TABLE moved;\n{4}",
            default.table.quoted(),
            default.condition,
            table.name.quoted(),
            columns.join(", "),
            step.sql
        );

        // Its own partitions must be attached before it can take rows.
        let inner: Vec<_> = source
            .tables
            .iter()
            .filter(|it| it.partition_of.contains(&table.name))
            .map(|it| ObjectName::new("table attach", &it.name))
            .collect();
        let mut steps: Vec<_> = plan
            .steps
            .extract_if(index.., |step| inner.contains(&step.object))
            .collect();
        steps.push(step);
        plan.steps.splice(index..index, steps);
    }
}

/// Returns whether moving rows to a partition would set off a foreign key or a trigger.
fn reacts_to_deletes(
    target: &DatabaseSchema,
    partition: &SchemaTable,
    default: &TableName,
) -> bool {
    let referenced = target
        .tables
        .iter()
        .flat_map(|table| &table.foreign_keys)
        .map(|key| &key.parent);
    let with_triggers = target
        .objects
        .iter()
        .filter(|object| object.kind == "trigger")
        .filter_map(|object| object.table.as_ref());

    referenced
        .chain(with_triggers)
        .any(|table| table == default || partition.partition_of.contains(table))
}

fn known_entries(source: &DatabaseSchema) -> KnownEntries {
    let mut known = KnownEntries::new();
    for table in &source.tables {
        let mut add = |kind: &str, name: &str, stage, is_index| {
            let entry = (ObjectName::within(&table.name, kind, name), stage);
            let schema = &table.name.schema;
            if is_index {
                known.insert((schema.clone(), name.to_owned()), entry.clone());
            }
            known.insert(
                (schema.clone(), format!("{} {name}", table.name.name)),
                entry,
            );
        };

        for index in &table.indexes {
            let identifies_rows = index.role == IndexRole::PrimaryKey || index.is_replica_identity;
            let stage = match index.role {
                _ if identifies_rows => MigrationStage::Tables,
                IndexRole::Plain => MigrationStage::Indexes,
                _ => MigrationStage::Constraints,
            };
            add(index.role.noun(), &index.name, stage, true);
        }
        for key in &table.foreign_keys {
            add("foreign key", &key.name, MigrationStage::Constraints, false);
        }
        for check in &table.checks {
            add("check", &check.name, MigrationStage::Constraints, false);
        }
    }
    known
}

fn add_entry(
    plan: &mut MigrationPlan,
    mut entry: DumpEntry,
    section_stage: MigrationStage,
    known: &KnownEntries,
    target: &DatabaseSchema,
) {
    let name = TableName::from((entry.schema, entry.name));
    let mut object = ObjectName::new(&entry.kind.to_lowercase(), &name);
    let mut stage = section_stage;
    let need = match &*entry.kind {
        "USER MAPPING" => return,
        "TABLE" => {
            // I3: the loaded rows must survive a crash until they are verified.
            if let Some(rest) = entry.sql.strip_prefix("CREATE UNLOGGED ") {
                entry.sql = format!("CREATE {rest}");
                let sql = format!("ALTER TABLE {} SET UNLOGGED", name.quoted());
                plan.push(
                    MigrationStage::Constraints,
                    object.clone(),
                    StepNeed::Essential,
                    sql,
                );
            }
            StepNeed::Essential
        }
        "FOREIGN TABLE" => {
            object = ObjectName::new("table", &name);
            StepNeed::Privileged
        }
        "INDEX" | "INDEX ATTACH" | "CONSTRAINT" | "FK CONSTRAINT" | "CHECK CONSTRAINT" => {
            if let Some(found) = known.get(&(name.schema, name.name)) {
                object = found.0.clone();
                stage = found.1;
            }
            StepNeed::Required
        }
        "ROW SECURITY" => {
            stage = MigrationStage::Final;
            StepNeed::Privileged
        }
        "POLICY" => StepNeed::NamesRoles,
        _ => StepNeed::Privileged,
    };

    let mut tablespace = "''".to_owned();
    match entry.tablespace {
        Some(name) if target.tablespaces.contains(&name) => tablespace = quote_name(&name),
        Some(name) => {
            let reason =
                format!("it is in the default tablespace, because `{name}` is not available");
            plan.changed.push(object.clone().remark(reason));
        }
        None => {}
    }
    entry
        .settings
        .push(format!("default_tablespace = {tablespace}"));

    plan.steps.push(MigrationStep {
        stage,
        object,
        need,
        settings: entry.settings,
        existence_query: None,
        sql: entry.sql,
    });
}
