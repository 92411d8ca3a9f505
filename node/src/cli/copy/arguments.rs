//! The arguments of `hermod copy`.

use std::sync::Arc;

use clap::Args;
use hermod_copy::{CopyOptions, CopyRequest, MigrationOptions};
use hermod_engine::internal::Edition;
use hermod_host::{console::output::CliOutputFormat, error::CommandError};

use super::progress::TerminalObserver;
use crate::cli::OutputArgs;

const AFTER_HELP: &str = "Examples:\n  \
 hermod copy orders.csv shop.db\n  \
 hermod copy postgres://ann@old/shop mysql://ann@new/shop --verify\n  \
 hermod copy postgres://ann@old/shop postgres://ann@new/shop --follow\n  \
 hermod copy postgres://ann@db/shop clickhouse://ann@olap/shop --follow\n  \
 hermod copy mysql://ann@db/shop orders.csv --tables orders\n  \
 hermod copy postgres://ann@db/shop 's3://lake/shop/*.parquet'\n  \
 hermod copy 'sales-*.csv' shop.db\n  \
 hermod copy sales.xlsx shop.db --into sales --from-option sheet=2026\n\n\
 Tables are created as needed; a database on a server must exist. A file's columns are typed by\n\
 their contents. A target that already has rows is changed only with --replace or --append.\n\
 To resume an interrupted copy, run the command again; the result is then verified.\n\n\
 Constraints, views, triggers and similar objects are listed but not copied.\n\
 To keep them, use `hermod migrate`.\n\n\
 Passwords come from the URL, HERMOD_FROM_PASSWORD and HERMOD_TO_PASSWORD, PGPASSWORD,\n\
 MYSQL_PWD or CLICKHOUSE_PASSWORD, or a prompt.\n\n\
 Exit codes:\n  \
 0    everything was copied\n  \
 1    the copy failed, or a row or table was left out\n  \
 2    invalid input, or the target already has rows\n  \
 3    the target differs from the source\n  \
 4    a table could not be compared\n  \
 130  interrupted (143: by SIGTERM)";

/// Copy a database or a file to a database or a file
#[derive(Args)]
#[command(after_help = AFTER_HELP)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag")]
pub(in crate::cli) struct CopyArgs {
    /// A PostgreSQL, MySQL or MongoDB URL, a SQLite file (*.db), or CSV, Excel, JSON, Parquet or Avro: a file, pattern, folder, s3:// URL or -
    #[arg(value_name = "FROM", value_hint = clap::ValueHint::FilePath)]
    from: String,
    /// A database URL (also ClickHouse), a SQLite file, a *.csv, *.tsv, *.ndjson or *.parquet file, a folder/, an s3:// URL or -
    #[arg(value_name = "TO", value_hint = clap::ValueHint::FilePath)]
    to: String,
    /// Copy only these tables, separated by commas; * matches any characters [default: all]
    #[arg(long, alias = "table", value_name = "TABLES", value_delimiter = ',')]
    tables: Vec<String>,
    /// Name of the target table; {table} and {schema} stand for the source's [default: the same name]
    #[arg(long, value_name = "TABLE")]
    into: Option<String>,
    /// Keep copying changes until Ctrl-C, then catch up and exit. Requires replication privileges
    /// at the source
    #[arg(long)]
    follow: bool,
    /// Compare every row afterward, or the row counts if one side is a file
    #[arg(long)]
    verify: bool,
    /// Start over: delete all rows from the target tables, or overwrite the target file
    #[arg(long)]
    replace: bool,
    /// Add a file's rows to a non-empty table, overwriting rows with the same key
    #[arg(long, conflicts_with = "replace")]
    append: bool,
    /// Set an option of the source, as listed by `hermod connectors`; can be repeated
    #[arg(long, value_name = "KEY=VALUE")]
    from_option: Vec<String>,
    /// Set an option of the sink; can be repeated
    #[arg(long, value_name = "KEY=VALUE")]
    to_option: Vec<String>,
    /// The edition whose defaults the source and the sink get [default: 1]
    #[arg(long, value_name = "EDITION")]
    edition: Option<Edition>,
    /// Read the source's files, print the columns and types of their table, and change nothing
    #[arg(long, conflicts_with_all = ["print", "clean_up"])]
    pub(super) dry_run: bool,
    /// Print the workflow instead of running it
    #[arg(long)]
    pub(super) print: bool,
    /// Drop this copy's replication slot, saved progress and dead letters, and exit
    #[arg(long, conflicts_with = "print")]
    pub(super) clean_up: bool,
    #[command(flatten)]
    pub(super) output: OutputArgs,
}

impl CopyArgs {
    pub(super) fn request(
        &self,
        migration: Option<MigrationOptions>,
    ) -> Result<CopyRequest, CommandError> {
        let format = self.output.output;
        let options = CopyOptions {
            from: self.from.clone(),
            to: self.to.clone(),
            tables: self.tables.clone(),
            into: self.into.clone(),
            follow: self.follow,
            verify: self.verify,
            replace: self.replace,
            append: self.append,
            from_option: self.from_option.clone(),
            to_option: self.to_option.clone(),
            edition: self.edition,
            is_document_only: self.print,
            reserves_stdout: format == CliOutputFormat::Json && !self.print && !self.dry_run,
        };

        let observer = Arc::new(TerminalObserver(format));
        match migration {
            Some(migration) => CopyRequest::migration(options, migration, observer),
            None => CopyRequest::copy(options, observer),
        }
    }
}
