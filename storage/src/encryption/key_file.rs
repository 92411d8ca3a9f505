//! The file that holds a store encryption key.

use std::{
    fs::{self, File, OpenOptions},
    io::{self, Read, Write},
    os::unix::fs::{OpenOptionsExt, PermissionsExt},
    path::{Path, PathBuf},
};

use zeroize::Zeroizing;

use super::{EncryptionError, MalformedKey, StoreKey, hex};

/// Maximum size of a key file: a key plus any whitespace that an editor adds.
const FILE_BYTES_MAX: u64 = 256;

/// An error reading or writing a key file.
#[derive(Debug, thiserror::Error)]
pub enum KeyFileError {
    /// The file cannot be read or written.
    #[error("key file `{path}`: {source}")]
    Io {
        /// Path of the key file.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
    /// Users other than the owner can read or modify the file.
    #[error(
        "key file `{path}` is accessible to other users (mode {mode:03o}). Set its mode to 600"
    )]
    OpenToOthers {
        /// Path of the key file.
        path: PathBuf,
        /// The file's permission bits.
        mode: u32,
    },
    /// The file does not contain a valid key.
    #[error("key file `{path}`: {source}")]
    Malformed {
        /// Path of the key file.
        path: PathBuf,
        /// The underlying error.
        source: MalformedKey,
    },
    /// The file contains a different key than the one being saved.
    #[error("key file `{path}` contains key `{found}`, expected `{expected}`")]
    Other {
        /// Path of the key file.
        path: PathBuf,
        /// Fingerprint of the key in the file.
        found: String,
        /// Fingerprint of the key being saved.
        expected: String,
    },
    /// Key generation failed.
    #[error(transparent)]
    Seal(#[from] EncryptionError),
}

impl StoreKey {
    /// Reads a key file. Returns `None` if it does not exist.
    pub fn load(path: &Path) -> Result<Option<Self>, KeyFileError> {
        let io_error = |source| KeyFileError::Io {
            path: path.to_owned(),
            source,
        };
        let file = match File::open(path) {
            Ok(file) => file,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(io_error(error)),
        };
        let mode = file.metadata().map_err(io_error)?.permissions().mode() & 0o777;
        // I10: a key that other users can read is not secret, and one they can modify cannot be
        // trusted.
        if mode & 0o077 != 0 {
            let path = path.to_owned();
            return Err(KeyFileError::OpenToOthers { path, mode });
        }
        let mut text = Zeroizing::new(String::new());
        file.take(FILE_BYTES_MAX)
            .read_to_string(&mut text)
            .map_err(io_error)?;
        let key = Self::from_text(&text).map_err(|source| KeyFileError::Malformed {
            path: path.to_owned(),
            source,
        })?;
        Ok(Some(key))
    }

    /// Reads a key file, or creates it with a random key if it does not exist.
    ///
    /// # Durability
    /// The file and its directory entry are synced before this returns, so nothing is encrypted
    /// with a key that could be lost.
    pub fn load_or_create(path: &Path) -> Result<Self, KeyFileError> {
        if let Some(key) = Self::load(path)? {
            return Ok(key);
        }
        let key = Self::generate()?;
        match key.write_new(path) {
            Ok(()) => Ok(key),
            // Another process won the race; use its key.
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                Self::load(path)?.ok_or(KeyFileError::Io {
                    path: path.to_owned(),
                    source: error,
                })
            }
            Err(source) => Err(KeyFileError::Io {
                path: path.to_owned(),
                source,
            }),
        }
    }

    /// Durably saves this key to a file, like [`load_or_create`](Self::load_or_create). An existing
    /// file with the same key is accepted. A file with a different key is an error and is left
    /// untouched.
    pub fn save(&self, path: &Path) -> Result<(), KeyFileError> {
        let source = match self.write_new(path) {
            Ok(()) => return Ok(()),
            Err(error) => error,
        };
        if source.kind() == io::ErrorKind::AlreadyExists
            && let Some(existing) = Self::load(path)?
        {
            if existing == *self {
                return Ok(());
            }
            return Err(KeyFileError::Other {
                path: path.to_owned(),
                found: existing.fingerprint(),
                expected: self.fingerprint(),
            });
        }
        let path = path.to_owned();
        Err(KeyFileError::Io { path, source })
    }

    /// Creates the key file atomically, without ever overwriting an existing file.
    fn write_new(&self, path: &Path) -> io::Result<()> {
        let directory = path
            .parent()
            .filter(|parent| !parent.as_os_str().is_empty());
        let directory = directory.unwrap_or(Path::new("."));
        let mut temp_path = path.as_os_str().to_owned();
        temp_path.push(format!(".{}.part", std::process::id()));
        let temp_path = PathBuf::from(temp_path);
        let written = self.write_temp_file(&temp_path).and_then(|()| {
            // A hard link fails if the name exists, whereas a rename would replace the file.
            fs::hard_link(&temp_path, path)
        });
        let removed = fs::remove_file(&temp_path);
        written.and(removed)?;
        File::open(directory)?.sync_all()
    }

    fn write_temp_file(&self, temp_path: &Path) -> io::Result<()> {
        let mut file = OpenOptions::new()
            .write(true)
            .create(true)
            .truncate(true)
            .mode(0o600)
            .open(temp_path)?;
        let text = Zeroizing::new(hex(self.expose()) + "\n");
        file.write_all(text.as_bytes())?;
        file.sync_all()
    }
}
