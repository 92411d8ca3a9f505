//! Encryption of connector secrets.

use std::time::Duration;

use hermod_api::platform::{PlatformError, SecretService};
use hermod_storage::ObjectKey;
use serde_json::{Value, json};

use super::ApiBackend;
use crate::base::error::{conflict, unavailable};

impl SecretService for ApiBackend {
    fn encrypt(&self, owner: &ObjectKey, plaintext: &Value) -> Result<Value, PlatformError> {
        let key = self.context.key.get().ok_or_else(no_key)?;
        let ciphertext = key
            .encrypt(&owner.to_string(), plaintext.to_string().as_bytes())
            .map_err(unavailable)?;
        Ok(json!({"$sealed": ciphertext}))
    }

    fn decrypt(&self, owner: &ObjectKey, encrypted: &Value) -> Result<Value, PlatformError> {
        let key = self.context.key.get().ok_or_else(no_key)?;
        let mut value = encrypted.clone();
        key.decrypt_all(&mut value, &owner.to_string())
            .map_err(|error| conflict(format!("a secret {error}")))?;
        Ok(value)
    }

    fn generated_worker_token(&self) -> Option<String> {
        self.context.generated_worker_token.get().cloned()
    }
}

fn no_key() -> PlatformError {
    let mut error = unavailable("this node does not have the store encryption key yet");
    error.retry_after = Some(Duration::from_secs(1));
    error
}
