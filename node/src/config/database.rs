//! `db_config.yaml`: which metadata store a data directory has worked with, so that the next start needs not be told.
//!
//! A node writes it into its data directory when it first works with a store. Where there is none, one in the working
//! directory counts, as it does in older installations.

use std::{
    collections::BTreeMap,
    io,
    path::{Path, PathBuf},
};

use hermod_storage::{Dialect, masked_address};
use serde_json::Value;

use super::{Faults, Origin, Setting, Settings};
use crate::{bundle, data_dir};

/// Name of the file.
pub(crate) const FILE: &str = "db_config.yaml";

/// Name of the file that names the store in use while [`FILE`] names the empty one that the next start moves it to.
pub(crate) const PREVIOUS_FILE: &str = "db_config.previous.yaml";

/// Its members, and the keys that they stand for.
const MEMBERS: [(&str, &str); 2] = [("type", "db_type"), ("conn", "db_conn")];

/// Adds what the file says to the values that `hermod.toml` gives; `wanted` is the type that is asked for elsewhere.
pub(super) fn add(
    data_dir: &Path,
    wanted: Option<String>,
    values: &mut BTreeMap<&'static str, (String, String)>,
    faults: &mut Faults,
) {
    let Some((path, text)) = find(data_dir, faults) else {
        return;
    };
    let found = parse(&path, &text, faults);
    let kind = found.get("db_type").map(|(text, _)| text.clone());
    // A connection is one of its type: where another type is asked for, it means nothing.
    if let Some(wanted) = wanted
        && kind.is_some_and(|kind| kind != wanted.trim())
    {
        return;
    }
    for (key, value) in found {
        values.entry(key).or_insert(value);
    }
}

fn find(data_dir: &Path, faults: &mut Faults) -> Option<(PathBuf, String)> {
    for path in [data_dir.join(FILE), PathBuf::from(FILE)] {
        match hermod_sdk::read_text(&path) {
            Ok(text) => return Some((path, text)),
            // A data directory that cannot be used is told of by whoever uses it.
            Err(error)
                if matches!(
                    error.kind(),
                    io::ErrorKind::NotFound
                        | io::ErrorKind::NotADirectory
                        | io::ErrorKind::PermissionDenied
                ) => {}
            Err(error) => {
                faults.push(format!("{}: cannot be read: {error}", path.display()));
                return None;
            }
        }
    }
    None
}

fn parse(path: &Path, text: &str, faults: &mut Faults) -> BTreeMap<&'static str, (String, String)> {
    let file = path.display();
    let mut found = BTreeMap::new();
    let (value, lines) = match bundle::parse_yaml(text) {
        Ok(parsed) => parsed,
        Err(malformed) => {
            let line = malformed.line.unwrap_or(1);
            faults.push(format!("{file}:{line}: {}", malformed.message));
            return found;
        }
    };
    let Value::Object(members) = value else {
        faults.push(format!(
            "{file}:1: must be a mapping with `type` and `conn`"
        ));
        return found;
    };
    for (name, value) in members {
        let line = lines.get(&format!("/{name}")).copied().unwrap_or(1);
        let place = format!("{file}:{line}");
        match (MEMBERS.iter().find(|(known, _)| *known == name), value) {
            (Some((_, key)), Value::String(text)) => {
                found.insert(*key, (text, place));
            }
            (Some(_), _) => faults.push(format!("{place}: `{name}` must be text")),
            // Older installations have members for what this version does not do; empty ones ask for nothing.
            (None, Value::String(text)) if text.is_empty() => {}
            (None, _) => faults.push(format!(
                "{place}: unknown member `{name}`; known are `type` and `conn`"
            )),
        }
    }
    found
}

/// Returns the store that a data directory has worked with, if its file says so.
pub(crate) fn known(directory: &Path) -> Option<(String, String)> {
    read(&directory.join(FILE))
}

/// Returns the store that is still in use, if a move to another one is pending.
pub(crate) fn previous(directory: &Path) -> Option<(String, String)> {
    read(&directory.join(PREVIOUS_FILE)).filter(|store| Some(store) != known(directory).as_ref())
}

/// Records the store that holds the node's state, which ends a pending move.
pub(crate) fn remember(directory: &Path, text: &str) -> io::Result<()> {
    let saved = std::fs::read_to_string(directory.join(FILE));
    if !saved.is_ok_and(|saved| saved.trim_end() == text) {
        data_dir::write_line(directory, FILE, text)?;
    }
    let previous = directory.join(PREVIOUS_FILE);
    match std::fs::remove_file(&previous) {
        Ok(()) => data_dir::sync_name(&previous),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(error),
    }
}

/// Returns the settings that take precedence over the file, without passwords.
pub(super) fn overrides(settings: &Settings) -> Vec<Setting> {
    let is_override = |setting: &&Setting| match &setting.origin {
        Origin::Default => false,
        Origin::File(place) => !place.contains(FILE),
        Origin::Environment(_) | Origin::Flag(_) => true,
    };
    let both = MEMBERS.iter().map(|(_, key)| settings.text(key));
    let masked = |setting: &Setting| Setting {
        text: setting.shown(),
        ..setting.clone()
    };
    both.filter(is_override).map(masked).collect()
}

/// Masks the password in a connection string of any kind of store (I10).
pub(super) fn masked(conn: &str) -> String {
    let first_word = conn.trim_start().split(['=', ' ']).next();
    let is_keyword = |word: &str| word.chars().all(|c| c.is_ascii_alphabetic() || c == '_');
    if conn.contains('=') && first_word.is_some_and(is_keyword) {
        // `host=… password=…`
        masked_address(Dialect::Postgres, conn)
    } else {
        // URLs and `user:password@tcp(…)`; a path stays as it is.
        masked_address(Dialect::MySql, conn)
    }
}

fn read(path: &Path) -> Option<(String, String)> {
    let text = hermod_sdk::read_text(path).ok()?;
    let mut found = parse(path, &text, &mut Faults::default());
    let mut member = |key| found.remove(key).map(|(text, _)| text);
    Some((member("db_type")?, member("db_conn").unwrap_or_default()))
}

/// Returns the text of the file for a store.
pub(crate) fn text(kind: &str, conn: &str) -> String {
    let mut text = format!("type: {kind}");
    if !conn.is_empty() {
        text += &format!("\nconn: {}", Value::from(conn));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn i10_every_form_of_connection_string_is_shown_without_its_password() {
        for (conn, shown) in [
            (
                "postgres://a:pw@h/d?sslmode=disable",
                "postgres://a:***@h/d?sslmode=disable",
            ),
            ("host=h password='p@w' user=a", "host=h password=*** user=a"),
            ("a:p=w@tcp(h:3306)/d", "a:***@tcp(h:3306)/d"),
            ("/var/lib/hermod/meta.db", "/var/lib/hermod/meta.db"),
            ("", ""),
        ] {
            assert_eq!(masked(conn), shown);
        }
    }
}
