//! Plans a migration within PostgreSQL from `pg_dump`'s pre-data and post-data sections.

use std::{
    collections::HashMap,
    env,
    path::{Path, PathBuf},
    process::Stdio,
};

use tokio::process::Command;

use super::dump_script::{DumpEntry, split_entries};
use crate::{
    catalog::OFFSET_TABLE,
    plan::{MigrationPlan, MigrationStage, MigrationStep, ObjectName, StepNeed},
    schema::{DatabaseSchema, IndexRole, TableName},
    session::MigrationError,
    token::quote_name,
};

const ARGUMENTS: [&str; 8] = [
    "--no-owner",
    "--no-privileges",
    "--no-publications",
    "--no-subscriptions",
    "--no-blobs",
    "--no-password",
    "--encoding=UTF8",
    "--lock-wait-timeout=30000",
];

/// The kinds of object that are never carried over, with the reason.
const NEVER_CARRIED: [(&str, &str); 6] = [
    ("publication", "replication is not migrated"),
    ("subscription", "replication is not migrated"),
    ("user mapping", "it may hold a password"),
    ("privileges", "grant them to the target's roles"),
    ("database setting", "set it with `ALTER DATABASE`"),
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
                add_entry(&mut plan, entry, stage, &known, target);
            }
        }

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
            stage = MigrationStage::RowSecurity;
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
