//! The arguments of `hermod migrate`.

use std::path::PathBuf;

use clap::{Args, Command};

use super::CopyArgs;

const ABOUT: &str = "Move a database with its schema, and verify the result";

const AFTER_HELP: &str = "Examples:\n  \
 hermod migrate postgres://ann@old/shop postgres://ann@new/shop --follow\n  \
 hermod migrate mysql://ann@old/shop postgres://ann@new/shop --dry-run\n  \
 hermod migrate app.db postgres://ann@new/app --data-only --replace\n  \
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

#[derive(Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag")]
pub(in crate::cli) struct MigrateArgs {
    #[command(flatten)]
    pub(super) copy: CopyArgs,
    /// Load the rows into existing tables without changing their schema
    #[arg(long, conflicts_with_all = ["cast", "grants", "ignore_case"])]
    pub(super) data_only: bool,
    /// Within one engine, also carry over privileges and the database's settings
    #[arg(long)]
    pub(super) grants: bool,
    /// Fail if any object is left out
    #[arg(long)]
    pub(super) strict: bool,
    /// Preserve case-insensitive keys in PostgreSQL, using the type citext
    #[arg(long)]
    pub(super) ignore_case: bool,
    /// Give tables, columns and indexes lowercase names in PostgreSQL
    #[arg(long)]
    pub(super) lowercase: bool,
    /// Give a type or a column another type in PostgreSQL, as in datetime=timestamptz or users.token=uuid; can be repeated
    #[arg(long, value_name = "TYPE_OR_COLUMN=TYPE")]
    pub(super) cast: Vec<String>,

    /// The pg_dump program, or its directory [default: found on the PATH]
    #[arg(long, value_name = "PATH", value_hint = clap::ValueHint::AnyPath)]
    pub(super) pg_dump: Option<PathBuf>,
}

/// Replaces the help that the command has from `copy`, where that does not apply.
pub(in crate::cli) fn describe(command: Command) -> Command {
    command.about(ABOUT).after_help(AFTER_HELP).mut_args(|argument| {
        let help = match argument.get_id().as_str() {
            "from" => "A PostgreSQL, MySQL or MariaDB URL, or a SQLite file (*.db)",
            "to" => "A PostgreSQL URL, or a MySQL or MariaDB URL if FROM is one",
            "into" => "Name of the target tables in another engine, such as app.{table} [default: the same name]",
            "follow" => "Keep copying changes until Ctrl-C, then catch up and add the constraints and triggers",
            "replace" => "Drop and recreate the target's tables. With --data-only, delete their rows instead",
            "dry_run" => "Print the DDL and what cannot be carried over, and change nothing",
            "verify" | "append" => return argument.hide(true),
            _ => return argument,
        };
        argument.help(help)
    })
}
