//! Tests for the SQLite store.

mod files;

use std::{path::PathBuf, sync::Arc, time::Duration};

use async_trait::async_trait;
use hermod_storage::{SqliteStore, SqliteStoreOptions, Store};
use tempfile::TempDir;

use crate::conformance::{self, FixtureFactory, StoreFixture};

struct SqliteFactory;

#[async_trait]
impl FixtureFactory for SqliteFactory {
    async fn create(&self) -> Box<dyn StoreFixture> {
        let directory = TempDir::new().unwrap();
        let path = directory.path().join("hermod.db");
        let store = open(&path).await;
        Box::new(SqliteFixture { directory, store })
    }
}

struct SqliteFixture {
    directory: TempDir,
    store: Arc<SqliteStore>,
}

#[async_trait]
impl StoreFixture for SqliteFixture {
    fn store(&self) -> Arc<dyn Store> {
        self.store.clone()
    }

    async fn reopen(&mut self) -> bool {
        self.store.close().await;
        self.store = open(&self.directory.path().join("hermod.db")).await;
        true
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sqlite_conforms() {
    conformance::run("sqlite", SqliteFactory).await;
}

/// Opens a store with a short busy timeout.
async fn open(path: &PathBuf) -> Arc<SqliteStore> {
    let options = SqliteStoreOptions {
        busy_timeout: Duration::from_secs(10),
        ..SqliteStoreOptions::new(path)
    };
    Arc::new(SqliteStore::open(options).await.unwrap())
}
