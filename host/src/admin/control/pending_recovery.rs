//! An administrator recovery that was requested while the node was stopped, and that its next start applies.
//!
//! A stopped member cannot write to a replicated store, so the request waits in the data directory.

use std::{
    fs::{self, File, Permissions},
    io::{self, Write as _},
    os::unix::fs::PermissionsExt as _,
    path::Path,
    time::{Duration, SystemTime},
};

use hermod_storage::internal::AuditKind;
use hermod_storage::{
    StoreKey,
    registry::{AuditAction, PasswordHash},
};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::{admin::audit_log::LocalAuditLog, data_dir};

/// Name of the file in the data directory. Also the encryption context of its contents.
const FILE: &str = "administrator.pending";

/// How long a request stays valid, so that a forgotten or restored one is not applied unexpectedly.
const VALID_FOR: Duration = Duration::from_hours(24);

/// A request to reset or create an administrator.
#[derive(Serialize, Deserialize)]
pub struct PendingRecovery {
    pub user: String,
    pub password: PasswordHash,
    /// Time of the request, in milliseconds since the Unix epoch.
    pub requested_ms: u64,
    requested_by: String,
    address: String,
    details: Map<String, Value>,
}

impl PendingRecovery {
    /// The audit log action, whether or not the node was running.
    pub const ACTION: AuditKind = AuditKind::UserRecover;

    /// Creates a request on behalf of the operating system user running this process.
    pub fn new(directory: &Path, user: &str, password: PasswordHash) -> Self {
        let audit = LocalAuditLog::for_directory(directory).audit(Self::ACTION);
        Self {
            user: user.to_owned(),
            password,
            requested_ms: now_ms(),
            requested_by: audit.user.to_string(),
            address: audit.address,
            details: audit.details,
        }
    }

    pub fn audit(&self) -> AuditAction {
        AuditAction {
            user: self.requested_by.as_str().into(),
            address: self.address.clone(),
            action: Self::ACTION.as_str(),
            details: self.details.clone(),
        }
    }

    /// Writes the request durably, replacing an earlier one.
    pub fn save(&self, directory: &Path, key: &StoreKey) -> io::Result<()> {
        // I10: encrypted and authenticated with the store key, so write access to this file does
        // not grant administrator access.
        let encrypted = key.encrypt(FILE, &serde_json::to_vec(self)?);
        let encrypted = encrypted.map_err(io::Error::other)?;
        Self::remove(directory)?;
        let path = directory.join(FILE);
        let mut file = File::create_new(&path)?;
        // The service user must be able to read the file even if root wrote it.
        file.set_permissions(Permissions::from_mode(0o644))?;
        file.write_all(encrypted.as_bytes())?;
        file.sync_all()?;
        data_dir::sync_parent(&path)
    }

    pub fn exists(directory: &Path) -> bool {
        directory.join(FILE).exists()
    }

    /// Reads the request; the error says why it must not be applied.
    pub fn load(directory: &Path, key: &StoreKey) -> Result<Self, String> {
        let encrypted = fs::read_to_string(directory.join(FILE));
        let encrypted = encrypted.map_err(|error| format!("cannot read `{FILE}`: {error}"))?;
        let plaintext = key.open(FILE, &encrypted).ok();
        let pending: Self = plaintext
            .and_then(|plaintext| serde_json::from_slice(&plaintext).ok())
            .ok_or_else(|| {
                format!("`{FILE}` is corrupt or was not encrypted with the store key")
            })?;
        if Duration::from_millis(now_ms().saturating_sub(pending.requested_ms)) > VALID_FOR {
            return Err("the request is older than 24 hours".to_owned());
        }
        Ok(pending)
    }

    pub fn remove(directory: &Path) -> io::Result<()> {
        match fs::remove_file(directory.join(FILE)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed,
        }
    }
}

fn now_ms() -> u64 {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
    now.map_or(0, |elapsed| elapsed.as_millis() as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn i10_loads_only_recent_request_encrypted_with_store_key() {
        let directory = tempfile::tempdir().unwrap();
        let (directory, key) = (directory.path(), StoreKey::generate().unwrap());
        let mut pending = PendingRecovery::new(directory, "ann", PasswordHash::new("hash"));
        pending.save(directory, &key).unwrap();
        assert_eq!(PendingRecovery::load(directory, &key).unwrap().user, "ann");
        assert!(PendingRecovery::load(directory, &StoreKey::generate().unwrap()).is_err());

        fs::write(directory.join(FILE), serde_json::to_vec(&pending).unwrap()).unwrap();
        assert!(PendingRecovery::load(directory, &key).is_err());

        pending.requested_ms -= VALID_FOR.as_millis() as u64 + 1;
        pending.save(directory, &key).unwrap();
        assert!(PendingRecovery::load(directory, &key).is_err());
    }
}
