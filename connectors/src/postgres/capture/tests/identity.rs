//! I11: no table loses its UPDATE and DELETE to a publication. The server itself says which would.

use hermod_sdk::{ErrorKind, Weight};
use hermod_testkit::{Databases as _, wait_until};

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

/// Oldest major version, and statements that define the table `t`.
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

/// Oldest major version, and what follows `CREATE PUBLICATION name` in a publication of the user's.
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

/// Whether the server rejects writes after some statements, which are rolled back.
fn rejects(site: &Site<'_>, statements: &str) -> bool {
    let name = &site.name;
    let sql = format!("BEGIN; SET search_path = {name}; {statements}; {WRITES}; ROLLBACK");
    let error = site.server.run("postgres", &sql).err();
    let is_rejection = |e: &String| e.contains("cannot update") || e.contains("cannot delete");
    assert!(error.iter().all(is_rejection), "{statements}: {error:?}");
    error.is_some()
}

async fn fixes(site: &Site<'_>) -> Vec<String> {
    let findings = PostgresCapture::check(&site.config).await;
    let findings = findings.unwrap_or_else(|error| panic!("{}", error.report()));
    let faults = findings.into_iter().filter(|f| f.weight == Weight::Fault);
    faults.map(|fault| fault.mend.unwrap()).collect()
}

/// Lets Hermod create the publication: it refuses exactly what the server would reject, and its fix works.
async fn check_managed(site: &Site<'_>, major: u32, case: &str) {
    let name = &site.name;
    let generated = match major {
        18.. => ", publish_generated_columns = stored",
        _ => "",
    };
    let create = format!(
        "CREATE PUBLICATION {name} FOR TABLE t WITH (publish_via_partition_root{generated})"
    );
    let is_rejected = rejects(site, &create);
    assert_eq!(!fixes(site).await.is_empty(), is_rejected, "{case}");
    if is_rejected {
        let refusal = site.open(None).await.err().expect(case);
        assert_eq!(refusal.kind(), ErrorKind::Auth, "{case}");
        assert_eq!(site.run(&left_behind(name)), "0", "{case}");
        let fix = refusal.mend().unwrap();
        // It cannot run in a transaction, and only the user knows the columns.
        let fix = fix.replace(" CONCURRENTLY", "");
        site.run(&fix.replace("<unique NOT NULL columns>", "id"));
    }
    let opened = site.open(None).await;
    let mut capture = opened.unwrap_or_else(|error| panic!("{case}: {}", error.report()));
    site.run(WRITES);
    site.run("INSERT INTO t (id, n) VALUES (1, 1); UPDATE t SET n = n; DELETE FROM t");
    let (rows, _) = read(&mut capture, 3).await;
    assert_eq!(rows[2].operation, Operation::Delete, "{case}");
    capture.close().await.unwrap();
    let cx = site.context();
    PostgresCapture::remove(&site.config, &cx).await.unwrap();
}

/// Checks a publication of the user's against the server's verdict.
async fn check_unmanaged(site: &mut Site<'_>, clause: &str, case: &str) {
    let name = site.name.clone();
    site.config.tables.clear();
    site.run(&format!("CREATE PUBLICATION {name} {clause}"));
    let fixes = fixes(site).await;
    assert_eq!(!fixes.is_empty(), rejects(site, ""), "{case}: {fixes:?}");
    let fix = fixes.join("; ");
    if !fix.is_empty() && !fix.contains('<') {
        assert!(!rejects(site, &fix), "{case}: {fix}");
    }
    site.run(&format!("DROP PUBLICATION {name}"));
}

fn left_behind(name: &str) -> String {
    format!(
        "SELECT (SELECT count(*) FROM pg_replication_slots WHERE slot_name = '{name}') \
         + (SELECT count(*) FROM pg_publication WHERE pubname = '{name}')"
    )
}

async fn compare_with_the_server(server: &Postgres) {
    let major = server.psql("SELECT current_setting('server_version_num')::int / 10000");
    let major: u32 = major.parse().unwrap();
    for (_, statements) in TABLES.iter().filter(|(oldest, _)| *oldest <= major) {
        let table = statements.join("; ");
        let mut site = Site::new(server, &["t"], &table);
        let tables = site.config.tables.clone();
        for (_, clause) in PUBLICATIONS.iter().filter(|(oldest, _)| *oldest <= major) {
            check_unmanaged(&mut site, clause, &format!("{major}: {table}; {clause}")).await;
        }
        // Those publications were the test's own.
        site.canary.take_harm();
        site.config.tables = tables;
        site.config.snapshot = PostgresSnapshot::Never;
        check_managed(&site, major, &format!("{major}: {table}")).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn i11_exactly_the_tables_that_the_server_would_reject_are_refused() {
    compare_with_the_server(&start()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn i11_exactly_the_tables_that_postgresql_18_would_reject_are_refused() {
    compare_with_the_server(&Postgres::start_version(18, &[("wal_level", "logical")])).await;
}

fn published(site: &Site<'_>) -> String {
    site.run(&format!(
        "SELECT string_agg(tablename, ' ' ORDER BY tablename) FROM pg_publication_tables WHERE pubname = '{}'",
        site.name
    ))
}

/// Reads until the source asks to be opened again, and does that.
pub(super) async fn reopen(
    site: &Site<'_>,
    mut old: PostgresCapture,
    at: &Position,
) -> PostgresCapture {
    let error = loop {
        if let Err(error) = timeout(PATIENCE, old.read(LIMIT)).await.unwrap() {
            break error;
        }
    };
    assert!(error.to_string().contains("replica identity"), "{error}");
    old.close().await.unwrap();
    site.open(Some(at.clone())).await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn i11_a_later_table_without_identity_stays_out_until_it_is_fixed() {
    let mut site = Site::new(shared(), &["*"], "CREATE TABLE t (id int PRIMARY KEY)");
    let mut capture = site.follow().await;
    site.run("CREATE TABLE late (id int); INSERT INTO late VALUES (7); INSERT INTO t VALUES (1)");
    let (_, position) = read(&mut capture, 1).await;
    capture.close().await.unwrap();

    let wildcard = site.config.tables.clone();
    site.config.tables.push(format!("{}.late", site.name));
    let refusal = site.open(Some(position.clone())).await.err().unwrap();
    assert!(refusal.mend().unwrap().contains("REPLICA IDENTITY FULL"));

    site.config.tables = wildcard;
    let mut capture = site.open(Some(position)).await.unwrap();
    assert!(capture.report().warning.unwrap().contains(r#""late""#));
    site.run("UPDATE late SET id = 8; INSERT INTO t VALUES (2)");
    let (rows, position) = read(&mut capture, 1).await;
    assert_eq!((&*rows[0].table, &*key(&rows[0])), ("t", "2"));

    site.run("ALTER TABLE late ADD PRIMARY KEY (id)");
    let mut capture = reopen(&site, capture, &position).await;
    let (rows, _) = read(&mut capture, 1).await;
    assert_eq!((&*rows[0].table, &*key(&rows[0])), ("late", "8"));
    assert_eq!(capture.report().warning, None);
    capture.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn i11_a_new_partition_without_identity_takes_its_table_out_though_nobody_reads() {
    let tables = format!("{PARTITIONED}; {LEAVES_FULL}; CREATE TABLE u (id int PRIMARY KEY)");
    let mut site = Site::new(shared(), &["t", "u"], &tables);
    let mut capture = site.follow().await;
    site.run("INSERT INTO u VALUES (1)");
    let (_, position) = read(&mut capture, 1).await;
    site.run("CREATE TABLE c PARTITION OF t FOR VALUES FROM (200) TO (300)");
    wait_until(PATIENCE, || published(&site) == "u", || published(&site));
    site.canary.take_harm();
    site.run("DELETE FROM t");

    let capture = reopen(&site, capture, &position).await;
    let warning = capture.report().warning.unwrap();
    let fix = warning.split_once("run: ").unwrap().1;
    site.run(fix);
    let mut capture = reopen(&site, capture, &position).await;
    assert_eq!(published(&site), "t u");
    // Without a key, what has changed meanwhile cannot be read.
    assert!(capture.report().warning.unwrap().contains("may differ"));
    capture.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn i11_a_publication_of_an_earlier_release_is_repaired_even_if_the_start_is_refused() {
    let tables = "CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE bare (n int)";
    let site = Site::new(shared(), &["*"], tables);
    let name = &site.name;
    site.run(&format!(
        "CREATE PUBLICATION {name} FOR TABLE t, bare; COMMENT ON PUBLICATION {name} IS 'made by Hermod; slots: {name}'"
    ));
    let harm = site.canary.take_harm();
    assert!(harm[0].contains("replica identity"), "{harm:?}");
    let refusal = site.open(None).await.err().unwrap();
    assert!(refusal.to_string().contains(r#""bare""#), "{refusal}");
    assert_eq!(published(&site), "t");
    site.canary.take_harm();
}

#[tokio::test(flavor = "multi_thread")]
async fn inheritance_children_stay_in_the_publication_after_a_restart() {
    let tables =
        "CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE child (PRIMARY KEY (id)) INHERITS (t)";
    let mut site = Site::new(shared(), &["t"], tables);
    for _ in 0..2 {
        site.follow().await.close().await.unwrap();
        assert_eq!(published(&site), "child t");
    }
}
