//! What the user asked `hermod copy` to do.

use std::{os::unix::fs::MetadataExt, sync::Arc};

use clap::Args;
use hermod_engine::internal::Edition;
use hermod_host::{console::output::CliOutputFormat, error::CommandError};
use hermod_sdk::fingerprint;
use serde_json::json;

use super::{
    endpoint::{CopyEndpoint, CopySide, FileLayout},
    error::refused,
    export::ExportTarget,
    input::{RemoteInput, matching_files, split_pattern},
    migration::SchemaRequest,
    url::ServerKind,
};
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
 Constraints, views, triggers and the like are not copied; the copy names each one.\n\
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
    pub(super) tables: Vec<String>,
    /// Name of the target table; {table} and {schema} stand for the source's [default: the same name]
    #[arg(long, value_name = "TABLE")]
    pub(super) into: Option<String>,
    /// Keep copying changes until Ctrl-C, which first catches up; needs replication privileges at the source
    #[arg(long)]
    pub(super) follow: bool,
    /// Compare every row afterward, or the row counts if one side is a file
    #[arg(long)]
    pub(super) verify: bool,
    /// Start over: delete all rows from the target tables, or overwrite the target file
    #[arg(long)]
    pub(super) replace: bool,
    /// Add a file's rows to a table that has rows; a row with the same key is overwritten
    #[arg(long, conflicts_with = "replace")]
    pub(super) append: bool,
    /// Set an option of the source, as listed by `hermod connectors`; can be repeated
    #[arg(long, value_name = "KEY=VALUE")]
    pub(super) from_option: Vec<String>,
    /// Set an option of the sink; can be repeated
    #[arg(long, value_name = "KEY=VALUE")]
    pub(super) to_option: Vec<String>,
    /// The edition whose defaults the source and the sink get [default: 1]
    #[arg(long, value_name = "EDITION")]
    pub(super) edition: Option<Edition>,
    /// Print the workflow instead of running it
    #[arg(long)]
    pub(super) print: bool,
    /// Drop this copy's replication slot, saved progress and dead letters, and exit
    #[arg(long, conflicts_with = "print")]
    pub(super) clean_up: bool,
    #[command(flatten)]
    pub(super) output: OutputArgs,
}

/// A valid combination of arguments.
pub(super) struct CopyRequest {
    pub(super) from: CopyEndpoint,
    /// The source as the user named it, if `from` is a local copy of it.
    pub(super) remote_input: Option<RemoteInput>,
    pub(super) to: CopyEndpoint,
    pub(super) arguments: CopyArgs,
    /// The name or name template of the target tables, unless they are named as at the source.
    pub(super) target_name: Option<String>,
    /// The columns of a source file whose target is text, so that their cells keep their spelling.
    pub(super) text_columns: Vec<String>,
    /// Patterns of the source tables that are left out although `--tables` selects them.
    pub(super) excluded_tables: Vec<String>,
    /// Whether the target's foreign keys and triggers act on the rows, because they cannot be bypassed.
    pub(super) applies_as_client: bool,
    /// Set for a migration.
    pub(super) schema: Option<SchemaRequest>,
}

impl CopyRequest {
    /// Parses both sides. The result is valid only if it also passes [`check`](Self::check).
    pub(super) fn parse(mut arguments: CopyArgs) -> Result<Self, CommandError> {
        let remote_input = RemoteInput::parse(&arguments.from, &mut arguments.from_option)?;
        let from = match remote_input {
            // Its path and layout are known once it has been fetched.
            Some(_) => CopyEndpoint::File(arguments.from.clone().into(), FileLayout::Cells),
            None => CopyEndpoint::parse(&arguments.from, CopySide::From)?,
        };
        let to = match ExportTarget::parse(&arguments.to, &mut arguments.to_option)? {
            Some(target) => CopyEndpoint::Export(Arc::new(target)),
            None => CopyEndpoint::parse(&arguments.to, CopySide::To)?,
        };

        Ok(Self {
            from,
            remote_input,
            to,
            target_name: arguments.into.clone(),
            text_columns: Vec::new(),
            excluded_tables: Vec::new(),
            applies_as_client: false,
            schema: None,
            arguments,
        })
    }

    pub(super) fn check(&self) -> Result<(), CommandError> {
        match self.conflict() {
            Some(message) => Err(refused(message, "`hermod copy --help` has examples")),
            None => Ok(()),
        }
    }

    fn conflict(&self) -> Option<&'static str> {
        let Self {
            from,
            to,
            arguments,
            ..
        } = self;
        let names_database = arguments
            .into
            .as_ref()
            .is_some_and(|name| name.contains("{database}"));
        let prints_json = arguments.output.output == CliOutputFormat::Json && !arguments.print;

        if from.server_kind() == Some(ServerKind::ClickHouse) {
            Some("ClickHouse can only be the target of a copy")
        } else if self.remote_input.is_some() && (arguments.follow || arguments.print) {
            Some(
                "`--follow` and `--print` do not work with standard input or a bucket as the source",
            )
        } else if matches!(to, CopyEndpoint::Export(_)) && arguments.print {
            Some(
                "`--print` does not work with this target; in a workflow, use the `folder` or `s3` sink",
            )
        } else if !arguments.tables.is_empty() && !from.is_database() {
            Some("`--tables` selects from a database; to name a file's table, use `--into`")
        } else if (arguments.into.is_some() || arguments.follow) && !to.is_database() {
            Some("`--into` and `--follow` need a database as the target")
        } else if names_database && from.server_kind().is_none() {
            Some("`{database}` in `--into` needs a database server as the source")
        } else if arguments.follow && matches!(from, CopyEndpoint::Sqlite(_)) {
            Some("SQLite has no change log that `--follow` could read")
        } else if arguments.append && !self.loads_file() {
            // A database source empties a table whenever it has to read it again.
            Some("`--append` needs a file as the source and a database as the target")
        } else if matches!(to, CopyEndpoint::Stdout) && (arguments.verify || prints_json) {
            Some("`--verify` and `--output json` do not work with standard output as the target")
        } else {
            None
        }
    }

    /// Leaves out one table of the source.
    pub(super) fn exclude_table(&mut self, schema: &str, name: &str) {
        let parts = [schema, name].map(|part| format!("\"{}\"", part.replace('"', "\"\"")));
        self.excluded_tables.push(parts.join("."));
    }

    /// Returns the source as the user knows it.
    pub(super) fn source_label(&self) -> String {
        self.remote_input
            .as_ref()
            .map_or_else(|| self.from.to_string(), ToString::to_string)
    }

    pub(super) fn is_migration(&self) -> bool {
        self.schema.is_some()
    }

    /// Returns whether a file is copied to a database.
    pub(super) fn loads_file(&self) -> bool {
        !self.from.is_database() && self.to.is_database()
    }

    /// Returns a name that is the same whenever this data is copied to this place.
    pub(super) fn name(&self) -> String {
        let CopyArgs { tables, into, .. } = &self.arguments;
        let from = self
            .remote_input
            .as_ref()
            .map_or_else(|| self.from.identity(), ToString::to_string);
        let identity = json!([from, self.to.identity(), tables, into]);
        let command = if self.is_migration() {
            "migrate"
        } else {
            "copy"
        };
        format!(
            "{command}-{:016x}",
            fingerprint(identity.to_string().as_bytes())
        )
    }

    /// Returns a hash of what must not change for an earlier run's progress to be valid.
    pub(super) fn input_version(&self) -> u64 {
        let version = match &self.from {
            CopyEndpoint::File(path, _) if !self.arguments.follow => {
                let stamp = |path: &std::path::Path| {
                    let file = path.metadata().ok()?;
                    Some((file.len(), file.mtime(), file.mtime_nsec()))
                };
                if split_pattern(path).is_none() && self.remote_input.is_none() {
                    json!([stamp(path), self.arguments.from_option])
                } else {
                    // Positions refer to the saved files of one run, so the path is a part of it.
                    let stamps: Vec<_> = matching_files(path)
                        .iter()
                        .map(|file| stamp(file))
                        .collect();
                    json!([stamps, self.from.identity(), self.arguments.from_option])
                }
            }
            _ => json!(self.arguments.follow),
        };
        fingerprint(version.to_string().as_bytes())
    }
}
