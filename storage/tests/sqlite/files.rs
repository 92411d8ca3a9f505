//! Files left behind by a crash.

use std::{fs, io::Write, process::Command};

use hermod_storage::{
    ObjectKey, ObjectKind, ObjectPrecondition, Store, StoreOperation, StoreTransaction,
};

use super::open;

/// Returns the rollback journal that SQLite leaves when it is killed during a transaction on an
/// empty file.
///
/// Source: <https://www.sqlite.org/fileformat.html>, "The Rollback Journal".
fn empty_file_rollback_journal() -> Vec<u8> {
    const MAGIC: [u8; 8] = [0xd9, 0xd5, 0x05, 0xf9, 0x20, 0xa1, 0x63, 0xd7];
    let (records, nonce, pages_before, sector, page) = (0_u32, 7_u32, 0_u32, 512_u32, 4096_u32);
    let mut journal = MAGIC.to_vec();
    for number in [records, nonce, pages_before, sector, page] {
        journal.extend(number.to_be_bytes());
    }
    journal.resize(512, 0);
    journal
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_data_is_lost_when_others_open_and_close_the_file() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("hermod.db");
    let store = open(&path).await;
    for number in 1..=3 {
        let key = ObjectKey::new(ObjectKind::Setting, format!("s{number}"));
        let put = StoreTransaction::new().put(key, ObjectPrecondition::Absent, "{}");
        store
            .submit(vec![StoreOperation::Commit(put)])
            .await
            .unwrap();
        // Open a second store on the same file, as an embedding application might.
        let other = open(&path).await;
        other.close().await;
        drop(other);
        let sql = "SELECT count(*) FROM objects WHERE id LIKE 's%'";
        let count = Command::new("sqlite3").arg(&path).arg(sql).output();
        let count = String::from_utf8(count.unwrap().stdout).unwrap();
        assert_eq!(count.trim(), number.to_string());
    }
    store.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn interrupted_first_start_is_rolled_back_and_redone() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("hermod.db");
    let store = open(&path).await;
    let first = store.id().to_owned();
    store.close().await;
    drop(store);
    let mut journal = fs::File::create(directory.path().join("hermod.db-journal")).unwrap();
    journal.write_all(&empty_file_rollback_journal()).unwrap();
    drop(journal);

    let store = open(&path).await;
    assert_ne!(store.id(), first, "the partial write is rolled back");
    store.close().await;
}
