//! I11: publishing a table must never make its UPDATEs and DELETEs fail. The server itself is the
//! oracle for which tables would.

use hermod_sdk::{ErrorKind, FindingSeverity};
use hermod_testkit::{DatabaseServer as _, is_long_run, wait_for};

use super::*;

const PARTITIONED: &str = "CREATE TABLE t (id int NOT NULL, n int NOT NULL) PARTITION BY RANGE (id); \
    CREATE TABLE mid PARTITION OF t FOR VALUES FROM (0) TO (100) PARTITION BY RANGE (id); \
    CREATE TABLE a PARTITION OF mid FOR VALUES FROM (0) TO (10); \
    CREATE TABLE b (gone int, n int NOT NULL, id int NOT NULL); ALTER TABLE b DROP gone; \
    ALTER TABLE t ATTACH PARTITION b FOR VALUES FROM (100) TO (200)";
const PLAIN: &str = "CREATE TABLE t (id int NOT NULL, n int NOT NULL)";
const STORED: &str = "CREATE TABLE t (id int NOT NULL, n int NOT NULL, g int NOT NULL GENERATED ALWAYS AS (id * 2) STORED)";
const VIRTUAL: &str =
    "CREATE TABLE t (id int NOT NULL, n int NOT NULL, g int GENERATED ALWAYS AS (id * 2) VIRTUAL)";
const KEY: &str = "ALTER TABLE t ADD PRIMARY KEY (id)";
const FULL: &str = "ALTER TABLE t REPLICA IDENTITY FULL";
const INDEX: &str = "CREATE UNIQUE INDEX i ON t (n); ALTER TABLE t REPLICA IDENTITY USING INDEX i";
const LEAVES_FULL: &str =
    "ALTER TABLE a REPLICA IDENTITY FULL; ALTER TABLE b REPLICA IDENTITY FULL";
const INVALID: &str = "UPDATE pg_index SET indisvalid = false WHERE indexrelid = 'i'::regclass";

/// The minimum major version, and the statements that define table `t`.
const TABLES: &[(u32, &[&str])] = &[
    (14, &[PLAIN]),
    (14, &[PLAIN, KEY]),
    (14, &[PLAIN, FULL]),
    (14, &[PLAIN, KEY, FULL]),
    (14, &[PLAIN, "ALTER TABLE t ADD UNIQUE (id)"]),
    (
        14,
        &[PLAIN, "ALTER TABLE t ADD PRIMARY KEY (id) INCLUDE (n)"],
    ),
    (
        14,
        &[PLAIN, "ALTER TABLE t ADD PRIMARY KEY (id) DEFERRABLE"],
    ),
    (14, &[PLAIN, KEY, "ALTER TABLE t REPLICA IDENTITY NOTHING"]),
    (14, &[PLAIN, INDEX]),
    (14, &[PLAIN, KEY, INDEX, "DROP INDEX i"]),
    (14, &[PLAIN, INDEX, INVALID]),
    (14, &[STORED]),
    (14, &[STORED, KEY]),
    (14, &[STORED, FULL]),
    (14, &[STORED, "ALTER TABLE t ADD PRIMARY KEY (g)"]),
    (18, &[VIRTUAL]),
    (18, &[VIRTUAL, KEY]),
    (18, &[VIRTUAL, KEY, FULL]),
    (14, &[PLAIN, KEY, "CREATE TABLE child () INHERITS (t)"]),
    (
        14,
        &[
            PLAIN,
            KEY,
            "CREATE TABLE child (PRIMARY KEY (id)) INHERITS (t)",
        ],
    ),
    (14, &[PARTITIONED, FULL]),
    (14, &[PARTITIONED, KEY]),
    (14, &[PARTITIONED, LEAVES_FULL]),
    (
        14,
        &[PARTITIONED, KEY, "ALTER TABLE a REPLICA IDENTITY NOTHING"],
    ),
    (
        14,
        &[PARTITIONED, KEY, "ALTER TABLE b REPLICA IDENTITY FULL"],
    ),
];

/// The minimum major version, and the clause after `CREATE PUBLICATION name` in a user-managed
/// publication.
const PUBLICATIONS: &[(u32, &str)] = &[
    (14, "FOR TABLE t"),
    (14, "FOR TABLE ONLY t WITH (publish = 'insert')"),
    (14, "FOR TABLE t WITH (publish = 'insert, delete')"),
    (15, "FOR TABLES IN SCHEMA CURRENT_SCHEMA"),
    (15, "FOR TABLE t (id) WITH (publish_via_partition_root)"),
    (15, "FOR TABLE t (id, n) WITH (publish_via_partition_root)"),
    (15, "FOR TABLE t (n) WITH (publish_via_partition_root)"),
    (
        15,
        "FOR TABLE t WHERE (id > 0) WITH (publish_via_partition_root)",
    ),
    (
        15,
        "FOR TABLE t WHERE (n > id) WITH (publish_via_partition_root)",
    ),
    (18, "FOR TABLE t WITH (publish_generated_columns = stored)"),
];

/// Writes to every table of the schema; the server checks the replica identity even if no row matches.
const WRITES: &str = "DO $$ DECLARE t regclass; BEGIN FOR t IN SELECT oid FROM pg_class WHERE relkind IN ('r', 'p') \
    AND relnamespace = current_schema()::regnamespace LOOP EXECUTE format('UPDATE %s SET n = n WHERE false', t); \
    EXECUTE format('DELETE FROM %s WHERE false', t); END LOOP; END $$";

/// Returns whether the server rejects writes after `statements`, which are rolled back.
fn rejects_writes(fixture: &CdcFixture<'_>, statements: &str) -> bool {
    let name = &fixture.name;
    let sql = format!("BEGIN; SET search_path = {name}; {statements}; {WRITES}; ROLLBACK");
    let error = fixture.server.run("postgres", &sql).err();
    let is_rejection = |e: &String| e.contains("cannot update") || e.contains("cannot delete");
    assert!(error.iter().all(is_rejection), "{statements}: {error:?}");
    error.is_some()
}

async fn fixes(fixture: &CdcFixture<'_>) -> Vec<String> {
    let findings = PostgresCdcSource::check(&fixture.config).await;
    let findings = findings.unwrap_or_else(|error| panic!("{}", error.report()));
    let faults = findings
        .into_iter()
        .filter(|finding| finding.weight == FindingSeverity::Fault);
    faults.map(|fault| fault.mend.unwrap()).collect()
}

/// Checks a Hermod-managed publication: Hermod rejects exactly the tables whose writes would fail,
/// and its suggested fix works.
async fn check_managed(fixture: &CdcFixture<'_>, major: u32, case: &str) {
    let name = &fixture.name;
    let generated = match major {
        18.. => ", publish_generated_columns = stored",
        _ => "",
    };
    let create = format!(
        "CREATE PUBLICATION {name} FOR TABLE t WITH (publish_via_partition_root{generated})"
    );
    let is_rejected = rejects_writes(fixture, &create);
    assert_eq!(!fixes(fixture).await.is_empty(), is_rejected, "{case}");
    if is_rejected {
        let refusal = fixture.open(None).await.err().expect(case);
        assert_eq!(refusal.kind(), ErrorKind::ACTION_REQUIRED, "{case}");
        assert_eq!(fixture.run(&count_leftovers_sql(name)), "0", "{case}");
        let fix = refusal.remedy().unwrap();
        // `CONCURRENTLY` cannot run in a transaction, and the columns are a placeholder for the
        // user to fill in.
        let fix = fix.replace(" CONCURRENTLY", "");
        fixture.run(&fix.replace("<unique NOT NULL columns>", "id"));
    }
    let opened = fixture.open(None).await;
    let mut source = opened.unwrap_or_else(|error| panic!("{case}: {}", error.report()));
    fixture.run(WRITES);
    fixture.run("INSERT INTO t (id, n) VALUES (1, 1); UPDATE t SET n = n; DELETE FROM t");
    let (rows, _) = read(&mut source, 3).await;
    assert_eq!(rows[2].operation, Operation::Delete, "{case}");
    source.close().await.unwrap();
    let cx = fixture.context();
    PostgresCdcSource::remove(&fixture.config, &cx)
        .await
        .unwrap();
}

/// Checks the findings for a user-managed publication against the server's behavior.
async fn check_unmanaged(fixture: &mut CdcFixture<'_>, clause: &str, case: &str) {
    let name = fixture.name.clone();
    fixture.config.tables.clear();
    fixture.run(&format!("CREATE PUBLICATION {name} {clause}"));
    let fixes = fixes(fixture).await;
    assert_eq!(
        !fixes.is_empty(),
        rejects_writes(fixture, ""),
        "{case}: {fixes:?}"
    );
    let fix = fixes.join("; ");
    if !fix.is_empty() && !fix.contains('<') {
        assert!(!rejects_writes(fixture, &fix), "{case}: {fix}");
    }
    fixture.run(&format!("DROP PUBLICATION {name}"));
}

fn count_leftovers_sql(name: &str) -> String {
    format!(
        "SELECT (SELECT count(*) FROM pg_replication_slots WHERE slot_name = '{name}') \
         + (SELECT count(*) FROM pg_publication WHERE pubname = '{name}')"
    )
}

/// A regular run pairs each table with every fifth publication, in rotation.
async fn compare_with_server(server: &PostgresTestServer, is_selected: fn(&str) -> bool) {
    let major = server.psql("SELECT current_setting('server_version_num')::int / 10000");
    let major: u32 = major.parse().unwrap();
    let step = if is_long_run() { 1 } else { 5 };

    let definitions = TABLES.iter().filter(|(min_major, _)| *min_major <= major);
    for (index, (_, statements)) in definitions.enumerate() {
        let table = statements.join("; ");
        if !is_selected(&table) {
            continue;
        }

        let mut fixture = CdcFixture::new(server, &["t"], &table);
        let tables = fixture.config.tables.clone();
        for (_, clause) in PUBLICATIONS
            .iter()
            .filter(|(min_major, _)| *min_major <= major)
            .skip(index % step)
            .step_by(step)
        {
            check_unmanaged(&mut fixture, clause, &format!("{major}: {table}; {clause}")).await;
        }
        // Discards the violations caused by the test's own publications.
        fixture.canary.take_violations();
        fixture.config.tables = tables;
        fixture.config.snapshot = PostgresSnapshot::Never;
        check_managed(&fixture, major, &format!("{major}: {table}")).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: tries every combination"]
async fn i11_rejects_exactly_the_tables_whose_writes_would_fail() {
    compare_with_server(&start(), |_| true).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: repeats the scenario with another server"]
async fn i11_rejects_exactly_the_tables_whose_writes_would_fail_on_postgresql_18() {
    let server = PostgresTestServer::start_version(18, &[("wal_level", "logical")]);
    // This version changed the rules for generated columns.
    compare_with_server(&server, |table| {
        is_long_run() || table.contains("GENERATED")
    })
    .await;
}

fn published_tables(fixture: &CdcFixture<'_>) -> String {
    fixture.run(&format!(
        "SELECT string_agg(tablename, ' ' ORDER BY tablename) FROM pg_publication_tables WHERE pubname = '{}'",
        fixture.name
    ))
}

/// Reads until the source fails with a request to be reopened, then reopens it.
pub(super) async fn reopen(
    fixture: &CdcFixture<'_>,
    mut old: PostgresCdcSource,
    position: &Position,
) -> PostgresCdcSource {
    let error = loop {
        if let Err(error) = timeout(TIMEOUT, old.read(LIMIT)).await.unwrap() {
            break error;
        }
    };
    assert!(error.to_string().contains("replica identity"), "{error}");
    old.close().await.unwrap();
    fixture.open(Some(position.clone())).await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn i11_new_table_without_replica_identity_is_excluded_until_fixed() {
    let mut fixture = CdcFixture::new(shared(), &["*"], "CREATE TABLE t (id int PRIMARY KEY)");
    let mut source = fixture.open_without_snapshot().await;
    fixture
        .run("CREATE TABLE late (id int); INSERT INTO late VALUES (7); INSERT INTO t VALUES (1)");
    let (_, position) = read(&mut source, 1).await;
    source.close().await.unwrap();

    let wildcard = fixture.config.tables.clone();
    fixture.config.tables.push(format!("{}.late", fixture.name));
    let error = fixture.open(Some(position.clone())).await.err().unwrap();
    assert!(error.remedy().unwrap().contains("REPLICA IDENTITY FULL"));

    fixture.config.tables = wildcard;
    let mut source = fixture.open(Some(position)).await.unwrap();
    assert!(source.report().warning.unwrap().contains(r#""late""#));
    fixture.run("UPDATE late SET id = 8; INSERT INTO t VALUES (2)");
    let (rows, position) = read(&mut source, 1).await;
    assert_eq!((&*rows[0].table, &*key(&rows[0])), ("t", "2"));

    fixture.run("ALTER TABLE late ADD PRIMARY KEY (id)");
    let mut source = reopen(&fixture, source, &position).await;
    let (rows, _) = read(&mut source, 1).await;
    assert_eq!((&*rows[0].table, &*key(&rows[0])), ("late", "8"));
    assert_eq!(source.report().warning, None);
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn i11_new_partition_without_replica_identity_unpublishes_table_while_idle() {
    let tables = format!("{PARTITIONED}; {LEAVES_FULL}; CREATE TABLE u (id int PRIMARY KEY)");
    let mut fixture = CdcFixture::new(shared(), &["t", "u"], &tables);
    let mut source = fixture.open_without_snapshot().await;
    fixture.run("INSERT INTO u VALUES (1)");
    let (_, position) = read(&mut source, 1).await;
    fixture.run("CREATE TABLE c PARTITION OF t FOR VALUES FROM (200) TO (300)");
    wait_for("only `u` to be published", || {
        published_tables(&fixture) == "u"
    });
    fixture.canary.take_violations();
    fixture.run("DELETE FROM t");

    let source = reopen(&fixture, source, &position).await;
    let warning = source.report().warning.unwrap();
    let fix = warning.split_once("run: ").unwrap().1;
    fixture.run(fix);
    let mut source = reopen(&fixture, source, &position).await;
    assert_eq!(published_tables(&fixture), "t u");
    assert_eq!(source.report().warning, None);
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn i11_publication_from_earlier_release_is_repaired_even_if_open_fails() {
    let tables = "CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE bare (n int)";
    let fixture = CdcFixture::new(shared(), &["*"], tables);
    let name = &fixture.name;
    fixture.run(&format!(
        "CREATE PUBLICATION {name} FOR TABLE t, bare; COMMENT ON PUBLICATION {name} IS 'made by Hermod; slots: {name}'"
    ));
    let violations = fixture.canary.take_violations();
    assert!(violations[0].contains("replica identity"), "{violations:?}");
    let error = fixture.open(None).await.err().unwrap();
    assert!(error.to_string().contains(r#""bare""#), "{error}");
    assert_eq!(published_tables(&fixture), "t");
    fixture.canary.take_violations();
}

#[tokio::test(flavor = "multi_thread")]
async fn inheritance_children_stay_published_after_restart() {
    let tables =
        "CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE child (PRIMARY KEY (id)) INHERITS (t)";
    let mut fixture = CdcFixture::new(shared(), &["t"], tables);
    for _ in 0..2 {
        fixture.open_without_snapshot().await.close().await.unwrap();
        assert_eq!(published_tables(&fixture), "child t");
    }
}
