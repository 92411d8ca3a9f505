//! One side of a copy.

use std::{
    fmt,
    path::{Path, PathBuf},
    sync::Arc,
};

use hermod_host::{bundle::extension, error::CommandError};

use super::{
    error::refused,
    export::ExportTarget,
    folder::{ALL_FILES, folder_pattern, split_pattern},
    url::{DatabaseUrl, ServerKind},
};

/// Which side of a copy an endpoint is.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum CopySide {
    From,
    To,
}

impl CopySide {
    /// Returns the name of the argument.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::From => "FROM",
            Self::To => "TO",
        }
    }

    pub(crate) fn password_variable(self) -> String {
        format!("HERMOD_{}_PASSWORD", self.name())
    }
}

/// How a file's records are laid out.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum FileLayout {
    /// Delimited text or a workbook.
    Cells,
    /// JSON, or typed records that are read as JSON.
    Json,
}

impl FileLayout {
    /// Returns the layout of the files with an extension, if they can be read.
    pub(crate) fn of_source(extension: &str) -> Option<Self> {
        match extension {
            "csv" | "tsv" | "txt" | "tab" | "psv" | "xlsx" | "xlsm" | "xlsb" | "xls" | "ods" => {
                Some(Self::Cells)
            }
            "ndjson" | "jsonl" | "json" | "avro" | "parquet" => Some(Self::Json),
            _ => None,
        }
    }
}

/// Returns a file's extension in lowercase, apart from that of its compression.
pub(crate) fn format_extension(path: &Path) -> String {
    match extension(path).unwrap_or_default().as_str() {
        "gz" | "zst" | "bz2" | "xz" => extension(&path.with_extension("")).unwrap_or_default(),
        plain => plain.to_owned(),
    }
}

/// A database or a file.
pub(crate) enum CopyEndpoint {
    Server(DatabaseUrl),
    Sqlite(PathBuf),
    /// As a source, its name may be a pattern.
    File(PathBuf, FileLayout),
    Export(Arc<ExportTarget>),
    Stdout,
}

impl CopyEndpoint {
    pub(crate) fn parse(text: &str, side: CopySide) -> Result<Self, CommandError> {
        if let Some(path) = text.strip_prefix("sqlite:") {
            return Ok(Self::Sqlite(path.strip_prefix("//").unwrap_or(path).into()));
        }
        let text = text.strip_prefix("file://").unwrap_or(text);
        if let Some((scheme, rest)) = text.split_once("://") {
            let mut url = DatabaseUrl::parse(&scheme.to_ascii_lowercase(), rest)?;
            url.read_password_from(&side.password_variable());
            return Ok(Self::Server(url));
        }

        if text == "-" {
            return Ok(Self::Stdout);
        }
        Self::from_path(text.into(), side)
    }

    pub(crate) fn from_path(path: PathBuf, side: CopySide) -> Result<Self, CommandError> {
        let tree = split_pattern(&path).filter(|(_, pattern)| matches!(*pattern, "**" | ALL_FILES));
        if side == CopySide::From && (tree.is_some() || path.is_dir()) {
            let folder = tree.map_or(&*path, |(folder, _)| folder);
            let (pattern, layout) = folder_pattern(folder, tree.is_some())?;
            return Ok(Self::File(pattern, layout));
        }

        // I10: the argument is not echoed, because it may be a mistyped URL with a password.
        let unknown = |formats: &str| {
            refused(
                format!(
                    "{} is neither a database URL nor a supported file",
                    side.name()
                ),
                format!(
                    "use a URL such as `postgres://user@host/shop`, or a name that ends in {formats}"
                ),
            )
        };
        match (&*format_extension(&path), side) {
            ("db" | "db3" | "sqlite" | "sqlite3", _) => Ok(Self::Sqlite(path)),
            ("gpg" | "pgp" | "age" | "enc", CopySide::From) => Err(refused(
                "FROM is named like an encrypted file",
                "decrypt it first, or pipe it to `hermod copy -`",
            )),
            (format, CopySide::From) => match FileLayout::of_source(format) {
                Some(layout) => Ok(Self::File(path, layout)),
                None => Err(unknown(
                    ".db, .csv, .tsv, .xlsx, .ods, .json, .ndjson, .parquet or .avro",
                )),
            },
            (format, CopySide::To) => match (format, extension(&path).as_deref() == Some(format)) {
                ("csv" | "tsv", true) => Ok(Self::File(path, FileLayout::Cells)),
                ("ndjson" | "jsonl", true) => Ok(Self::File(path, FileLayout::Json)),
                _ => Err(unknown(
                    ".db, .csv, .tsv, .ndjson or .parquet, or in `/` for a folder",
                )),
            },
        }
    }

    /// Returns whether the target takes several tables.
    pub(crate) fn takes_tables(&self) -> bool {
        self.is_database() || matches!(self, Self::Export(target) if target.has_file_per_table())
    }

    pub(crate) fn is_database(&self) -> bool {
        matches!(self, Self::Server(_) | Self::Sqlite(_))
    }

    /// Returns whether this is a database that exists.
    pub(crate) fn may_have_tables(&self) -> bool {
        match self {
            Self::Sqlite(path) => path.exists(),
            other => other.is_database(),
        }
    }

    pub(crate) fn server_kind(&self) -> Option<ServerKind> {
        match self {
            Self::Server(url) => Some(url.kind),
            _ => None,
        }
    }

    /// Returns the layout of anything but a database or a Parquet target.
    pub(crate) fn layout(&self) -> Option<FileLayout> {
        match self {
            Self::File(_, layout) => Some(*layout),
            Self::Export(target) => target.layout(),
            Self::Stdout => Some(FileLayout::Json),
            Self::Server(_) | Self::Sqlite(_) => None,
        }
    }

    /// Returns a name that is the same from any working directory, and has no password.
    pub(crate) fn identity(&self) -> String {
        match self {
            Self::Server(url) => url.identity(),
            Self::Sqlite(path) | Self::File(path, _) => resolve(path).display().to_string(),
            Self::Export(target) => target.identity(),
            // Several commands may print the same source at once.
            Self::Stdout => format!("stdout of {}", std::process::id()),
        }
    }
}

impl fmt::Display for CopyEndpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Server(url) => url.fmt(f),
            Self::Sqlite(path) | Self::File(path, _) => path.display().fmt(f),
            Self::Export(target) => target.fmt(f),
            Self::Stdout => f.write_str("standard output"),
        }
    }
}

/// Returns where a target file is written until it is complete.
pub(crate) fn partial_path(path: &Path) -> PathBuf {
    path.with_added_extension("hermod-partial")
}

/// Resolves the links in a path whose last components need not exist yet.
pub(crate) fn resolve(path: &Path) -> PathBuf {
    let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    match (path.canonicalize(), path.parent(), path.file_name()) {
        (Ok(real), ..) => real,
        (Err(_), Some(parent), Some(name)) => resolve(parent).join(name),
        _ => path,
    }
}
