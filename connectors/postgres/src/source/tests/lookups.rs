//! The catalog queries that a session prepares.

use hermod_testkit::PgBouncerTestServer;

use super::*;
use crate::source::{
    catalog::{PgCatalog, current_schema::CurrentTableNames},
    client::connect::PgCdcEndpoint,
};

/// Renames a table again and again, and looks it up each time. Returns the number of statements that
/// the session has prepared, and of their executions.
async fn follow_renames(server: &PostgresTestServer, url: String) -> String {
    let mut fixture = CdcFixture::new(server, &["*"], "CREATE TABLE t0 (id int)");
    fixture.config.connection_string = Some(hermod_sdk::Secret::new(url));
    fixture.config.snapshot = PostgresSnapshot::Only;
    let table = fixture.run("SELECT 't0'::regclass::oid").parse().unwrap();
    let endpoint = PgCdcEndpoint::from_config(&fixture.config).unwrap();
    let mut catalog = PgCatalog::new(endpoint, "postgres".into());

    for number in 1..=8 {
        fixture.run(&format!("ALTER TABLE t{} RENAME TO t{number}", number - 1));
        let names = CurrentTableNames::load(&mut catalog, table).await.unwrap();
        assert_eq!(
            names.unwrap().qualified_name,
            format!("{}.t{number}", fixture.name)
        );
    }

    let counts = "SELECT count(*) || ',' || coalesce(sum(generic_plans + custom_plans), 0) \
                  FROM pg_prepared_statements";
    catalog.query(counts).await.unwrap()[0][0].clone().unwrap()
}

#[tokio::test]
async fn lookup_is_prepared_once_and_sees_the_current_catalog() {
    let server = PostgresTestServer::shared();
    assert_eq!(follow_renames(server, server.url()).await, "1,8");
}

#[tokio::test]
async fn i11_lookup_leaves_no_statement_in_a_pooler() {
    let server = PostgresTestServer::shared();
    let pooler = PgBouncerTestServer::start(server, &["default_pool_size = 1"]);
    assert_eq!(follow_renames(server, pooler.url("postgres")).await, "0,0");
}
