//! I11: no other session waits for Hermod's locks. Also covers credential rotation for long-running
//! sources.

use hermod_sdk::{ErrorKind, Secret};
use hermod_testkit::wait_for;

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn i11_stalled_snapshot_yields_to_ddl_and_loses_no_rows() {
    // A single page range has more rows than all queues can hold.
    const ROWS: usize = 100_000;
    let fixture = CdcFixture::new(
        shared(),
        &["t"],
        &format!(
            "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, {ROWS})"
        ),
    );
    let mut source = fixture.open(None).await.unwrap();
    let (mut rows, _) = read(&mut source, 1).await;
    let lock_count_query = "SELECT count(*) FROM pg_locks JOIN pg_stat_activity USING (pid) \
        WHERE relation = 't'::regclass AND application_name = 'hermod'";
    assert_eq!(fixture.run(lock_count_query), "1");
    fixture.run("SET lock_timeout = '1min'; ALTER TABLE t ADD more int");
    rows.extend(read(&mut source, ROWS - 1).await.0);
    let expected = (1..=ROWS).map(|id| id.to_string());
    assert!(rows.iter().map(key).eq(expected));
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn i11_canary_reports_a_table_lock_but_not_the_reading_of_a_sequence() {
    let server = start();
    let fixture = CdcFixture::new(&server, &["t"], "CREATE TABLE t (id serial PRIMARY KEY)");
    let name = &fixture.name;
    let url = server.url();
    let (session, connection) = tokio_postgres::connect(&url, tokio_postgres::NoTls)
        .await
        .unwrap();
    let mut tasks = tokio::task::JoinSet::new();
    tasks.spawn(connection);

    let read_sequence = format!(
        "SET application_name = 'hermod'; BEGIN; SELECT pg_sequence_last_value('{name}.t_id_seq')"
    );
    session.batch_execute(&read_sequence).await.unwrap();
    assert_eq!(fixture.canary.take_violations(), [""; 0]);

    let lock_table = format!("LOCK TABLE {name}.t IN ROW EXCLUSIVE MODE");
    session.batch_execute(&lock_table).await.unwrap();
    let violations = fixture.canary.take_violations();
    assert_eq!(violations, ["Hermod takes a RowExclusiveLock on t"]);

    session.batch_execute("ROLLBACK").await.unwrap();
    fixture.canary.take_violations();
}

#[tokio::test(flavor = "multi_thread")]
async fn i11_publication_setup_holds_no_lock_while_waiting_for_another() {
    let server = start();
    let tables = "CREATE TABLE a (id int PRIMARY KEY); CREATE TABLE b (id int PRIMARY KEY)";
    let mut fixture = CdcFixture::new(&server, &["a", "b"], tables);
    let name = &fixture.name;
    let lock_holder = server.freeze(&format!(
        "BEGIN; LOCK TABLE {name}.b IN SHARE MODE; CREATE TEMP TABLE x (n int); COPY x FROM STDIN;"
    ));
    let error = fixture.open(None).await.err().unwrap();
    assert_eq!(error.kind(), ErrorKind::Unavailable);
    assert!(error.to_string().contains("tries again"), "{error}");
    fixture.run("LOCK TABLE a NOWAIT");
    drop(lock_holder);
    let frozen_count_query =
        "SELECT count(*) FROM pg_stat_activity WHERE application_name = 'frozen'";
    wait_for("the frozen session to end", || {
        fixture.run(frozen_count_query) == "0"
    });
    fixture.open_without_snapshot().await.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn i11_publication_is_empty_when_it_is_dropped() {
    let server = start();
    let mut fixture = CdcFixture::new(&server, &["t"], "CREATE TABLE t (id int PRIMARY KEY)");
    fixture.open_without_snapshot().await.close().await.unwrap();
    server.psql(
        "CREATE TABLE public.drops (tables bigint); \
         CREATE FUNCTION public.record_drop() RETURNS event_trigger LANGUAGE plpgsql AS \
         'BEGIN INSERT INTO public.drops SELECT count(*) FROM pg_publication_rel; END'; \
         CREATE EVENT TRIGGER drops ON ddl_command_start WHEN TAG IN ('DROP PUBLICATION') \
         EXECUTE FUNCTION public.record_drop()",
    );

    PostgresCdcSource::remove(&fixture.config, &fixture.context())
        .await
        .unwrap();

    assert_eq!(fixture.run("SELECT tables FROM public.drops"), "0");
    assert_eq!(fixture.run("SELECT count(*) FROM pg_publication"), "0");
}

#[tokio::test(flavor = "multi_thread")]
async fn secret_file_is_reread_for_each_connection() {
    let mut fixture = CdcFixture::new(shared(), &["t"], "CREATE TABLE t (id int PRIMARY KEY)");
    let name = fixture.name.clone();
    let file = tempfile::NamedTempFile::new().unwrap();
    let rotate_to = |user: &str| {
        shared().psql(&format!("CREATE ROLE {user} LOGIN SUPERUSER"));
        let url = shared().url().replace("postgres@", &format!("{user}@"));
        std::fs::write(file.path(), url).unwrap();
    };
    rotate_to(&format!("{name}_old"));
    let reference = format!("${{file:{}}}", file.path().display());
    fixture.config.connection_string = Some(Secret::new(reference));
    let mut source = fixture.open_without_snapshot().await;
    rotate_to(&format!("{name}_new"));
    fixture.run(&format!(
        "ALTER ROLE {name}_old NOLOGIN; INSERT INTO t VALUES (1)"
    ));
    // The table's schema is looked up over a new connection.
    assert_eq!(key(&read(&mut source, 1).await.0[0]), "1");
    source.close().await.unwrap();
}
