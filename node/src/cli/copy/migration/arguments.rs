//! The arguments of `hermod migrate`.

use std::path::PathBuf;

use clap::{Args, Command};
use hermod_host::error::CommandError;
use hermod_migration::{DatabaseEngine, TableName, TypeCast};

use super::super::{
    catalog::{engine_of, planning_error},
    error::refused,
    request::{CopyArgs, CopyRequest},
};

const ABOUT: &str = "Move a database with its schema, and verify the result";

const AFTER_HELP: &str = "Examples:\n  \
 hermod migrate postgres://ann@old/shop postgres://ann@new/shop --follow\n  \
 hermod migrate mysql://ann@old/shop postgres://ann@new/shop --dry-run\n  \
 hermod migrate shop.db postgres://ann@new/shop --cast orders.token=uuid\n\n\
 Creates the tables, loads and verifies the rows, builds the indexes, adds the constraints,\n\
 advances the sequences, and compares the schemas. To resume, run the command again.\n\
 The target database must exist. Whatever cannot be carried over is listed.\n\n\
 It works within PostgreSQL, within MySQL or MariaDB, and from those or SQLite to PostgreSQL.\n\
 For other pairs, use `hermod copy`, which also reads passwords in the same way.\n\n\
 Exit codes:\n  \
 0    the rows and the schema are equal, apart from what was listed\n  \
 1    the migration failed, or a row, an index or a constraint was refused\n  \
 2    invalid input, or the target already has rows\n  \
 3    the target differs from the source\n  \
 4    a table could not be compared\n  \
 130  interrupted (143: by SIGTERM)";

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

#[derive(Args)]
pub(in crate::cli) struct MigrateArgs {
    #[command(flatten)]
    copy: CopyArgs,
    /// Give a type or a column another type in PostgreSQL, as in datetime=timestamptz or users.token=uuid; can be repeated
    #[arg(long, value_name = "TYPE_OR_COLUMN=TYPE")]
    cast: Vec<String>,
    /// Print the DDL and what cannot be carried over, and change nothing
    #[arg(long, conflicts_with_all = ["print", "clean_up"])]
    dry_run: bool,
    /// The pg_dump program, or its directory [default: found on the PATH]
    #[arg(long, value_name = "PATH", value_hint = clap::ValueHint::AnyPath)]
    pg_dump: Option<PathBuf>,
}

/// What a migration is asked for in addition to a copy.
pub(in crate::cli::copy) struct SchemaRequest {
    pub(super) casts: Vec<TypeCast>,
    pub(in crate::cli::copy) is_dry_run: bool,
    pub(super) pg_dump: Option<PathBuf>,
}

/// Replaces the help that the command has from `copy`, where that does not apply.
pub(in crate::cli) fn describe(command: Command) -> Command {
    command.about(ABOUT).after_help(AFTER_HELP).mut_args(|argument| {
        let help = match argument.get_id().as_str() {
            "from" => "A PostgreSQL, MySQL or MariaDB URL, or a SQLite file (*.db)",
            "to" => "A PostgreSQL URL, or a MySQL or MariaDB URL if FROM is one",
            "into" => "Name of the target tables in another engine, such as app.{table} [default: the same name]",
            "follow" => "Keep copying changes until Ctrl-C, which catches up and adds the constraints and triggers",
            "replace" => "Start over: drop the target's tables and create them again",
            "verify" | "append" => return argument.hide(true),
            _ => return argument,
        };
        argument.help(help)
    })
}

impl MigrateArgs {
    pub(in crate::cli::copy) fn into_request(mut self) -> Result<CopyRequest, CommandError> {
        self.copy.verify = true;
        let mut request = CopyRequest::parse(self.copy)?;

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
        if is_native && (arguments.into.is_some() || !self.cast.is_empty()) {
            return Err(refused(
                "`--into` and `--cast` do not work within one engine, whose own DDL is used",
                "rename or alter the tables afterward, or use `hermod copy`",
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

        let casts: Result<_, _> = self.cast.iter().map(|cast| cast.parse()).collect();
        request.schema = Some(SchemaRequest {
            casts: casts.map_err(planning_error)?,
            is_dry_run: self.dry_run,
            pg_dump: self.pg_dump,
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
pub(super) fn target_of(template: &str, database: &str, table: &str) -> TableName {
    let (schema, name) = template.split_once('.').unwrap_or(("", template));
    let fill = |part: &str| {
        part.trim_matches('"')
            .replace("{schema}", "")
            .replace("{database}", database)
            .replace("{table}", table)
    };
    (fill(schema), fill(name)).into()
}
