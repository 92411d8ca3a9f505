//! Runs the conformance suite against the in-memory store.

use std::sync::Arc;

use async_trait::async_trait;
use hermod_storage::{MemoryStore, Store};

use crate::conformance::{self, FixtureFactory, StoreFixture};

struct MemoryFactory;

#[async_trait]
impl FixtureFactory for MemoryFactory {
    async fn create(&self) -> Box<dyn StoreFixture> {
        Box::new(MemoryFixture(Arc::new(MemoryStore::new())))
    }
}

struct MemoryFixture(Arc<MemoryStore>);

#[async_trait]
impl StoreFixture for MemoryFixture {
    fn store(&self) -> Arc<dyn Store> {
        self.0.clone()
    }

    async fn reopen(&mut self) -> bool {
        false
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn memory_conforms() {
    conformance::run("memory", MemoryFactory).await;
}
