//! The secret operations that the API needs from its node.

use hermod_storage::ObjectKey;
use serde_json::Value;

use crate::platform::PlatformError;

/// Encrypts and decrypts values with the store encryption key.
pub trait SecretService: Send + Sync + 'static {
    /// Encrypts a value with the store encryption key. The result is an object with the single key
    /// `$sealed`, which can be decrypted only for `owner`.
    fn encrypt(&self, owner: &ObjectKey, plain: &Value) -> Result<Value, PlatformError>;

    /// Decrypts a value that was encrypted for `owner`.
    fn decrypt(&self, owner: &ObjectKey, sealed: &Value) -> Result<Value, PlatformError>;

    /// Returns the worker registration token that the node has generated, if it has one. It applies
    /// unless a token is configured.
    fn generated_worker_token(&self) -> Option<String> {
        None
    }
}
