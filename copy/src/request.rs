//! What the user asked `hermod copy` to do.

use std::{os::unix::fs::MetadataExt, sync::Arc};

use hermod_engine::internal::Edition;
use hermod_host::error::CommandError;
use hermod_sdk::fingerprint;
use serde_json::json;

use super::{
    endpoint::{CopyEndpoint, CopySide, FileLayout},
    error::refused,
    export::ExportTarget,
    folder::{matching_files, split_pattern},
    input::RemoteInput,
    migration::{MigrationFlags, SchemaRequest},
    observer::{CopyEvent, CopyObserver},
    url::ServerKind,
};

/// The options of a copy, as `hermod copy --help` describes them.
#[expect(clippy::struct_excessive_bools, reason = "each is a flag")]
pub struct CopyOptions {
    pub from: String,
    pub to: String,
    pub tables: Vec<String>,
    pub into: Option<String>,
    pub follow: bool,
    pub verify: bool,
    pub replace: bool,
    pub append: bool,
    pub from_option: Vec<String>,
    pub to_option: Vec<String>,
    pub edition: Option<Edition>,
    /// Whether only the [workflow document](super::workflow_document) is wanted.
    pub is_document_only: bool,
    /// Whether the caller writes its result to standard output, where rows then cannot go.
    pub reserves_stdout: bool,
}

/// A valid combination of arguments.
pub struct CopyRequest {
    pub(crate) observer: Arc<dyn CopyObserver>,
    pub(crate) from: CopyEndpoint,
    /// The source as the user named it, if `from` is a local copy of it.
    pub(crate) remote_input: Option<RemoteInput>,
    pub(crate) to: CopyEndpoint,
    pub(crate) arguments: CopyOptions,
    /// The name or name template of the target tables, unless they are named as at the source.
    pub(crate) target_name: Option<String>,
    /// The columns of a source file whose target is text, so that their cells keep their spelling.
    pub(crate) text_columns: Vec<String>,
    /// Those whose target is also `NOT NULL`, so that a blank cell is an empty string.
    pub(crate) not_null_columns: Vec<String>,
    /// Whether the table that a file is loaded into existed before.
    pub(crate) has_target_table: bool,
    /// Whether the source's files have different columns.
    pub(crate) unites_files: bool,
    /// Patterns of the source tables that are left out although `--tables` selects them.
    pub(crate) excluded_tables: Vec<String>,
    /// Whether the target's foreign keys and triggers act on the rows, because they cannot be bypassed.
    pub(crate) applies_as_client: bool,
    /// Set for a migration.
    pub(crate) schema: Option<SchemaRequest>,
}

impl CopyRequest {
    /// Parses and checks the options of a copy, without connecting to anything.
    pub fn copy(
        options: CopyOptions,
        observer: Arc<dyn CopyObserver>,
    ) -> Result<Self, CommandError> {
        let request = Self::parse(options, observer)?;
        request.check()?;
        Ok(request)
    }

    pub(crate) fn report(&self, event: CopyEvent<'_>) {
        self.observer.report(event);
    }

    /// Parses both sides. The result is valid only if it also passes [`check`](Self::check).
    pub(crate) fn parse(
        mut arguments: CopyOptions,
        observer: Arc<dyn CopyObserver>,
    ) -> Result<Self, CommandError> {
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
            observer,
            from,
            remote_input,
            to,
            target_name: arguments.into.clone(),
            text_columns: Vec::new(),
            not_null_columns: Vec::new(),
            has_target_table: false,
            unites_files: false,
            excluded_tables: Vec::new(),
            applies_as_client: false,
            schema: None,
            arguments,
        })
    }

    pub(crate) fn check(&self) -> Result<(), CommandError> {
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

        if from.server_kind() == Some(ServerKind::ClickHouse) {
            Some("ClickHouse can only be the target of a copy")
        } else if self.remote_input.is_some() && (arguments.follow || arguments.is_document_only) {
            Some(
                "`--follow` and `--print` do not work with standard input or a bucket as the source",
            )
        } else if matches!(to, CopyEndpoint::Export(_)) && arguments.is_document_only {
            Some(
                "`--print` does not work with this target; in a workflow, use the `folder` or `s3` sink",
            )
        } else if !arguments.tables.is_empty() && !from.is_database() {
            Some("`--tables` selects from a database. To name a file's table, use `--into`")
        } else if (arguments.into.is_some() || arguments.follow) && !to.is_database() {
            Some("`--into` and `--follow` need a database as the target")
        } else if names_database && from.server_kind().is_none() {
            Some("`{database}` in `--into` needs a database server as the source")
        } else if arguments.follow && matches!(from, CopyEndpoint::Sqlite(_)) {
            Some("SQLite has no change log that `--follow` could read")
        } else if arguments.append && !self.loads_file() {
            // A database source empties a table whenever it has to read it again.
            Some("`--append` needs a file as the source and a database as the target")
        } else if matches!(to, CopyEndpoint::Stdout)
            && (arguments.verify || arguments.reserves_stdout)
        {
            Some("`--verify` and `--output json` do not work with standard output as the target")
        } else {
            None
        }
    }

    /// Leaves out one table of the source.
    pub(crate) fn exclude_table(&mut self, schema: &str, name: &str) {
        let parts = [schema, name].map(|part| format!("\"{}\"", part.replace('"', "\"\"")));
        self.excluded_tables.push(parts.join("."));
    }

    /// Returns the source as the user knows it.
    pub(crate) fn source_label(&self) -> String {
        self.remote_input
            .as_ref()
            .map_or_else(|| self.from.to_string(), ToString::to_string)
    }

    /// Returns the flags of a migration. A copy has none of them set.
    pub(crate) fn flags(&self) -> MigrationFlags {
        self.schema.as_ref().map_or_default(|schema| schema.flags)
    }

    pub(crate) fn is_migration(&self) -> bool {
        self.schema.is_some()
    }

    /// Returns the template for the names of the target's tables.
    pub(crate) fn target_template(&self) -> &str {
        self.target_name.as_deref().unwrap_or("{table}")
    }

    /// Returns whether a file is copied to a database.
    pub(crate) fn loads_file(&self) -> bool {
        !self.from.is_database() && self.to.is_database()
    }

    /// Returns a name that is the same whenever this data is copied to this place.
    pub(crate) fn name(&self) -> String {
        let CopyOptions { tables, into, .. } = &self.arguments;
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
    pub(crate) fn input_version(&self) -> u64 {
        let flags = self.flags();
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
            _ if flags.data_only || flags.ignore_case || flags.lowercase => json!([
                self.arguments.follow,
                flags.data_only,
                flags.ignore_case,
                flags.lowercase
            ]),
            _ => json!(self.arguments.follow),
        };
        fingerprint(version.to_string().as_bytes())
    }
}
