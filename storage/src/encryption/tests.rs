use std::{fs, os::unix::fs::PermissionsExt};

use proptest::prelude::*;
use serde_json::json;

use super::*;

const CONTEXT: &str = "sink/orders";

fn key(byte: u8) -> StoreKey {
    StoreKey::from_bytes(&[byte; KEY_BYTES]).unwrap()
}

proptest! {
    #[test]
    fn encryption_round_trips(plain in prop::collection::vec(any::<u8>(), 0..200), context in ".{0,40}") {
        let sealed = key(1).encrypt(&context, &plain).unwrap();
        prop_assert_eq!(&**key(1).open(&context, &sealed).unwrap(), &plain[..]);
        prop_assert!(sealed.starts_with("v1:"));
    }

    #[test]
    fn i10_tampered_ciphertext_never_decrypts(at in 0..75_usize, bit in 0..8_u8) {
        let sealed = key(1).encrypt(CONTEXT, b"a secret of 19 byte").unwrap();
        let mut bytes = BASE64.decode(&sealed[3..]).unwrap();
        assert_eq!(bytes.len(), 75);
        bytes[at] ^= 1 << bit;
        let error = key(1).open(CONTEXT, &format!("v1:{}", BASE64.encode(bytes))).unwrap_err();
        match at {
            0..8 => prop_assert!(matches!(error, EncryptionError::OtherKey { .. }), "unexpected error"),
            8..16 => prop_assert!(matches!(error, EncryptionError::OtherContext { .. }), "unexpected error"),
            _ => prop_assert_eq!(error, EncryptionError::Damaged),
        }
    }
}

#[test]
fn i10_decryption_requires_same_key_and_context() {
    let ciphertext = key(1).encrypt(CONTEXT, b"hunter2").unwrap();
    let error = key(2).open(CONTEXT, &ciphertext).unwrap_err();
    let expected = key(2).fingerprint()[..16].to_owned();
    let found = key(1).fingerprint()[..16].to_owned();
    assert_eq!(error, EncryptionError::OtherKey { found, expected });
    let error = key(1).open("sink/other", &ciphertext).unwrap_err();
    let context = "sink/other".to_owned();
    assert_eq!(error, EncryptionError::OtherContext { context });
    for text in ["", "hunter2", "v1:", "v1:?", "v2:AAAA", &ciphertext[..30]] {
        assert_eq!(
            key(1).open(CONTEXT, text),
            Err(EncryptionError::Malformed),
            "{text}"
        );
    }
    assert_eq!(
        key(1).open(CONTEXT, &ciphertext[..ciphertext.len() - 4]),
        Err(EncryptionError::Damaged)
    );
}

#[test]
fn decrypts_v1_ciphertext() {
    // Never change this fixture: existing stores contain ciphertexts in this format.
    let ciphertext = include_str!("../../testdata/sealed-v1.txt").trim();
    let plaintext = key(7).open(CONTEXT, ciphertext).unwrap();
    assert_eq!(**plaintext, *b"\"correct horse\"");
    assert_eq!(key(7).fingerprint(), "19683ed75a1a3c2c84140d0dbb9a85d6");
}

#[test]
fn same_secret_encrypts_differently_each_time() {
    let encrypt = || key(1).encrypt(CONTEXT, b"hunter2").unwrap();
    assert_ne!(encrypt(), encrypt());
}

#[test]
fn i10_debug_output_and_errors_omit_key_and_secret() {
    let key = key(0xab);
    let debug_output = format!("{key:?}");
    assert_eq!(debug_output, format!("StoreKey({:?})", key.fingerprint()));
    assert!(!debug_output.contains("abab") && !debug_output.contains("171"));
    let mut document = json!({"password": "hunter2"});
    key.encrypt_at(&mut document, ["/password"], CONTEXT)
        .unwrap();
    assert!(!document.to_string().contains("hunter2"));
    let error = key.decrypt_all(&mut document, "sink/other").unwrap_err();
    assert!(!format!("{error} {error:?}").contains("hunter2"));
    let text = "ab".repeat(31);
    let error = StoreKey::from_text(&text).unwrap_err();
    assert!(!format!("{error} {error:?}").contains("abab"));
}

#[test]
fn parses_hex_and_base64_keys() {
    let key = StoreKey::generate().unwrap();
    let texts = [
        hex(key.expose()),
        hex(key.expose()).to_uppercase(),
        BASE64.encode(key.expose()),
    ];
    for text in texts {
        assert_eq!(StoreKey::from_text(&format!(" {text}\n")).unwrap(), key);
    }
    assert_ne!(StoreKey::generate().unwrap(), key);
    let short = BASE64.encode([1; 31]);
    for text in ["", "password", &"zz".repeat(32), &"é".repeat(32), &short] {
        assert_eq!(StoreKey::from_text(text), Err(MalformedKey), "{text}");
    }
}

#[test]
fn encrypts_and_decrypts_document_values_in_place() {
    let original: Value = serde_json::from_str(
        r#"{"url": "http://x", "password": "hunter2", "pin": 0.10, "empty": null, "a/b": "slash",
            "headers": {"x": "1", "y": {"deep": true}}, "list": [{"token": "t1"}, {"token": "t2"}, 7]}"#,
    )
    .unwrap();
    let pointers = [
        "/password",
        "/pin",
        "/empty",
        "/absent/too",
        "/a~1b",
        "/headers/*",
        "/list/*/token",
        "/url/0",
    ];
    let mut document = original.clone();
    assert_eq!(
        key(1).encrypt_at(&mut document, pointers, CONTEXT).unwrap(),
        7
    );
    assert!(sealed_text(&document["headers"]["y"]).is_some());
    assert_eq!(
        (&document["url"], &document["empty"]),
        (&json!("http://x"), &Value::Null)
    );
    // Values that are already encrypted are left unchanged.
    let encrypted = document.clone();
    assert_eq!(
        key(1).encrypt_at(&mut document, pointers, CONTEXT).unwrap(),
        0
    );
    assert_eq!(document, encrypted);
    assert_eq!(key(1).decrypt_all(&mut document, CONTEXT).unwrap(), 7);
    // Number formatting and field order are preserved.
    assert_eq!(document.to_string(), original.to_string());
    let mut document = encrypted;
    let error = key(2).decrypt_all(&mut document, CONTEXT).unwrap_err();
    assert!(
        error
            .to_string()
            .starts_with("value at `/password` was encrypted with"),
        "{error}"
    );
}

#[test]
fn i10_key_file_is_created_once_with_owner_only_permissions() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("store.key");
    assert_eq!(StoreKey::load(&path).unwrap(), None);
    let created = StoreKey::load_or_create(&path).unwrap();
    assert_eq!(
        fs::metadata(&path).unwrap().permissions().mode() & 0o777,
        0o600
    );
    assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1);
    assert_eq!(StoreKey::load_or_create(&path).unwrap(), created);
    created.save(&path).unwrap();
    let error = key(1).save(&path).unwrap_err();
    assert!(matches!(error, KeyFileError::Other { .. }), "{error}");
    assert_eq!(StoreKey::load(&path).unwrap().unwrap(), created);
}

#[test]
fn i10_rejects_key_file_with_loose_permissions_or_invalid_contents() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("store.key");
    key(1).save(&path).unwrap();
    fs::set_permissions(&path, fs::Permissions::from_mode(0o640)).unwrap();
    let error = StoreKey::load_or_create(&path).unwrap_err();
    assert!(matches!(
        error,
        KeyFileError::OpenToOthers { mode: 0o640, .. }
    ));
    fs::set_permissions(&path, fs::Permissions::from_mode(0o600)).unwrap();
    fs::write(&path, "").unwrap();
    let error = StoreKey::load_or_create(&path).unwrap_err();
    assert!(matches!(error, KeyFileError::Malformed { .. }));
}
