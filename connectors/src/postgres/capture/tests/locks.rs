//! I11: nobody waits for Hermod's locks. And what else a long-lived source needs of its connections.

use hermod_sdk::{ErrorKind, Secret};
use hermod_testkit::wait_until;

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn i11_a_stalled_snapshot_lets_ddl_through_and_loses_no_row() {
    // One span has more rows than all queues hold.
    const ROWS: usize = 100_000;
    let site = Site::new(
        shared(),
        &["t"],
        &format!(
            "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, {ROWS})"
        ),
    );
    let mut capture = site.open(None).await.unwrap();
    let (mut rows, _) = read(&mut capture, 1).await;
    let is_locked = "SELECT count(*) FROM pg_locks JOIN pg_stat_activity USING (pid) \
        WHERE relation = 't'::regclass AND application_name = 'hermod'";
    assert_eq!(site.run(is_locked), "1");
    site.run("SET lock_timeout = '1min'; ALTER TABLE t ADD more int");
    rows.extend(read(&mut capture, ROWS - 1).await.0);
    let wanted = (1..=ROWS).map(|id| id.to_string());
    assert!(rows.iter().map(key).eq(wanted));
    capture.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn i11_the_publication_holds_no_table_while_it_waits_for_another() {
    let server = start();
    let tables = "CREATE TABLE a (id int PRIMARY KEY); CREATE TABLE b (id int PRIMARY KEY)";
    let mut site = Site::new(&server, &["a", "b"], tables);
    let name = &site.name;
    let holder = server.freeze(&format!(
        "BEGIN; LOCK TABLE {name}.b IN SHARE MODE; CREATE TEMP TABLE x (n int); COPY x FROM STDIN;"
    ));
    let error = site.open(None).await.err().unwrap();
    assert_eq!(error.kind(), ErrorKind::Unavailable);
    assert!(error.to_string().contains("tries again"), "{error}");
    site.run("LOCK TABLE a NOWAIT");
    drop(holder);
    let open = "SELECT count(*) FROM pg_stat_activity WHERE application_name = 'frozen'";
    wait_until(PATIENCE, || site.run(open) == "0", String::new);
    site.follow().await.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_secret_file_is_read_again_for_each_connection() {
    let mut site = Site::new(shared(), &["t"], "CREATE TABLE t (id int PRIMARY KEY)");
    let name = site.name.clone();
    let file = tempfile::NamedTempFile::new().unwrap();
    let rotate_to = |user: &str| {
        shared().psql(&format!("CREATE ROLE {user} LOGIN SUPERUSER"));
        let url = shared().url().replace("postgres@", &format!("{user}@"));
        std::fs::write(file.path(), url).unwrap();
    };
    rotate_to(&format!("{name}_old"));
    let reference = format!("${{file:{}}}", file.path().display());
    site.config.connection_string = Some(Secret::new(reference));
    let mut capture = site.follow().await;
    rotate_to(&format!("{name}_new"));
    site.run(&format!(
        "ALTER ROLE {name}_old NOLOGIN; INSERT INTO t VALUES (1)"
    ));
    // The table's description is looked up over a new connection.
    assert_eq!(key(&read(&mut capture, 1).await.0[0]), "1");
    capture.close().await.unwrap();
}
