//! `db_config.yaml`: records which metadata store a data directory uses, so that later starts need
//! no store settings.
//!
//! A node writes the file to its data directory the first time it uses a store. If it is missing
//! there, the one in the working directory is used, for compatibility with older installations.

use std::{
    collections::BTreeMap,
    io,
    path::{Path, PathBuf},
};

use hermod_storage::{SqlStoreDialect, mask_connection_string};
use serde_json::Value;

use super::{ConfigErrors, ConfigSetting, RawSettings, SettingOrigin};
use crate::{bundle, data_dir};

/// The file name.
pub const FILE: &str = "db_config.yaml";

/// File that records the store in use while [`FILE`] points to the empty store that the next start
/// migrates to.
pub const PREVIOUS_FILE: &str = "db_config.previous.yaml";

/// The fields of the file, and the configuration keys they map to.
const FIELDS: [(&str, &str); 2] = [("type", "db_type"), ("conn", "db_conn")];

/// Merges the file into the values from `hermod.toml`. `requested_type` is the store type
/// configured elsewhere, if any.
pub(super) fn merge_into(
    data_dir: &Path,
    requested_type: Option<String>,
    values: &mut BTreeMap<&'static str, (String, String)>,
    errors: &mut ConfigErrors,
) {
    let Some((path, text)) = find(data_dir, errors) else {
        return;
    };
    let file_values = parse(&path, &text, errors);
    let kind = file_values.get("db_type").map(|(text, _)| text.clone());
    // A connection string is specific to its store type, so ignore the file if another type is
    // requested.
    if let Some(requested_type) = requested_type
        && kind.is_some_and(|kind| kind != requested_type.trim())
    {
        return;
    }
    for (key, value) in file_values {
        values.entry(key).or_insert(value);
    }
}

fn find(data_dir: &Path, errors: &mut ConfigErrors) -> Option<(PathBuf, String)> {
    for path in [data_dir.join(FILE), PathBuf::from(FILE)] {
        match hermod_sdk::read_text(&path) {
            Ok(text) => return Some((path, text)),
            // An unusable data directory is reported later, when it is opened.
            Err(error)
                if matches!(
                    error.kind(),
                    io::ErrorKind::NotFound
                        | io::ErrorKind::NotADirectory
                        | io::ErrorKind::PermissionDenied
                ) => {}
            Err(error) => {
                errors.push(format!("{}: cannot read the file: {error}", path.display()));
                return None;
            }
        }
    }
    None
}

fn parse(
    path: &Path,
    text: &str,
    errors: &mut ConfigErrors,
) -> BTreeMap<&'static str, (String, String)> {
    let file = path.display();
    let mut values = BTreeMap::new();
    let (value, lines) = match bundle::parse_yaml(text) {
        Ok(parsed) => parsed,
        Err(syntax_error) => {
            let line = syntax_error.line.unwrap_or(1);
            errors.push(format!("{file}:{line}: {}", syntax_error.message));
            return values;
        }
    };
    let Value::Object(fields) = value else {
        errors.push(format!(
            "{file}:1: must be a mapping with `type` and `conn`"
        ));
        return values;
    };
    for (name, value) in fields {
        let line = lines.get(&format!("/{name}")).copied().unwrap_or(1);
        let location = format!("{file}:{line}");
        match (FIELDS.iter().find(|(field, _)| *field == name), value) {
            (Some((_, key)), Value::String(text)) => {
                values.insert(*key, (text, location));
            }
            (Some(_), _) => errors.push(format!("{location}: `{name}` must be a string")),
            // Older installations have fields for features that this version lacks. Empty ones are
            // harmless.
            (None, Value::String(text)) if text.is_empty() => {}
            (None, _) => errors.push(format!(
                "{location}: unknown field `{name}`; expected `type` or `conn`"
            )),
        }
    }
    values
}

/// Returns the store type and connection string recorded in a data directory, if any.
pub fn recorded(directory: &Path) -> Option<(String, String)> {
    read(&directory.join(FILE))
}

/// Returns the store that is still in use, if a move to another one is pending.
pub fn previous(directory: &Path) -> Option<(String, String)> {
    read(&directory.join(PREVIOUS_FILE)).filter(|store| Some(store) != recorded(directory).as_ref())
}

/// Records the store that holds the node's state, which ends a pending move.
pub fn remember(directory: &Path, text: &str) -> io::Result<()> {
    let saved = std::fs::read_to_string(directory.join(FILE));
    if !saved.is_ok_and(|saved| saved.trim_end() == text) {
        data_dir::write_line(directory, FILE, text)?;
    }
    let previous = directory.join(PREVIOUS_FILE);
    match std::fs::remove_file(&previous) {
        Ok(()) => data_dir::sync_parent(&previous),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(error),
    }
}

/// Returns the settings that take precedence over the file, without passwords.
pub(super) fn overrides(settings: &RawSettings) -> Vec<ConfigSetting> {
    let is_override = |setting: &&ConfigSetting| match &setting.origin {
        SettingOrigin::Default => false,
        SettingOrigin::File(location) => !location.contains(FILE),
        SettingOrigin::Environment(_) | SettingOrigin::Flag(_) => true,
    };
    let db_settings = FIELDS.iter().map(|(_, key)| settings.setting(key));
    let masked = |setting: &ConfigSetting| ConfigSetting {
        text: setting.redacted(),
        ..setting.clone()
    };
    db_settings.filter(is_override).map(masked).collect()
}

/// Masks the password in a connection string of any kind of store (I10).
pub(super) fn masked(conn: &str) -> String {
    #[cfg(feature = "mongodb")]
    if conn.trim_start().starts_with("mongodb") {
        return hermod_storage::MongodbStore::mask_uri(conn);
    }
    let first_word = conn.trim_start().split(['=', ' ']).next();
    let is_keyword = |word: &str| word.chars().all(|c| c.is_ascii_alphabetic() || c == '_');
    if conn.contains('=') && first_word.is_some_and(is_keyword) {
        // `host=… password=…`
        mask_connection_string(SqlStoreDialect::Postgres, conn)
    } else {
        // URLs and `user:password@tcp(…)`; a path stays as it is.
        mask_connection_string(SqlStoreDialect::MySql, conn)
    }
}

fn read(path: &Path) -> Option<(String, String)> {
    let text = hermod_sdk::read_text(path).ok()?;
    let mut values = parse(path, &text, &mut ConfigErrors::default());
    let mut field = |key| values.remove(key).map(|(text, _)| text);
    Some((field("db_type")?, field("db_conn").unwrap_or_default()))
}

/// Renders the file contents for a store.
pub fn render(kind: impl std::fmt::Display, conn: &str) -> String {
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
    fn i10_masks_password_in_every_connection_string_format() {
        for (conn, expected) in [
            (
                "postgres://a:pw@h/d?sslmode=disable",
                "postgres://a:***@h/d?sslmode=disable",
            ),
            ("host=h password='p@w' user=a", "host=h password=*** user=a"),
            ("a:p=w@tcp(h:3306)/d", "a:***@tcp(h:3306)/d"),
            ("/var/lib/hermod/meta.db", "/var/lib/hermod/meta.db"),
            ("", ""),
        ] {
            assert_eq!(masked(conn), expected);
        }
    }
}
