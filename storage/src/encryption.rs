//! Encryption of secrets at rest (I10). Each store has one key, and each secret is bound to the
//! object it belongs to.
//!
//! An encrypted secret is a string: `v1:` followed by the base64 encoding of an 8-byte key ID, an
//! 8-byte context ID, a random 24-byte nonce and the XChaCha20-Poly1305 ciphertext. The IDs are
//! derived from SHA-256. They allow clear error messages and are authenticated together with the
//! full context. In a JSON document, an encrypted value is `{"$sealed": "v1:…"}`.
//!
//! Source: XChaCha20-Poly1305, <https://datatracker.ietf.org/doc/html/draft-irtf-cfrg-xchacha>. A
//! random 192-bit nonce avoids a counter, which several nodes would have to share.

mod key_file;
mod rotation;

use std::{
    collections::HashMap,
    fmt,
    sync::{Arc, RwLock},
};

use base64::{Engine, engine::general_purpose::STANDARD as BASE64};
use chacha20poly1305::{
    KeyInit, XChaCha20Poly1305, XNonce,
    aead::{Aead, Payload},
};
use hkdf::Hkdf;
use rand::{TryRng, rngs::SysRng};
use serde_json::{Map, Value};
use sha2::{Digest, Sha256};
use zeroize::{Zeroize, Zeroizing};

pub use self::key_file::KeyFileError;

/// Length of a store encryption key in bytes.
const KEY_BYTES: usize = 32;
const ID_BYTES: usize = 8;
const NONCE_BYTES: usize = 24;
/// Length of the header that precedes the ciphertext.
const HEADER_BYTES: usize = 2 * ID_BYTES + NONCE_BYTES;

/// Prefix of every encrypted string.
const VERSION: &str = "v1:";

/// The only field of an encrypted value in JSON.
const SEALED_KEY: &str = "$sealed";

/// Maximum JSON nesting depth to traverse. Parsed documents never exceed it.
const DEPTH_MAX: usize = 128;

/// A store's encryption key. The key material is only revealed on explicit request.
///
/// A key can be [rotated](Self::rotate_to) while it is in use, which affects all of its clones.
#[derive(Clone)]
pub struct StoreKey {
    bytes: Zeroizing<[u8; KEY_BYTES]>,
    rotation: Arc<RwLock<rotation::KeyRotation>>,
}

/// The input is not a valid store encryption key. The error does not include the input.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a store encryption key must be 32 bytes, encoded as 64 hexadecimal digits or as base64")]
pub struct MalformedKey;

/// An encryption or decryption error. It never includes the secret.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EncryptionError {
    /// The input is not an encrypted value, or was encrypted by a newer version.
    #[error("is not an encrypted value in format version 1")]
    Malformed,
    /// The value was encrypted with a different key.
    #[error("was encrypted with key `{found}`, but this store's encryption key is `{expected}`")]
    OtherKey {
        /// Fingerprint prefix of the other key.
        found: String,
        /// Fingerprint prefix of this key.
        expected: String,
    },
    /// The value belongs to a different object.
    #[error("was encrypted for an object other than `{context}`")]
    OtherContext {
        /// The context used for decryption.
        context: String,
    },
    /// The value failed authentication.
    #[error("is corrupt")]
    Damaged,
    /// The operating system's random number generator failed.
    #[error("the system random number generator is unavailable")]
    NoRandomness,
    /// JSON is nested too deeply.
    #[error("is nested too deeply")]
    TooDeep,
    /// One of the other errors occurred for a value inside a document.
    #[error("value at `{pointer}` {source}")]
    At {
        /// JSON pointer to the value.
        pointer: String,
        /// The underlying error.
        source: Box<EncryptionError>,
    },
}

impl fmt::Debug for StoreKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // I10: print only what is safe to log.
        f.debug_tuple("StoreKey")
            .field(&self.fingerprint())
            .finish()
    }
}

impl PartialEq for StoreKey {
    /// Compares fingerprints, so that timing reveals nothing about the keys.
    fn eq(&self, other: &Self) -> bool {
        self.fingerprint() == other.fingerprint()
    }
}

impl Eq for StoreKey {}

impl StoreKey {
    fn new(bytes: Zeroizing<[u8; KEY_BYTES]>) -> Self {
        Self {
            bytes,
            rotation: Arc::default(),
        }
    }

    /// Generates a random key.
    pub fn generate() -> Result<Self, EncryptionError> {
        let mut bytes = Zeroizing::new([0; KEY_BYTES]);
        fill_random(&mut *bytes)?;
        Ok(Self::new(bytes))
    }

    /// Creates a key from raw bytes.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, MalformedKey> {
        let bytes: [u8; KEY_BYTES] = bytes.try_into().map_err(|_| MalformedKey)?;
        Ok(Self::new(Zeroizing::new(bytes)))
    }

    /// Parses a hexadecimal or base64 key, as found in an environment variable or a key file.
    pub fn from_text(text: &str) -> Result<Self, MalformedKey> {
        let text = text.trim();
        let mut bytes = if text.len() == 2 * KEY_BYTES {
            from_hex(text).ok_or(MalformedKey)?
        } else {
            BASE64.decode(text).map_err(|_| MalformedKey)?
        };
        let key = Self::from_bytes(&bytes);
        bytes.zeroize();
        key
    }

    /// Returns the raw key, for transfer to a cluster member that does not have it.
    pub fn expose(&self) -> &[u8] {
        &*self.bytes
    }

    /// Returns 32 hexadecimal digits that identify the key without revealing it.
    pub fn fingerprint(&self) -> String {
        hex(&digest("hermod store key", &*self.bytes)[..16])
    }

    /// Returns a deterministic keyed hash of `text` as 32 hexadecimal digits. Without the key, it
    /// reveals nothing about the input.
    ///
    /// An unkeyed hash would allow offline guessing of passwords in the input (I10).
    pub fn mark(&self, text: &[u8]) -> String {
        // HKDF's first step is HMAC-SHA256. Source: RFC 5869, section 2.2.
        let (mac, _) = Hkdf::<Sha256>::extract(Some(&*self.bytes), text);
        hex(&mac[..16])
    }

    /// Encrypts a secret for the object identified by `context`. Decryption requires the same
    /// context.
    pub fn encrypt(&self, context: &str, plaintext: &[u8]) -> Result<String, EncryptionError> {
        let key = self.current();
        let mut sealed = Vec::with_capacity(HEADER_BYTES + plaintext.len() + 16);
        sealed.extend(key.key_id());
        sealed.extend(context_id(context));
        let mut nonce = [0; NONCE_BYTES];
        fill_random(&mut nonce)?;
        sealed.extend(nonce);
        let aad = associated_data(&sealed[..2 * ID_BYTES], context);
        let payload = Payload {
            msg: plaintext,
            aad: &aad,
        };
        let encrypted = key.cipher().encrypt(&XNonce::from(nonce), payload);
        // The cipher accepts up to 256 GiB, far more than any document.
        sealed.extend(encrypted.map_err(|_| EncryptionError::Malformed)?);
        Ok(format!("{VERSION}{}", BASE64.encode(sealed)))
    }

    /// Decrypts a secret that was encrypted for the same context.
    pub fn open(&self, context: &str, sealed: &str) -> Result<Zeroizing<Vec<u8>>, EncryptionError> {
        let text = sealed
            .strip_prefix(VERSION)
            .ok_or(EncryptionError::Malformed)?;
        let sealed = BASE64
            .decode(text)
            .map_err(|_| EncryptionError::Malformed)?;
        if sealed.len() < HEADER_BYTES {
            return Err(EncryptionError::Malformed);
        }
        let (ids, rest) = sealed.split_at(2 * ID_BYTES);
        let (stored_key_id, stored_context_id) = ids.split_at(ID_BYTES);
        let Some(key) = self.find_by(|key| key.key_id() == stored_key_id) else {
            return Err(EncryptionError::OtherKey {
                found: hex(stored_key_id),
                expected: hex(&self.current().key_id()),
            });
        };
        if stored_context_id != context_id(context) {
            let context = context.to_owned();
            return Err(EncryptionError::OtherContext { context });
        }
        let (nonce, encrypted) = rest.split_at(NONCE_BYTES);
        let nonce: [u8; NONCE_BYTES] = nonce.try_into().map_err(|_| EncryptionError::Malformed)?;
        let aad = associated_data(ids, context);
        let payload = Payload {
            msg: encrypted,
            aad: &aad,
        };
        let plaintext = key.cipher().decrypt(&XNonce::from(nonce), payload);
        plaintext
            .map(Zeroizing::new)
            .map_err(|_| EncryptionError::Damaged)
    }

    /// Encrypts the values at the given JSON pointers and returns their number. A `*` segment
    /// matches every field or array element.
    ///
    /// Missing, `null` and already encrypted values are left unchanged. Any JSON value can be
    /// encrypted, not only strings. On error, the document must not be stored, because part of it
    /// may still be plaintext.
    pub fn encrypt_at<P: AsRef<str>>(
        &self,
        document: &mut Value,
        pointers: impl IntoIterator<Item = P>,
        context: &str,
    ) -> Result<usize, EncryptionError> {
        let mut count = 0;
        for pointer in pointers {
            let pointer = pointer.as_ref();
            let segments: Vec<_> = pointer.split('/').skip(1).map(unescape).collect();
            count += self
                .encrypt_recursive(document, &segments, context)
                .map_err(|error| error_at(pointer.to_owned(), error))?;
        }
        Ok(count)
    }

    fn encrypt_recursive(
        &self,
        value: &mut Value,
        segments: &[String],
        context: &str,
    ) -> Result<usize, EncryptionError> {
        let Some((segment, rest)) = segments.split_first() else {
            if value.is_null() || sealed_text(value).is_some() {
                return Ok(0);
            }
            let plaintext = Zeroizing::new(value.to_string());
            let text = self.encrypt(context, plaintext.as_bytes())?;
            *value = Value::Object(Map::from_iter([(SEALED_KEY.to_owned(), text.into())]));
            return Ok(1);
        };
        let children: Vec<&mut Value> = match value {
            Value::Object(fields) if segment == "*" => fields.values_mut().collect(),
            Value::Object(fields) => fields.get_mut(segment).into_iter().collect(),
            Value::Array(items) if segment == "*" => items.iter_mut().collect(),
            Value::Array(items) => {
                let index = segment.parse().unwrap_or(usize::MAX);
                items.get_mut(index).into_iter().collect()
            }
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => Vec::new(),
        };
        let counts = children
            .into_iter()
            .map(|child| self.encrypt_recursive(child, rest, context));
        counts.sum()
    }

    /// Decrypts every encrypted value in a document and returns their number.
    ///
    /// On error, the document must not be displayed, because part of it is already decrypted.
    pub fn decrypt_all(
        &self,
        document: &mut Value,
        context: &str,
    ) -> Result<usize, EncryptionError> {
        self.decrypt_recursive(document, context, &mut String::new(), 0)
    }

    fn decrypt_recursive(
        &self,
        value: &mut Value,
        context: &str,
        pointer: &mut String,
        depth: usize,
    ) -> Result<usize, EncryptionError> {
        if depth > DEPTH_MAX {
            return Err(error_at(pointer.clone(), EncryptionError::TooDeep));
        }
        if let Some(text) = sealed_text(value) {
            let decrypted = self.open(context, text).and_then(|plaintext| {
                // The plaintext was valid JSON when it was encrypted.
                serde_json::from_slice(&plaintext).map_err(|_| EncryptionError::Damaged)
            });
            *value = decrypted.map_err(|error| error_at(pointer.clone(), error))?;
            return Ok(1);
        }
        let children: Vec<(String, &mut Value)> = match value {
            Value::Object(fields) => fields
                .iter_mut()
                .map(|(name, child)| (name.replace('~', "~0").replace('/', "~1"), child))
                .collect(),
            Value::Array(items) => items
                .iter_mut()
                .enumerate()
                .map(|(index, child)| (index.to_string(), child))
                .collect(),
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => Vec::new(),
        };
        let mut decrypted = 0;
        for (segment, child) in children {
            let length = pointer.len();
            pointer.push('/');
            pointer.push_str(&segment);
            decrypted += self.decrypt_recursive(child, context, pointer, depth + 1)?;
            pointer.truncate(length);
        }
        Ok(decrypted)
    }

    /// Re-encrypts every value in a document from this key to `new_key`, looking up each value's
    /// context in `contexts`.
    ///
    /// Returns the number of re-encrypted values and the number that cannot be decrypted because
    /// their object no longer exists. The latter are left unchanged.
    pub(crate) fn reencrypt_all(
        &self,
        new_key: &Self,
        document: &mut Value,
        contexts: &EncryptionContexts,
    ) -> Result<(usize, usize), EncryptionError> {
        if let Some(text) = sealed_text(document) {
            let context = contexts.find(text);
            let decrypted = context.map(|context| (context, self.open(context, text)));
            let Some((context, Ok(plaintext))) = decrypted else {
                return Ok((0, 1));
            };
            let text = new_key.encrypt(context, &plaintext)?;
            *document = Value::Object(Map::from_iter([(SEALED_KEY.to_owned(), text.into())]));
            return Ok((1, 0));
        }
        let children: Vec<&mut Value> = match document {
            Value::Object(fields) => fields.values_mut().collect(),
            Value::Array(items) => items.iter_mut().collect(),
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => Vec::new(),
        };
        let (mut reencrypted, mut skipped) = (0, 0);
        for child in children {
            let (child_reencrypted, child_skipped) =
                self.reencrypt_all(new_key, child, contexts)?;
            (reencrypted, skipped) = (reencrypted + child_reencrypted, skipped + child_skipped);
        }
        Ok((reencrypted, skipped))
    }

    fn cipher(&self) -> XChaCha20Poly1305 {
        XChaCha20Poly1305::new((&*self.bytes).into())
    }

    /// Returns the key ID embedded in encrypted values: a prefix of the fingerprint.
    fn key_id(&self) -> [u8; ID_BYTES] {
        truncate_digest(&digest("hermod store key", &*self.bytes))
    }
}

/// Candidate encryption contexts, indexed by the context ID embedded in encrypted values.
pub(crate) struct EncryptionContexts(HashMap<[u8; ID_BYTES], String>);

impl EncryptionContexts {
    pub(crate) fn new(contexts: impl Iterator<Item = String>) -> Self {
        Self(
            contexts
                .map(|context| (context_id(&context), context))
                .collect(),
        )
    }

    fn find(&self, sealed: &str) -> Option<&str> {
        let sealed = BASE64.decode(sealed.strip_prefix(VERSION)?).ok()?;
        let id = sealed.get(ID_BYTES..)?.first_chunk::<ID_BYTES>()?;
        self.0.get(id).map(String::as_str)
    }
}

/// Returns the encrypted string if `value` is an encrypted value.
pub fn sealed_text(value: &Value) -> Option<&str> {
    let fields = value.as_object().filter(|fields| fields.len() == 1)?;
    fields.get(SEALED_KEY)?.as_str()
}

fn error_at(pointer: String, error: EncryptionError) -> EncryptionError {
    EncryptionError::At {
        pointer,
        source: Box::new(error),
    }
}

/// Returns the associated data that is authenticated along with the secret.
fn associated_data(ids: &[u8], context: &str) -> Vec<u8> {
    [VERSION.as_bytes(), ids, context.as_bytes()].concat()
}

fn context_id(context: &str) -> [u8; ID_BYTES] {
    truncate_digest(&digest("hermod sealed for", context.as_bytes()))
}

/// Computes a domain-separated hash. The `purpose` strings are distinct, and none is a prefix of
/// another.
fn digest(purpose: &str, bytes: &[u8]) -> [u8; 32] {
    let mut hash = Sha256::new();
    hash.update(purpose);
    hash.update([0]);
    hash.update(bytes);
    hash.finalize().into()
}

fn truncate_digest(digest: &[u8; 32]) -> [u8; ID_BYTES] {
    std::array::from_fn(|index| digest[index])
}

fn fill_random(bytes: &mut [u8]) -> Result<(), EncryptionError> {
    SysRng
        .try_fill_bytes(bytes)
        .map_err(|_| EncryptionError::NoRandomness)
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |mut text, byte| {
        text.push_str(&format!("{byte:02x}"));
        text
    })
}

fn from_hex(text: &str) -> Option<Vec<u8>> {
    let digit = |digit: u8| char::from(digit).to_digit(16);
    let bytes = text.as_bytes().chunks(2).map(|pair| {
        let [high, low] = pair else { return None };
        u8::try_from(digit(*high)? << 4 | digit(*low)?).ok()
    });
    bytes.collect()
}

fn unescape(segment: &str) -> String {
    segment.replace("~1", "/").replace("~0", "~")
}

#[cfg(test)]
mod tests;
