//! Finds the files of a folder or a pattern.

use std::{
    collections::BTreeSet,
    fmt, fs,
    path::{Path, PathBuf},
};

use hermod_connectors::internal::exchange::{PathPattern, matches_pattern};
use hermod_host::{data_dir::file_failure, error::CommandError};

use super::{
    endpoint::{FileLayout, format_extension, resolve},
    error::refused,
};

/// Selects every file in and below a folder.
pub(crate) const ALL_FILES: &str = "**/*";

/// Where a [`TableFormat`] keeps its log.
pub(crate) const LOG_FOLDERS: [&str; 2] = ["_delta_log", "metadata"];

pub(crate) fn has_wildcard(name: &str) -> bool {
    name.contains(['*', '?'])
}

/// Splits a path before its first name with a wildcard, unless a file or folder has that very name.
pub(crate) fn split_pattern(path: &Path) -> Option<(&Path, &str)> {
    let folder = path
        .ancestors()
        .filter(|part| {
            part.file_name()
                .is_some_and(|name| has_wildcard(&name.to_string_lossy()))
                && !part.exists()
        })
        .last()?
        .parent()?;
    let pattern = path.strip_prefix(folder).ok()?.to_str()?;

    Some((
        if folder.as_os_str().is_empty() {
            Path::new(".")
        } else {
            folder
        },
        pattern,
    ))
}

/// Returns the files that a path or a pattern stands for, in order.
pub(crate) fn matching_files(path: &Path) -> Vec<PathBuf> {
    let Some((folder, pattern)) = split_pattern(path) else {
        return vec![path.to_owned()];
    };
    let pattern = PathPattern::new(pattern);

    let mut files = Vec::new();
    // The source reports a folder that cannot be listed.
    pattern
        .walk(folder, |name, entry| {
            if pattern.matches(name) && entry.path().is_file() {
                files.push(entry.path());
            }
        })
        .ok();
    files.sort();
    files
}

/// Counts the files of a pattern. Fails if they are not all of its data set, or are more than that.
pub(crate) fn count_files(folder: &Path, text: &str) -> Result<usize, CommandError> {
    let pattern = PathPattern::new(text);
    let may_be_table = format_extension(Path::new(text)) == "parquet";
    let mut refusal = check_table_format(folder).err().filter(|_| may_be_table);
    if let Some(error) = refusal.take_if(|_| !text.contains('/')) {
        tracing::warn!("{}", error.message);
    }

    let mut count = 0;
    pattern
        .walk(folder, |name, entry| {
            let path = entry.path();
            if !path.is_dir() {
                let size = fs::metadata(&path).ok().filter(|file| file.is_file() && pattern.matches(name)).map(|file| file.len());
count += usize::from(size.is_some());
if may_be_table && size == Some(0) { tracing::warn!("`{name}` has no bytes, so it is not a whole Parquet file; its rows may be missing"); }
} else if text.starts_with("**/") && !pattern.enters(name) && entry.file_name().to_string_lossy().starts_with('_') {
tracing::warn!("the folder `{name}` is left out, because its name starts with `_`");
} else if pattern.enters(name) && path.is_symlink() {
                refusal = Some(refused(
                    format!(
                        "`{}` is a link to a folder, whose files would be left out",
                        path.display()
                    ),
                    "name a pattern that excludes it, and copy it separately with `--append`",
                ));
            } else if pattern.enters(name)
                && may_be_table
                && let Some(format) = TableFormat::of_folder(&path)
            {
                refusal = Some(format.refusal(&path.display()));
            }
        })
        .map_err(|error| file_failure(folder, &error))?;
    refusal.map_or(Ok(count), Err)
}

/// Returns the pattern and the layout of the data files in a folder, which must have one format.
/// Its subfolders are read if it has no data files of its own, or with `descends`.
pub(crate) fn folder_pattern(
    folder: &Path,
    descends: bool,
) -> Result<(PathBuf, FileLayout), CommandError> {
    check_table_format(folder)?;

    let all = PathPattern::new(ALL_FILES);
    let mut endings = BTreeSet::new();
    let mut has_own_files = false;
    let mut has_folders = false;
    all.walk(folder, |path, entry| {
        let name = entry.file_name().to_string_lossy().to_lowercase();
        if entry.path().is_dir() {
            has_folders |= all.enters(path);
        } else if is_selected_in_folder(path)
            && let Some(start) = name.rfind(&format!(".{}", format_extension(Path::new(&name))))
        {
            has_own_files |= !path.contains('/');
            endings.insert(name[start..].to_owned());
        }
    })
    .map_err(|error| file_failure(folder, &error))?;
    if has_own_files && has_folders && !descends {
        return Err(has_subfolders(&folder.display()));
    }

    let start = if has_folders || descends {
        ALL_FILES
    } else {
        "*"
    };
    let endings: Vec<_> = endings.into_iter().collect();
    match &endings[..] {
        [] => Err(no_files(&folder.display())),
        [ending] => {
            let pattern = folder.join(format!("{start}{ending}"));
            let layout = FileLayout::of_source(&format_extension(&pattern));
            Ok((pattern, layout.expect("only data files were kept")))
        }
        [first, ..] => Err(refused(
            format!(
                "`{}` has files that end in {}",
                folder.display(),
                endings.join(" and ")
            ),
            format!("name a pattern instead, such as '{start}{first}'"),
        )),
    }
}

/// Returns whether a folder's file is copied, and warns if one that may hold rows is not.
pub(crate) fn is_selected_in_folder(path: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or_default();
    let is_selected = matches_pattern("*", name)
        && FileLayout::of_source(&format_extension(Path::new(name))).is_some();
    if !is_selected && !name.is_empty() && !name.starts_with(['.', '_']) {
        tracing::warn!("`{path}` is left out, because its name does not end in a known format");
    }
    is_selected
}

/// Fails if a folder is a table with a log of its own, or one of its partitions.
fn check_table_format(folder: &Path) -> Result<(), CommandError> {
    for part in resolve(folder).ancestors() {
        if let Some(format) = TableFormat::of_folder(part) {
            return Err(format.refusal(&part.display()));
        }
        if !may_be_in_table(part) {
            break;
        }
    }
    Ok(())
}

pub(crate) fn may_be_in_table(folder: &Path) -> bool {
    let name = folder.file_name().unwrap_or_default().to_string_lossy();
    name == "data" || name.contains('=')
}

/// A format whose log says which of its Parquet files are current.
#[derive(Clone, Copy)]
pub(crate) enum TableFormat {
    Delta,
    Iceberg,
}

impl TableFormat {
    /// Recognizes a file of such a log.
    pub(crate) fn of_file(path: &str) -> Option<Self> {
        match path.rsplit('/').nth(1)? {
            "_delta_log" => Some(Self::Delta),
            "metadata" if path.contains(".metadata.json") => Some(Self::Iceberg),
            _ => None,
        }
    }

    fn of_folder(folder: &Path) -> Option<Self> {
        LOG_FOLDERS
            .iter()
            .flat_map(|log| fs::read_dir(folder.join(log)))
            .flatten()
            .flatten()
            .find_map(|entry| Self::of_file(&entry.path().to_string_lossy()))
    }

    pub(crate) fn refusal(self, source: &dyn fmt::Display) -> CommandError {
        let (table, function) = match self {
            Self::Delta => ("a Delta Lake table", "delta_scan"),
            Self::Iceberg => ("an Iceberg table", "iceberg_scan"),
        };
        refused(
            format!("`{source}` holds {table}, whose files can include deleted and outdated rows"),
            format!(
                "export its current rows first, for example in DuckDB: COPY (FROM {function}('FOLDER')) TO 'table.parquet'"
            ),
        )
    }
}

pub(crate) fn no_files(source: &dyn fmt::Display) -> CommandError {
    refused(
        format!("`{source}` has no file to copy"),
        "check the name; '**/*.csv' also looks in subfolders",
    )
}

pub(crate) fn has_subfolders(source: &dyn fmt::Display) -> CommandError {
    refused(
        format!("`{source}` has folders in it, whose files would be left out"),
        "name a pattern such as '**/*.csv' to include them, or '*.csv' to leave them out",
    )
}
