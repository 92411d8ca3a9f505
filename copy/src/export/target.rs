//! Where an export goes, in which format, and under which names.

use std::{
    collections::HashSet,
    fmt::{self, Write as _},
    path::{Path, PathBuf},
};

use hermod_connectors::internal::exchange::{ExportCompression, ExportFormat};
use hermod_host::error::CommandError;
use hermod_sdk::Message;

use crate::{bucket::BucketFolder, endpoint::FileLayout, error::refused};

/// Stands for the table in a file's name. `*` means the same.
const TABLE: &str = "{table}";

pub(super) enum ExportFolder {
    Local(PathBuf),
    Bucket(BucketFolder),
}

impl ExportFolder {
    pub(super) fn join(&self, name: &str) -> String {
        match self {
            Self::Local(folder) => folder.join(name).display().to_string(),
            Self::Bucket(folder) => format!("{folder}{name}"),
        }
    }
}

/// The files that a copy writes.
pub(crate) struct ExportTarget {
    pub(super) folder: ExportFolder,
    /// The name of the file, or with [`TABLE`] that of each table's.
    name: String,
    pub(super) format: ExportFormat,
    pub(super) compression: Option<ExportCompression>,
}

impl ExportTarget {
    /// Returns `None` for a target that a sink writes directly. Otherwise, takes all of `options`.
    pub(crate) fn parse(
        text: &str,
        options: &mut Vec<String>,
    ) -> Result<Option<Self>, CommandError> {
        let (folder, name) = match BucketFolder::parse(text, options)? {
            Some((folder, name)) => (ExportFolder::Bucket(folder), name),
            None => match split_local(text.strip_prefix("file://").unwrap_or(text)) {
                Some((folder, name)) => (ExportFolder::Local(folder), name),
                None => return Ok(None),
            },
        };

        let mut options = ExportOptions(std::mem::take(options));
        let name = match name {
            "" => options.default_name()?,
            name => name.replace('*', TABLE),
        };

        let lowercase = name.to_ascii_lowercase();
        let (plain, compression) = match lowercase.rsplit_once('.') {
            Some((plain, "gz")) => (plain, Some(ExportCompression::Gzip)),
            Some((plain, "zst")) => (plain, Some(ExportCompression::Zstd)),
            _ => (&*lowercase, None),
        };
        let format = match (plain.rsplit('.').next(), compression) {
            (Some("csv"), _) => options.csv(b',')?,
            (Some("tsv"), _) => options.csv(b'\t')?,
            (Some("ndjson" | "jsonl"), _) => ExportFormat::Ndjson,
            (Some("parquet"), None) => options.parquet()?,
            _ => {
                return Err(refused(
                    "TO is not a supported file",
                    "use a name that ends in .parquet, or in .csv, .tsv or .ndjson with an optional .gz or .zst, or end a folder's name with `/`",
                ));
            }
        };
        options.ensure_all_used()?;

        Ok(Some(Self {
            folder,
            name,
            format,
            compression,
        }))
    }

    pub(crate) fn has_file_per_table(&self) -> bool {
        self.name.contains(TABLE)
    }

    /// Returns the layout of a text format.
    pub(crate) fn layout(&self) -> Option<FileLayout> {
        match self.format {
            ExportFormat::Csv { .. } => Some(FileLayout::Cells),
            ExportFormat::Ndjson => Some(FileLayout::Json),
            ExportFormat::Parquet(_) => None,
        }
    }

    pub(super) fn delimiter(&self) -> Option<String> {
        match self.format {
            ExportFormat::Csv { delimiter, .. } => Some(char::from(delimiter).to_string()),
            _ => None,
        }
    }

    /// Returns whether text that looks like a formula is changed.
    pub(crate) fn guards_formulas(&self) -> bool {
        matches!(
            self.format,
            ExportFormat::Csv {
                guard_formulas: true,
                ..
            }
        )
    }

    /// Returns a name that is the same from any working directory.
    pub(crate) fn identity(&self) -> String {
        match &self.folder {
            ExportFolder::Local(folder) => crate::endpoint::resolve(&folder.join(&self.name))
                .display()
                .to_string(),
            ExportFolder::Bucket(_) => self.to_string(),
        }
    }

    /// Names the file of each table. If two would be the same, also on a file system that ignores
    /// case, all are named with their schemas.
    pub(super) fn file_names(
        &self,
        tables: &[Message],
    ) -> Result<Vec<(Message, String)>, CommandError> {
        for is_qualified in [false, true] {
            let files: Vec<_> = tables
                .iter()
                .map(|table| {
                    let name = if is_qualified {
                        table.qualified_table()
                    } else {
                        table.table.clone()
                    };
                    (table.clone(), self.name.replace(TABLE, &escape(&name)))
                })
                .collect();

            let distinct: HashSet<_> = files.iter().map(|(_, name)| name.to_lowercase()).collect();
            if distinct.len() == files.len() {
                return Ok(files);
            }
        }
        Err(refused(
            "the names of some tables differ only in case, so their files could overwrite each other",
            "copy them to different folders with `--tables`",
        ))
    }
}

impl fmt::Display for ExportTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.folder.join(&self.name))
    }
}

/// Returns the folder and the name of a local export. The name is empty for a whole folder.
fn split_local(text: &str) -> Option<(PathBuf, &str)> {
    if text.contains("://") || text.starts_with("sqlite:") {
        return None;
    }
    let path = Path::new(text);
    if text.ends_with('/') || path.is_dir() {
        return Some((path.to_owned(), ""));
    }

    let name = path.file_name()?.to_str()?;
    let extension = hermod_host::bundle::extension(path).unwrap_or_default();
    let is_export = matches!(&*extension, "parquet" | "gz" | "zst")
        || name.contains('*')
        || name.contains(TABLE);
    is_export.then(|| (path.parent().unwrap_or(path).to_owned(), name))
}

/// Percent-encodes what would make a table's name a path, or its file hidden.
fn escape(table: &str) -> String {
    let mut name = String::new();
    for character in table.chars() {
        let is_unsafe = character.is_ascii_control()
            || matches!(character, '/' | '\\' | '%')
            || (character == '.' && name.is_empty());
        if is_unsafe {
            write!(name, "%{:02X}", u32::from(character)).ok();
        } else {
            name.push(character);
        }
    }
    name
}

/// The `KEY=VALUE` arguments that have not been used yet.
struct ExportOptions(Vec<String>);

impl ExportOptions {
    fn take(&mut self, key: &str) -> Option<String> {
        let prefix = format!("{key}=");
        let last = self
            .0
            .extract_if(.., |option| option.starts_with(&prefix))
            .last()?;
        Some(last[prefix.len()..].to_owned())
    }

    fn default_name(&mut self) -> Result<String, CommandError> {
        let format = self.take("format").unwrap_or_else(|| "csv".to_owned());
        let ending = match self.take("compression").as_deref() {
            None | Some("none") => "",
            Some("gzip") => ".gz",
            Some("zstd") => ".zst",
            Some(_) => return Err(invalid("compression", "`none`, `gzip` or `zstd`")),
        };
        Ok(format!("{TABLE}.{format}{ending}"))
    }

    fn csv(&mut self, default_delimiter: u8) -> Result<ExportFormat, CommandError> {
        let delimiter = match self.take("delimiter").as_deref().map(str::as_bytes) {
            None => default_delimiter,
            Some(&[byte]) if !b"\"\r\n".contains(&byte) => byte,
            Some(_) => return Err(invalid("delimiter", "one character")),
        };
        let guard_formulas = self
            .take("guard_formulas")
            .map_or(Ok(true), |text| text.parse())
            .map_err(|_| invalid("guard_formulas", "`true` or `false`"))?;
        Ok(ExportFormat::Csv {
            delimiter,
            guard_formulas,
        })
    }

    fn parquet(&mut self) -> Result<ExportFormat, CommandError> {
        let policy = self
            .take("on_unsupported_value")
            .unwrap_or_else(|| "reject".to_owned());
        serde_json::from_value(policy.into())
            .map(ExportFormat::Parquet)
            .map_err(|_| invalid("on_unsupported_value", "`reject`, `set_null` or `coerce`"))
    }

    fn ensure_all_used(&self) -> Result<(), CommandError> {
        let Some(unused) = self.0.first() else {
            return Ok(());
        };
        let key = unused.split('=').next().unwrap_or_default();
        Err(refused(
            format!("this target has no option `{key}`"),
            "a folder takes `format` and `compression`, CSV `delimiter` and `guard_formulas`, and Parquet `on_unsupported_value`",
        ))
    }
}

fn invalid(key: &str, expected: &str) -> CommandError {
    refused(
        format!("option `{key}` is invalid"),
        format!("set it to {expected}"),
    )
}
