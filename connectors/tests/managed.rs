//! Managed databases, imitated by giving a real server the roles and tables of the service.

use hermod_sdk::PreflightFinding;
use hermod_testkit::{MariaDbTestServer, MockHttpAction, MockHttpServer, PostgresTestServer};
use serde_json::{Value, json};

use crate::reader::source;

async fn advice(kind: &str, config: &Value) -> String {
    let findings = source(kind, config)
        .check()
        .await
        .unwrap_or_else(|error| panic!("{}", error.report()));
    let describe = |finding: &PreflightFinding| format!("{finding:?}");
    findings.iter().map(describe).collect::<Vec<_>>().join("\n")
}

#[tokio::test]
async fn postgres_advice_fits_the_service_and_tokens_replace_the_password() {
    let server = PostgresTestServer::start_with(&[("wal_level", "replica")]);
    server.psql("CREATE ROLE app LOGIN PASSWORD 'token-1'; CREATE TABLE t (id int PRIMARY KEY)");
    let rules = server.data_dir().join("pg_hba.conf");
    let existing = std::fs::read_to_string(&rules).unwrap();
    std::fs::write(
        &rules,
        format!("host all app 127.0.0.1/32 password\n{existing}"),
    )
    .unwrap();
    server.psql("SELECT pg_reload_conf()");
    let issuer = MockHttpServer::start_with(|_| {
        MockHttpAction::status(200).with_body(r#"{"access_token": "token-1"}"#)
    });
    let mut config = json!({
        "host": "127.0.0.1", "port": server.port(), "user": "app", "dbname": "postgres", "tables": ["public.t"],
        "identity": {"type": "oauth2", "token_url": issuer.url("/"), "client_id": "a", "client_secret": "b"},
    });
    let error = source("postgres_cdc", &config).check().await.unwrap_err();
    assert!(
        error.report().contains("TLS"),
        "I10: a token is not sent in the clear: {}",
        error.report()
    );
    config["sslmode"] = "disable".into();
    for (role, expected) in [
        (
            "rds_superuser",
            &["rds.logical_replication", "GRANT rds_replication"][..],
        ),
        (
            "cloudsqlsuperuser",
            &["cloudsql.logical_decoding", "database flags"],
        ),
        (
            "azure_pg_admin",
            &["`wal_level` to `logical` under Server parameters"],
        ),
        (
            "neon_superuser",
            &["enable Logical Replication", "inactive"],
        ),
        ("supabase_admin", &["postgres-config update"]),
    ] {
        server.psql(&format!("CREATE ROLE {role}"));
        let advice = advice("postgres_cdc", &config).await;
        assert!(
            expected.iter().all(|text| advice.contains(text)) && !advice.contains("ALTER SYSTEM"),
            "{advice}"
        );
        server.psql(&format!("DROP ROLE {role}"));
    }
}

#[tokio::test]
async fn mysql_preflight_warns_about_short_binlog_retention() {
    let server = MariaDbTestServer::start();
    server.sql("CREATE DATABASE shop; CREATE TABLE shop.t (id int PRIMARY KEY); SET GLOBAL binlog_row_image = 'MINIMAL'");
    let config = json!({"connection_string": server.url(), "tables": ["shop.t"]});
    assert!(!advice("mysql_cdc", &config).await.contains("retention"));
    server.sql("SET GLOBAL binlog_expire_logs_seconds = 3600");
    assert!(
        advice("mysql_cdc", &config)
            .await
            .contains("only 60 minutes")
    );

    server.sql("CREATE TABLE mysql.rds_configuration (name text, value text); INSERT INTO mysql.rds_configuration VALUES ('binlog retention hours', NULL)");
    let on_rds = advice("mysql_cdc", &config).await;
    assert!(
        on_rds.contains("rds_set_configuration")
            && on_rds.contains("parameter group")
            && !on_rds.contains("SET GLOBAL"),
        "{on_rds}"
    );
    server.sql("UPDATE mysql.rds_configuration SET value = '168'");
    assert!(!advice("mysql_cdc", &config).await.contains("retention"));
}

#[tokio::test]
async fn mysql_logs_in_with_a_token_only_over_tls_unless_told_otherwise() {
    let server = MariaDbTestServer::start();
    server.sql("CREATE DATABASE shop; CREATE TABLE shop.t (id int PRIMARY KEY); CREATE USER app@'127.0.0.1' IDENTIFIED BY 'token-1'; GRANT ALL ON *.* TO app@'127.0.0.1'");
    let issuer = MockHttpServer::start_with(|_| {
        MockHttpAction::status(200).with_body(r#"{"access_token": "token-1"}"#)
    });
    let mut config = json!({
        "host": "127.0.0.1", "port": server.port(), "user": "app", "tables": ["shop.t"],
        "identity": {"type": "oauth2", "token_url": issuer.url("/"), "client_id": "a", "client_secret": "b"},
    });
    let error = source("mysql_cdc", &config).check().await.unwrap_err();
    assert!(error.report().contains("TLS"), "{}", error.report());
    config["sslmode"] = "disable".into();
    advice("mysql_cdc", &config).await;
}
