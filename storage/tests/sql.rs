//! Tests for the SQL store on PostgreSQL and MariaDB.

mod kills;

use std::sync::Arc;

use async_trait::async_trait;
use hermod_storage::{SqlOpenError, SqlStore, SqlStoreDialect, Store};
use hermod_testkit::{DatabaseServer, MariaDbTestServer, PostgresTestServer, ScopedTestDatabase};

use crate::conformance::{self, FixtureFactory, StoreFixture};

/// Creates databases on a server shared by all tests.
struct SqlFactory<S: 'static> {
    dialect: SqlStoreDialect,
    server: &'static S,
}

struct SqlFixture<S: DatabaseServer + 'static> {
    dialect: SqlStoreDialect,
    database: ScopedTestDatabase<'static, S>,
    store: Arc<SqlStore>,
}

async fn open(dialect: SqlStoreDialect, address: &str) -> Arc<SqlStore> {
    Arc::new(SqlStore::open(dialect, address, true).await.unwrap())
}

macro_rules! on_server {
    ($server:ty) => {
        #[async_trait]
        impl FixtureFactory for SqlFactory<$server> {
            async fn create(&self) -> Box<dyn StoreFixture> {
                let database = self.server.database();
                let store = open(self.dialect, &database.url()).await;
                Box::new(SqlFixture {
                    dialect: self.dialect,
                    database,
                    store,
                })
            }
        }
    };
}

on_server!(PostgresTestServer);
on_server!(MariaDbTestServer);

#[async_trait]
impl<S: DatabaseServer + Sync + 'static> StoreFixture for SqlFixture<S> {
    fn store(&self) -> Arc<dyn Store> {
        self.store.clone()
    }

    async fn reopen(&mut self) -> bool {
        self.store.close().await;
        self.store = open(self.dialect, &self.database.url()).await;
        true
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn postgres_conforms() {
    let server = PostgresTestServer::shared();
    let dialect = SqlStoreDialect::Postgres;
    conformance::run("postgres", SqlFactory { dialect, server }).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn mariadb_conforms() {
    let server = MariaDbTestServer::shared();
    let dialect = SqlStoreDialect::MySql;
    conformance::run("mariadb", SqlFactory { dialect, server }).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_starts_on_empty_database_create_one_store() {
    let (postgres, mariadb) = (
        PostgresTestServer::shared().database(),
        MariaDbTestServer::shared().database(),
    );
    for (dialect, address) in [
        (SqlStoreDialect::Postgres, postgres.url()),
        (SqlStoreDialect::MySql, mariadb.url()),
    ] {
        let missing = SqlStore::open(dialect, &address, false).await.unwrap_err();
        assert!(matches!(missing, SqlOpenError::Missing), "{missing}");
        let opened = (0..6).map(|_| open(dialect, &address));
        let opened = futures_util::future::join_all(opened).await;
        let created_count = opened.iter().filter(|store| store.is_new()).count();
        assert_eq!(created_count, 1, "{dialect:?}");
        assert!(opened.iter().all(|store| store.id() == opened[0].id()));
        for store in opened {
            store.close().await;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn distinguishes_unreachable_server_from_missing_database() {
    let closed_port_url = "postgres://a:secret@127.0.0.1:1/hermod";
    let unreachable = SqlStore::open(SqlStoreDialect::Postgres, closed_port_url, true).await;
    let unreachable = unreachable.unwrap_err().to_string();
    assert!(unreachable.contains("is unreachable"), "{unreachable}");
    let database = PostgresTestServer::shared().database();
    let address = database.url().replace(database.name(), "nowhere");
    let wrong_database = SqlStore::open(SqlStoreDialect::Postgres, &address, true).await;
    let wrong_database = wrong_database.unwrap_err().to_string();
    assert!(
        wrong_database.contains("\"nowhere\" does not exist"),
        "{wrong_database}"
    );
    assert!(!format!("{unreachable}{wrong_database}").contains("secret"));
}

/// The first login of a `caching_sha2_password` user needs TLS or the server's RSA key.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long: repeats the scenario with another server"]
async fn first_login_succeeds_on_mysql_8_4_without_tls() {
    let server = hermod_testkit::MySqlTestServer::start_with(&[("tls-version", "")]);
    server.sql("CREATE USER node IDENTIFIED BY 'secret'; GRANT ALL ON test.* TO node");
    let address = server.url().replace("root@", "node:secret@");
    open(SqlStoreDialect::MySql, &address).await.close().await;
    assert_ne!(server.sql("SHOW TABLES"), "");
}
