//! The saved login of the current user: `$XDG_CONFIG_HOME/hermod/client.toml`, with owner-only
//! permissions.

use std::{
    fs::{self, DirBuilder, OpenOptions, Permissions},
    io::{self, Write},
    os::unix::fs::{DirBuilderExt, OpenOptionsExt, PermissionsExt},
    path::{Path, PathBuf},
};

use hermod_api::ErrorCode;
use serde::{Deserialize, Serialize};

use super::{ClientSecret, ServerAddress, env_var};
use crate::error::CommandError;

/// A saved login: the server and its API token.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SavedLogin {
    /// The server URL.
    pub server: String,
    /// The username.
    pub user: String,
    /// The token's ID, which is used to revoke it.
    pub token_id: String,
    /// The token.
    pub token: ClientSecret,
}

/// The serialized form of a saved login.
#[derive(Serialize)]
struct SavedLoginFile<'a> {
    server: &'a str,
    user: &'a str,
    token_id: &'a str,
    token: &'a str,
}

impl SavedLogin {
    /// Returns the path of the login file.
    pub fn path() -> Result<PathBuf, CommandError> {
        let absolute = |name| {
            env_var(name)
                .map(PathBuf::from)
                .filter(|path| path.is_absolute())
        };
        let base = absolute("XDG_CONFIG_HOME").or_else(|| Some(absolute("HOME")?.join(".config")));
        let base = base.ok_or_else(|| {
            let message =
                "cannot locate `hermod/client.toml`: neither XDG_CONFIG_HOME nor HOME is an absolute path";
            CommandError::new(ErrorCode::Configuration, message)
                .with_hint("set one of them, or use HERMOD_SERVER and HERMOD_TOKEN, which need no file")
        })?;
        Ok(base.join("hermod").join("client.toml"))
    }

    /// Reads the saved login. Returns `None` if there is none.
    pub fn read() -> Result<Option<Self>, CommandError> {
        match Self::path() {
            Ok(path) => Self::read_from(&path),
            // Without a configuration directory, there is no saved login.
            Err(_) => Ok(None),
        }
    }

    /// Reads the saved login if it belongs to `server`.
    pub fn for_server(server: &ServerAddress) -> Result<Option<Self>, CommandError> {
        // I10: a token is only sent to the server that issued it.
        let is_for_server = |account: &Self| {
            ServerAddress::parse(&account.server).is_ok_and(|saved| saved == *server)
        };
        Ok(Self::read()?.filter(is_for_server))
    }

    fn read_from(path: &Path) -> Result<Option<Self>, CommandError> {
        let invalid = |message: String| {
            let message = format!("`{}` {message}", path.display());
            CommandError::new(ErrorCode::Configuration, message)
                .with_hint("remove the file and run `hermod login` again")
        };
        let text = match fs::read_to_string(path) {
            Ok(text) => text,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(invalid(format!("cannot be read: {error}"))),
        };
        let mode = fs::metadata(path).map(|metadata| metadata.permissions().mode());
        if mode.is_ok_and(|mode| mode & 0o077 != 0) {
            return Err(invalid("is accessible by others".to_owned()).with_hint(
                "revoke its token with `hermod token revoke`, remove the file, and run `hermod login` again",
            ));
        }
        // The parser's error message quotes the file, which contains the token (I10).
        toml::from_str(&text)
            .map(Some)
            .map_err(|_| invalid("is not a valid `hermod login` file".to_owned()))
    }

    /// Saves the login so that it is never readable by other users.
    pub fn write(&self) -> Result<PathBuf, CommandError> {
        let path = Self::path()?;
        self.write_to(&path).map_err(|error| {
            let message = format!("cannot write `{}`: {error}", path.display());
            CommandError::new(ErrorCode::Configuration, message)
                .with_hint("make the directory writable, or use HERMOD_SERVER and HERMOD_TOKEN")
        })?;
        Ok(path)
    }

    fn write_to(&self, path: &Path) -> io::Result<()> {
        let stored = SavedLoginFile {
            server: &self.server,
            user: &self.user,
            token_id: &self.token_id,
            token: self.token.reveal(),
        };
        let text = toml::to_string(&stored).map_err(io::Error::other)?;
        let directory = path.parent().unwrap_or(path);
        DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(directory)?;
        let temp_path = directory.join(format!("client.toml.{}", std::process::id()));
        let mut file = OpenOptions::new()
            .write(true)
            .create(true)
            .truncate(true)
            .mode(0o600)
            .open(&temp_path)?;
        file.set_permissions(Permissions::from_mode(0o600))?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        fs::rename(&temp_path, path)
    }

    /// Deletes the saved login.
    pub fn delete() -> Result<(), CommandError> {
        let path = Self::path()?;
        match fs::remove_file(&path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                let message = format!("cannot remove `{}`: {error}", path.display());
                Err(CommandError::new(ErrorCode::Configuration, message)
                    .with_hint("remove the file manually"))
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn account() -> SavedLogin {
        SavedLogin {
            server: "http://h".to_owned(),
            user: "ann".to_owned(),
            token_id: "1".to_owned(),
            token: ClientSecret::new("hmd_hunter2"),
        }
    }

    #[test]
    fn i10_login_file_is_owner_only_and_rejected_otherwise() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("a/hermod/client.toml");
        assert!(SavedLogin::read_from(&path).unwrap().is_none());
        account().write_to(&path).unwrap();
        let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
        assert_eq!(mode(&path), 0o600);
        assert_eq!(mode(path.parent().unwrap()), 0o700);
        let loaded = SavedLogin::read_from(&path).unwrap().unwrap();
        assert_eq!(loaded.token.reveal(), "hmd_hunter2");
        assert!(!format!("{loaded:?}").contains("hunter2"));
        fs::set_permissions(&path, Permissions::from_mode(0o644)).unwrap();
        let failure = SavedLogin::read_from(&path).unwrap_err();
        assert!(failure.message.contains("by others"), "{failure}");
    }

    #[test]
    fn i10_parse_error_does_not_quote_file() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("client.toml");
        account().write_to(&path).unwrap();
        fs::write(&path, "token = hmd_hunter2\n").unwrap();
        let failure = SavedLogin::read_from(&path).unwrap_err();
        assert!(!failure.to_string().contains("hunter2"), "{failure}");
    }
}
