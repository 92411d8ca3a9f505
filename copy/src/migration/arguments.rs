//! Checks the options of a migration.

use std::{path::PathBuf, sync::Arc};

use hermod_host::error::CommandError;
use hermod_migration::{DatabaseEngine, TableName, TypeCast};

use super::super::{
    catalog::{engine_of, planning_error},
    error::refused,
    observer::CopyObserver,
    request::{CopyOptions, CopyRequest},
};

/// The options with which the target's tables would not be those of the source.
const RESHAPING_OPTIONS: [&str; 8] = [
    "columns=",
    "exclude_columns=",
    "query=",
    "key=",
    "incremental_column=",
    "history=",
    "mapping=",
    "primary_key=",
];

/// The options that a migration has in addition to those of a copy.
pub struct MigrationOptions {
    pub casts: Vec<String>,
    pub pg_dump: Option<PathBuf>,
    pub flags: MigrationFlags,
}

#[derive(Clone, Copy, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag")]
pub struct MigrationFlags {
    pub data_only: bool,
    pub grants: bool,
    pub strict: bool,
    pub ignore_case: bool,
    pub lowercase: bool,
}

/// The parsed form of [`MigrationOptions`].
pub(crate) struct SchemaRequest {
    pub(super) casts: Vec<TypeCast>,

    pub(super) pg_dump: Option<PathBuf>,
    pub(crate) flags: MigrationFlags,
}

impl CopyRequest {
    /// Parses and checks the options of a migration, without connecting to anything.
    pub fn migration(
        mut options: CopyOptions,
        migration: MigrationOptions,
        observer: Arc<dyn CopyObserver>,
    ) -> Result<Self, CommandError> {
        options.verify = true;
        let mut request = Self::parse(options, observer)?;

        let is_native = match (engine_of(&request.from), engine_of(&request.to)) {
            (Some(from), Some(DatabaseEngine::Postgres)) => from == DatabaseEngine::Postgres,
            (Some(DatabaseEngine::Mysql), Some(DatabaseEngine::Mysql)) => true,
            _ => {
                return Err(refused(
                    "`hermod migrate` works within PostgreSQL, within MySQL, and from MySQL or SQLite to PostgreSQL",
                    "use `hermod copy` for this pair; it copies the rows, and names what it leaves out",
                ));
            }
        };
        request.check()?;

        let arguments = &request.arguments;
        if is_native && (arguments.into.is_some() || !migration.casts.is_empty()) {
            return Err(refused(
                "`--into` and `--cast` do not work within one engine, whose own DDL is used",
                "rename or alter the tables afterward, or use `hermod copy`",
            ));
        }
        let flags = migration.flags;
        if is_native && (flags.ignore_case || flags.lowercase) {
            return Err(refused(
                "`--ignore-case` and `--lowercase` are for a translation to PostgreSQL",
                "leave them out; within one engine, names and collations stay as they are",
            ));
        }
        if flags.grants && !is_native {
            return Err(refused(
                "`--grants` works only within one engine",
                "grant the privileges in PostgreSQL yourself",
            ));
        }

        let mut options = arguments.from_option.iter().chain(&arguments.to_option);
        if let Some(key) =
            options.find_map(|it| RESHAPING_OPTIONS.iter().find(|key| it.starts_with(**key)))
        {
            let message =
                format!("a migration keeps tables as they are, so it has no option `{key}`");
            return Err(refused(message, "use `hermod copy`"));
        }

        let casts: Result<_, _> = migration.casts.iter().map(|cast| cast.parse()).collect();
        request.schema = Some(SchemaRequest {
            casts: casts.map_err(planning_error)?,

            pg_dump: migration.pg_dump,
            flags,
        });
        Ok(request)
    }
}

/// Returns whether the sink writes NULL for a value that its column cannot hold.
pub(super) fn replaces_values(request: &CopyRequest) -> bool {
    let mut options = request.arguments.to_option.iter().rev();
    options
        .find_map(|option| option.strip_prefix("on_unsupported_value="))
        .is_some_and(|policy| policy != "reject")
}

/// Returns the table that `--into` names for a source table of `database`.
pub(super) fn target_of(request: &CopyRequest, database: &str, table: &str) -> TableName {
    let template = request.target_template();
    let table = if request.flags().lowercase {
        table.to_ascii_lowercase()
    } else {
        table.to_owned()
    };

    let (schema, name) = template.split_once('.').unwrap_or(("", template));
    let fill = |part: &str| {
        part.trim_matches('"')
            .replace("{schema}", "")
            .replace("{database}", database)
            .replace("{table}", &table)
    };
    (fill(schema), fill(name)).into()
}
