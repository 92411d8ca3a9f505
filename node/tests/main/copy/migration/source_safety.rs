//! Neither a migration nor what it creates affects the source.

use std::process::Command;

use hermod_testkit::{MariaDbTestServer, MySqlTestServer, PgBouncerTestServer, PostgresTestServer};

use super::{CopyDirectory, assert_names};
use crate::process::text;

#[test]
fn i11_source_may_be_behind_a_session_pooler_but_no_transaction_pooler() {
    let server = PostgresTestServer::shared();
    let source = server.database();
    let target = server.database();
    source.sql("CREATE TABLE orders (id int PRIMARY KEY); INSERT INTO orders VALUES (7)");
    let directory = CopyDirectory::for_migrations();
    let address = format!("port {} of 127.0.0.1", server.port());

    for (settings, option) in [
        (&["default_pool_size = 1"][..], "--dry-run"),
        (
            &[
                "min_pool_size = 2",
                "default_pool_size = 2",
                "server_round_robin = 1",
            ],
            "--replace",
        ),
    ] {
        let pooler = PgBouncerTestServer::start(server, settings);
        let url = pooler.url(source.name());
        directory.copy(&format!("{url} {} {option}", target.url()), 2, &address);

        let output = Command::new("psql")
            .args(["-XAtc", "TABLE orders", &url])
            .output()
            .unwrap();
        assert_eq!(text(&output.stdout), "7\n", "{output:?}");
    }

    let pooler = PgBouncerTestServer::start(server, &["pool_mode = session"]);
    let sides = format!("{} {}", pooler.url(source.name()), target.url());
    directory.copy(&sides, 0, "schema equal");
}

fn assert_programs_use_the_target(server: &MariaDbTestServer) {
    let source = server.database();
    let target = server.database();
    source.sql(&include_str!("references.sql").replace("$db", source.name()));

    let sides = format!("{} {}", source.url(), target.url());
    let printed = CopyDirectory::for_migrations().printed(&sides, 0);
    assert_names(
        &printed,
        &["`wipe`", "`wiping_sql`", "dynamic SQL", "`raw_bytes`"],
    );

    target.sql("INSERT INTO `order` VALUES (1); CALL keep_notes(); CALL run_sql('DO 1')");
    for table in ["a_notes", "2027_notes"] {
        // The client prints each backslash twice.
        assert_eq!(
            target.sql(&format!("SELECT note FROM {table} ORDER BY 1")),
            format!("12\" of {}.audit\nC:\\\\D:\\\\", source.name())
        );
    }
    assert_eq!(
        source.sql("SELECT * FROM audit; SHOW TABLES LIKE '2027%'"),
        ""
    );

    let comments = "SELECT max(ROUTINE_COMMENT) FROM information_schema.ROUTINES WHERE ROUTINE_SCHEMA = database()";
    assert_eq!(target.sql(comments), source.sql(comments));
}

#[test]
fn i11_programs_keep_their_strings_and_use_the_target() {
    assert_programs_use_the_target(MariaDbTestServer::shared());
}

#[test]
#[ignore = "long: starts a server of its own"]
fn i11_programs_keep_their_strings_and_use_the_target_on_mysql_8_4() {
    assert_programs_use_the_target(&MySqlTestServer::start_with(&[]));
}
