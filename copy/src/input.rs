//! Sources that are not one local file: a pattern, a folder, standard input, and objects in a bucket.
//!
//! Inferring types takes two passes, so what is not on disk is first saved there.

use std::{
    collections::BTreeSet,
    fmt, fs,
    io::{self, BufRead as _},
    path::{Path, PathBuf},
};

use hermod_connectors::internal::exchange::matches_pattern;
use hermod_host::{
    data_dir::{
        file_failure,
        staging::{StagingDir, remove_abandoned},
    },
    error::CommandError,
};

use super::{
    bucket::BucketFolder,
    endpoint::{CopyEndpoint, CopySide, FileLayout, format_extension},
    error::{ConnectorResult, refused},
    observer::CopyEvent,
    request::CopyRequest,
};

/// A source that must be saved before it can be copied.
pub(crate) enum RemoteInput {
    Stdin,
    /// The objects in a folder: one with this name, those that match it, or all if it is empty.
    Objects(BucketFolder, String),
}

impl RemoteInput {
    /// Returns `None` for any other source. Takes the options that concern a bucket.
    pub(crate) fn parse(
        text: &str,
        options: &mut Vec<String>,
    ) -> Result<Option<Self>, CommandError> {
        if text == "-" {
            return Ok(Some(Self::Stdin));
        }
        let parsed = BucketFolder::parse(text, options)?;
        Ok(parsed.map(|(folder, name)| Self::Objects(folder, name.to_owned())))
    }

    /// Saves the input in `directory`, and returns the path or pattern that stands for it.
    async fn save(&self, directory: &Path, request: &CopyRequest) -> Result<PathBuf, CommandError> {
        let Self::Objects(folder, name) = self else {
            return save_stdin(directory, &request.arguments.from_option)
                .map_err(|error| file_failure(directory, &error));
        };

        let bucket = folder.open()?;
        let mut names = vec![name.clone()];
        if name.is_empty() || has_wildcard(name) {
            let (listed, subfolders) = bucket.list(&folder.prefix).await.at_source()?;
            if name.is_empty() && subfolders > 0 {
                return Err(has_subfolders(self));
            }
            names = listed;
            names.retain(|listed| {
                if name.is_empty() {
                    is_selected_in_folder(listed)
                } else {
                    matches_pattern(name, listed)
                }
            });
        }
        if names.is_empty() {
            return Err(no_files(self));
        }

        request.report(CopyEvent::Downloading(self.to_string()));
        let local = directory.join(folder.name());
        fs::create_dir_all(&local).map_err(|error| file_failure(&local, &error))?;
        for name in &names {
            let key = format!("{}{name}", folder.prefix);
            bucket.download(&key, &local.join(name)).await.at_source()?;
        }
        Ok(local.join(name))
    }
}

impl fmt::Display for RemoteInput {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Stdin => f.write_str("standard input"),
            Self::Objects(folder, name) => write!(f, "{folder}{name}"),
        }
    }
}

/// Makes the source of a request local files. They are deleted with the returned directory.
pub(crate) async fn fetch(
    request: &mut CopyRequest,
    data_dir: &Path,
) -> Result<Option<StagingDir>, CommandError> {
    ensure_target_is_not_read(request)?;

    remove_abandoned(data_dir);
    let mut saved = None;
    if let Some(remote) = &request.remote_input {
        let directory =
            StagingDir::create(data_dir).map_err(|error| file_failure(data_dir, &error))?;
        let path = remote.save(directory.path(), request).await?;
        request.from = CopyEndpoint::from_path(path, CopySide::From)?;
        saved = Some(directory);
    }

    if let CopyEndpoint::File(path, _) = &request.from
        && let Some((folder, pattern)) = split_pattern(path)
    {
        let count = matching_files(path).len();
        if count == 0 {
            return Err(no_files(&request.from));
        }

        if count > 1 {
            request.report(CopyEvent::ReadingFiles(count));
        }
        if request.to.is_database() && request.target_name.is_none() {
            request.target_name = table_name(folder, pattern);
        }
    }
    Ok(saved)
}

/// Refuses a target that the next run would take for one of the source's files.
fn ensure_target_is_not_read(request: &CopyRequest) -> Result<(), CommandError> {
    let source = match &request.remote_input {
        Some(remote) => remote.to_string(),
        None => request.from.identity(),
    };
    let target = request.to.identity();

    if let Some((folder, pattern)) = source.rsplit_once('/')
        && let Some((target_folder, name)) = target.rsplit_once('/')
        && !request.from.is_database()
        && folder == target_folder
        && (pattern.is_empty() || has_wildcard(pattern) && matches_pattern(pattern, name))
    {
        return Err(refused(
            format!("`{}` would be one of the source's own files", request.to),
            "write to another folder",
        ));
    }
    Ok(())
}

/// Returns whether a folder's file is copied, and warns if one that may hold rows is not.
fn is_selected_in_folder(name: &str) -> bool {
    let is_selected = is_data_file(name);
    if !is_selected && !name.is_empty() && !name.starts_with(['.', '_']) {
        tracing::warn!("`{name}` is left out, because its name does not end in a known format");
    }
    is_selected
}

/// Saves standard input under a name that says its format.
fn save_stdin(directory: &Path, options: &[String]) -> io::Result<PathBuf> {
    let unnamed = directory.join("stdin");
    io::copy(&mut io::stdin().lock(), &mut fs::File::create(&unnamed)?)?;

    let mut reader = io::BufReader::new(fs::File::open(&unnamed)?);
    let start = reader.fill_buf()?;
    let text = start
        .strip_prefix("\u{feff}".as_bytes())
        .unwrap_or(start)
        .trim_ascii_start();
    let starts_as_json = [&b"{"[..], b"[", b"PAR1\x15", b"Obj\x01"]
        .iter()
        .any(|magic| text.starts_with(magic));
    let extension = match options
        .iter()
        .find_map(|option| option.strip_prefix("format="))
    {
        Some(format) if !format.eq_ignore_ascii_case("csv") => "ndjson",
        None if starts_as_json => "json",
        _ => "csv",
    };

    let path = unnamed.with_extension(extension);
    fs::rename(&unnamed, &path)?;
    Ok(path)
}

fn has_wildcard(name: &str) -> bool {
    name.contains(['*', '?'])
}

/// Returns the folder and the pattern of a path that has wildcards in its last name.
pub(crate) fn split_pattern(path: &Path) -> Option<(&Path, &str)> {
    let pattern = path
        .file_name()?
        .to_str()
        .filter(|name| has_wildcard(name) && !path.exists())?;
    let folder = path
        .parent()
        .filter(|folder| !folder.as_os_str().is_empty());
    Some((folder.unwrap_or(Path::new(".")), pattern))
}

/// Returns the files that a path or a pattern stands for, in order.
pub(crate) fn matching_files(path: &Path) -> Vec<PathBuf> {
    let Some((folder, pattern)) = split_pattern(path) else {
        return vec![path.to_owned()];
    };

    let mut files: Vec<_> = fs::read_dir(folder)
        .into_iter()
        .flatten()
        .flatten()
        .filter(|entry| matches_pattern(pattern, &entry.file_name().to_string_lossy()))
        .map(|entry| entry.path())
        .filter(|path| path.is_file())
        .collect();
    files.sort();
    files
}

fn is_data_file(name: &str) -> bool {
    let extension = format_extension(Path::new(name));
    matches_pattern("*", name) && FileLayout::of_source(&extension).is_some()
}

/// Returns the pattern and the layout of the data files in a folder, which must have one format.
pub(crate) fn folder_pattern(folder: &Path) -> Result<(PathBuf, FileLayout), CommandError> {
    let mut endings = BTreeSet::new();
    for entry in fs::read_dir(folder)
        .map_err(|error| file_failure(folder, &error))?
        .flatten()
    {
        let name = entry.file_name().to_string_lossy().to_lowercase();
        if entry.path().is_dir() && !name.starts_with(['.', '_']) {
            return Err(has_subfolders(&folder.display()));
        }

        let extension = format_extension(Path::new(&name));
        if is_selected_in_folder(&name)
            && let Some(start) = name.rfind(&format!(".{extension}"))
        {
            endings.insert(name[start..].to_owned());
        }
    }

    let endings: Vec<_> = endings.into_iter().collect();
    match &endings[..] {
        [] => Err(no_files(&folder.display())),
        [ending] => {
            let pattern = folder.join(format!("*{ending}"));
            let layout = FileLayout::of_source(&format_extension(&pattern));
            Ok((pattern, layout.expect("only data files were kept")))
        }
        [first, ..] => Err(refused(
            format!(
                "`{}` has files that end in {}",
                folder.display(),
                endings.join(" and ")
            ),
            format!("name a pattern instead, such as '*{first}'"),
        )),
    }
}

/// Returns the text before a pattern's first wildcard, or else the folder's name.
fn table_name(folder: &Path, pattern: &str) -> Option<String> {
    let start = pattern
        .split(['*', '?'])
        .next()?
        .trim_end_matches(['-', '_', '.', ' ']);
    let name = match start {
        "" => folder
            .canonicalize()
            .ok()?
            .file_name()?
            .to_str()?
            .to_owned(),
        start => start.to_owned(),
    };
    // In a target's name, a dot would separate a schema, and braces would be a placeholder.
    Some(name.replace(['.', '{', '}'], "_"))
}

fn no_files(source: &dyn fmt::Display) -> CommandError {
    refused(
        format!("`{source}` has no file to copy"),
        "check the name; wildcards work only in its last part",
    )
}

fn has_subfolders(source: &dyn fmt::Display) -> CommandError {
    refused(
        format!("`{source}` has folders in it, whose files would be left out"),
        "copy one folder at a time with `--append`, or name a pattern such as '*.csv'",
    )
}
