//! Preflight checks, and creating and removing slots and publications.

use hermod_sdk::{Dataset, FindingSeverity};

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn reports_each_partition_without_replica_identity_with_fix() {
    let fixture = CdcFixture::new(
        shared(),
        &["t", "bare"],
        "CREATE TABLE t (id int, n int) PARTITION BY RANGE (id); ALTER TABLE t REPLICA IDENTITY FULL; \
         CREATE TABLE low PARTITION OF t FOR VALUES FROM (0) TO (10); CREATE TABLE bare (n int)",
    );
    let findings = PostgresCdcSource::check(&fixture.config).await.unwrap();
    let fixes: Vec<_> = findings
        .iter()
        .filter(|findings| findings.weight == FindingSeverity::Fault)
        .map(|findings| findings.mend.as_deref().unwrap())
        .collect();
    for table in ["low", "bare"] {
        let fix = format!(
            r#"ALTER TABLE "{}"."{table}" REPLICA IDENTITY FULL"#,
            fixture.name
        );
        assert!(fixes.contains(&&*fix), "{findings:?}");
        fixture.run(&fix);
    }
    let remaining = PostgresCdcSource::check(&fixture.config).await.unwrap();
    assert!(
        remaining
            .iter()
            .all(|findings| !findings.mend.as_deref().unwrap().contains("IDENTITY")),
        "{remaining:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn unconfigured_server_reports_every_required_statement() {
    let server = PostgresTestServer::start();
    server.psql("CREATE TABLE t (id int PRIMARY KEY); CREATE ROLE guest LOGIN");
    let mut config = PostgresCdcConfig::new(["t"]);
    config.connection_string = Some(hermod_sdk::Secret::new(
        server.url().replace("postgres@", "guest@"),
    ));
    let findings = PostgresCdcSource::check(&config).await.unwrap();
    let fixes: Vec<_> = findings
        .iter()
        .filter(|findings| findings.weight == FindingSeverity::Fault)
        .map(|findings| findings.mend.as_deref().unwrap())
        .collect();
    assert_eq!(
        fixes,
        [
            "ALTER SYSTEM SET wal_level = 'logical'",
            r#"ALTER ROLE "guest" REPLICATION"#,
            r#"GRANT SELECT ON "public"."t" TO "guest""#,
            r#"CREATE PUBLICATION hermod FOR TABLE "public"."t""#,
        ]
    );
    let error = PostgresCdcSource::probe(&config).await.unwrap_err();
    assert_eq!(error.kind_name(), "auth");
    assert_eq!(
        error.to_string(),
        "cannot start CDC: (1) `wal_level` is `replica`, but must be `logical` (restart PostgreSQL after changing it); \
         (2) the user `guest` lacks the REPLICATION attribute; \
         (3) the user `guest` lacks the SELECT privilege on \"public\".\"t\"; \
         (4) the user `guest` does not own \"public\".\"t\", so ask the owner to create a publication, \
         then set `publication_name: hermod`"
    );
    assert_eq!(error.remedy(), Some(&*fixes.join("; ")));
}

#[tokio::test(flavor = "multi_thread")]
async fn table_that_cannot_be_captured_is_reported_once_with_the_reason() {
    for (table, expected) in [
        ("custmers", "does not exist (did you mean"),
        ("nothing_like_it", "does not exist. Create it"),
        ("scratch", "is UNLOGGED"),
        ("recent", "is a view"),
        ("keyless", "publishing it would make PostgreSQL reject"),
    ] {
        let fixture = CdcFixture::new(
            shared(),
            &[table],
            "CREATE TABLE customers (id int PRIMARY KEY); CREATE UNLOGGED TABLE scratch (id int PRIMARY KEY); \
             CREATE VIEW recent AS SELECT * FROM customers; CREATE TABLE keyless (n int)",
        );
        let error = fixture.open(None).await.err().unwrap();
        let report = error.report();
        assert_eq!(error.kind_name(), "misconfigured", "{report}");
        assert_eq!(report.matches(expected).count(), 1, "{report}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_connection_test_reports_row_level_security() {
    let mut fixture = CdcFixture::new(
        shared(),
        &["t", "u"],
        "CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE u (id int PRIMARY KEY); ALTER TABLE u ENABLE ROW LEVEL SECURITY",
    );
    let name = fixture.name.clone();
    let user = format!("{name}_user");
    fixture.run(&format!(
        "CREATE ROLE {user} LOGIN; GRANT USAGE ON SCHEMA {name} TO {user}"
    ));
    let address = fixture
        .server
        .url()
        .replace("postgres@", &format!("{user}@"));
    fixture.config.connection_string = Some(hermod_sdk::Secret::new(address));
    let findings = PostgresCdcSource::check(&fixture.config).await.unwrap();
    let expected = format!(r#"cannot take a snapshot of "{name}"."u", because"#);
    let finding = findings
        .iter()
        .find(|finding| finding.text.starts_with(&expected));
    let fix = format!(r#"ALTER ROLE "{user}" BYPASSRLS"#);
    assert_eq!(finding.unwrap().mend, Some(fix));
}

#[tokio::test(flavor = "multi_thread")]
async fn missing_privileges_are_reported_with_statements_that_grant_them() {
    let mut fixture = CdcFixture::new(
        shared(),
        &["t", "u"],
        "CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE u (id int PRIMARY KEY); INSERT INTO t VALUES (1)",
    );
    let name = fixture.name.clone();
    let user = format!("{name}_user");
    fixture.run(&format!(
        "CREATE ROLE {user} LOGIN; GRANT USAGE ON SCHEMA {name} TO {user}"
    ));
    let address = fixture
        .server
        .url()
        .replace("postgres@", &format!("{user}@"));
    fixture.config.connection_string = Some(hermod_sdk::Secret::new(address));
    let probe_error = PostgresCdcSource::probe(&fixture.config).await.unwrap_err();
    let open_error = fixture.open(None).await.err().unwrap();
    for error in [probe_error, open_error] {
        let fix = error.remedy().unwrap_or_default();
        assert!(
            fix.contains(&format!(r#"ALTER ROLE "{user}" REPLICATION"#)),
            "{fix}"
        );
        assert!(
            fix.contains(&format!(r#"GRANT SELECT ON "{name}"."t" TO "{user}""#)),
            "{fix}"
        );
        let publication =
            format!(r#"CREATE PUBLICATION "{name}" FOR TABLE "{name}"."t", "{name}"."u""#);
        assert!(fix.contains(&publication), "{fix}");
    }
    fixture.run(&format!(
        r#"ALTER ROLE {user} REPLICATION; GRANT SELECT ON t, u TO {user}; CREATE PUBLICATION "{name}" FOR TABLE "{name}"."t", "{name}"."u""#
    ));
    let remaining = PostgresCdcSource::check(&fixture.config).await.unwrap();
    assert!(
        remaining
            .iter()
            .all(|finding| finding.weight != FindingSeverity::Fault),
        "{remaining:?}"
    );
    let mut source = fixture.open(None).await.unwrap();
    assert_eq!(payload(&read(&mut source, 1).await.0[0]), r#"{"id":1}"#);
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn slot_and_publication_are_removed_with_workflow() {
    let fixture = CdcFixture::new(
        shared(),
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY, v text); INSERT INTO t VALUES (1, 'a')",
    );
    let mut source = fixture.open(None).await.unwrap();
    read(&mut source, 1).await;
    source.close().await.unwrap();
    let name = &fixture.name;
    let count_query = format!(
        "SELECT (SELECT count(*) FROM pg_replication_slots WHERE slot_name = '{name}') \
         + (SELECT count(*) FROM pg_publication WHERE pubname = '{name}')"
    );
    assert_eq!(fixture.run(&count_query), "2");
    for _ in 0..2 {
        PostgresCdcSource::remove(&fixture.config, &fixture.context())
            .await
            .unwrap();
        assert_eq!(fixture.run(&count_query), "0");
    }
    let tables = PostgresCdcSource::discover(&fixture.config).await.unwrap();
    assert!(
        tables
            .iter()
            .any(|table| *table.schema == **name && table.findings.is_empty())
    );
    let sample = PostgresCdcSource::sample(
        &fixture.config,
        &Dataset::new("table", name.clone(), "t"),
        5,
    )
    .await
    .unwrap();
    assert_eq!(payload(&sample[0]), r#"{"id":1,"v":"a"}"#);
}

#[tokio::test(flavor = "multi_thread")]
async fn slot_exceeding_retained_wal_limit_is_dropped() {
    let mut fixture = CdcFixture::new(
        shared(),
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY, v text)",
    );
    fixture.config.heartbeat_ms = 100;
    fixture.config.retained_bytes_max = 1 << 20;
    let mut source = fixture.open_without_snapshot().await;
    fixture.run("INSERT INTO t VALUES (0, '')");
    let (_, position) = read(&mut source, 1).await;
    fixture.run("INSERT INTO t SELECT i, repeat('x', 1000) FROM generate_series(1, 5000) i");
    // Nothing is acknowledged, so the slot keeps retaining WAL.
    let error = loop {
        match timeout(TIMEOUT, source.read(LIMIT))
            .await
            .expect("read timed out")
        {
            Ok(_) => {}
            Err(error) => break error,
        }
    };
    assert_eq!(error.kind().policy(), hermod_sdk::ErrorPolicy::Pause);
    let deadline = std::time::Instant::now() + TIMEOUT;
    let error = loop {
        match fixture.open(Some(position.clone())).await {
            Err(error) if error.kind().policy() == hermod_sdk::ErrorPolicy::Stop => break error,
            _ => assert!(
                std::time::Instant::now() < deadline,
                "the slot is still there"
            ),
        }
    };
    assert!(error.to_string().contains("no longer exists"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn external_resources_are_identified_by_slot_not_publication() {
    let mut fixture = CdcFixture::new(shared(), &["t"], "CREATE TABLE t (id int PRIMARY KEY)");
    fixture.config.snapshot = PostgresSnapshot::Never;
    let (name, cx) = (fixture.name.clone(), fixture.context());
    let original_resources = PostgresCdcSource::traces(&fixture.config, &cx);
    let original_config = fixture.config.clone();
    fixture.open(None).await.unwrap().close().await.unwrap();
    fixture.config.publication_name = Some(format!("{name}_other"));
    // The slot is the same, so resources still in use are not treated as orphaned.
    assert_eq!(
        PostgresCdcSource::traces(&fixture.config, &cx),
        original_resources
    );
    fixture.open(None).await.unwrap().close().await.unwrap();
    // A second source that shares the publication.
    let mut neighbor = fixture.config.clone();
    neighbor.slot_name = Some(format!("{name}_next"));
    assert_ne!(
        PostgresCdcSource::traces(&neighbor, &cx),
        original_resources
    );
    let opened = PostgresCdcSource::open(neighbor.clone(), None, cx.clone()).await;
    opened.unwrap().close().await.unwrap();

    let remaining_query = format!(
        "SELECT string_agg(name, ' ' ORDER BY name) FROM (SELECT slot_name::text AS name FROM pg_replication_slots UNION ALL \
         SELECT 'p:' || pubname FROM pg_publication) t WHERE name LIKE '%{name}' OR name LIKE '%{name}\\_%'"
    );
    assert_eq!(
        fixture.run(&remaining_query),
        format!("{name} {name}_next p:{name} p:{name}_other")
    );
    PostgresCdcSource::remove(&original_config, &cx)
        .await
        .unwrap();
    assert_eq!(
        fixture.run(&remaining_query),
        format!("{name}_next p:{name}_other")
    );
    PostgresCdcSource::remove(&neighbor, &cx).await.unwrap();
    assert_eq!(fixture.run(&remaining_query), "");
}

#[tokio::test(flavor = "multi_thread")]
async fn removed_table_is_not_captured_and_is_resnapshotted_when_added_back() {
    let mut fixture = CdcFixture::new(
        shared(),
        &["t", "u"],
        "CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE u (id int PRIMARY KEY)",
    );
    let mut source = fixture.open_without_snapshot().await;
    fixture.run("INSERT INTO u VALUES (1); INSERT INTO t VALUES (1)");
    let (_, position) = read(&mut source, 2).await;
    source.close().await.unwrap();
    let removed_table = fixture.config.tables.pop().unwrap();
    let mut source = fixture.open(Some(position)).await.unwrap();
    fixture.run("DELETE FROM u; INSERT INTO u VALUES (2); INSERT INTO t VALUES (2)");
    let (rows, position) = read(&mut source, 1).await;
    assert_eq!((&*rows[0].table, &*key(&rows[0])), ("t", "2"));
    source.close().await.unwrap();
    fixture.config.tables.push(removed_table);
    let mut source = fixture.open(Some(position)).await.unwrap();
    let (rows, _) = read(&mut source, 3).await;
    assert_eq!(
        rows[1].table_event(),
        Some(&TableEvent::truncate_before_snapshot())
    );
    assert_eq!((&*rows[2].table, &*key(&rows[2])), ("u", "2"));
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn added_table_is_snapshotted_by_every_source_sharing_publication() {
    let mut fixture = CdcFixture::new(
        shared(),
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE u (id int PRIMARY KEY); INSERT INTO u VALUES (1), (2), (3)",
    );
    fixture.config.snapshot = PostgresSnapshot::Never;
    let name = fixture.name.clone();
    let mut sources = Vec::new();
    for slot in [name.clone(), format!("{name}_next")] {
        fixture.config.slot_name = Some(slot.clone());
        sources.push((slot, fixture.open(None).await.unwrap()));
    }
    fixture.run("INSERT INTO t VALUES (1)");
    let mut positions = Vec::new();
    for (slot, mut source) in sources {
        positions.push((slot, read(&mut source, 1).await.1));
        source.close().await.unwrap();
    }
    fixture.config.tables.push(format!("{name}.u"));
    for (slot, position) in positions {
        fixture.config.slot_name = Some(slot);
        let mut source = fixture.open(Some(position)).await.unwrap();
        let (rows, position) = read(&mut source, 3).await;
        assert_eq!(rows.iter().map(key).collect::<Vec<_>>(), ["1", "2", "3"]);
        source.acknowledge(&position).await.unwrap();
        source.close().await.unwrap();
    }
    let slots = format!("made by Hermod; slots: {name} {name}_next");
    assert_eq!(publication_comment(&fixture), slots);
}

#[tokio::test(flavor = "multi_thread")]
async fn user_managed_publication_must_contain_configured_tables() {
    let mut fixture = CdcFixture::new(
        shared(),
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE u (id int PRIMARY KEY)",
    );
    let name = fixture.name.clone();
    fixture.run(&format!("CREATE PUBLICATION {name} FOR TABLE u"));
    let error = fixture
        .open(None)
        .await
        .err()
        .expect("the publication lists a different table");
    assert_eq!(error.kind(), hermod_sdk::ErrorKind::ACTION_REQUIRED);
    fixture.run(error.remedy().unwrap());
    fixture.open_without_snapshot().await.close().await.unwrap();
    assert_eq!(
        fixture.run(&format!(
            "SELECT obj_description(oid) IS NULL FROM pg_publication WHERE pubname = '{name}'"
        )),
        "t"
    );
}

/// Starts a mock PostgreSQL 13 server that implements just enough of the protocol to accept a
/// connection.
fn start_old_server() -> (u16, std::thread::JoinHandle<()>) {
    use std::io::{Read as _, Write as _};
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    let server_thread = std::thread::spawn(move || {
        let (mut client, _) = listener.accept().unwrap();
        let mut bytes = [0; 4096];
        assert!(client.read(&mut bytes).unwrap() > 0);
        let greeting = [
            &b"R\0\0\0\x08\0\0\0\0"[..],
            b"S\0\0\0\x18server_version\x0013.9\0",
            b"K\0\0\0\x0c\0\0\0\x07\0\0\0\x01Z\0\0\0\x05I",
        ];
        client.write_all(&greeting.concat()).unwrap();
        assert!(client.read(&mut bytes).unwrap() > 0);
        // Returns the backend's process ID, and that the server is not a standby.
        let row = b"D\0\0\0\x10\0\x02\0\0\0\x017\0\0\0\x01fZ\0\0\0\x05I";
        client.write_all(row).unwrap();
    });
    (port, server_thread)
}

#[tokio::test(flavor = "multi_thread")]
async fn rejects_server_older_than_14_and_reports_its_version() {
    let (port, server_thread) = start_old_server();
    let mut config = PostgresCdcConfig::new(["t"]);
    let url = format!("postgres://u@127.0.0.1:{port}/d?sslmode=disable");
    config.connection_string = Some(hermod_sdk::Secret::new(url));
    let error = PostgresCdcSource::probe(&config).await.unwrap_err();
    server_thread.join().unwrap();
    assert_eq!(error.kind(), hermod_sdk::ErrorKind::ACTION_REQUIRED);
    let expected =
        format!("`127.0.0.1:{port}` runs PostgreSQL 13, but CDC requires version 14 or later");
    assert!(error.to_string().contains(&expected), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn discovered_columns_match_row_schema() {
    let fixture = CdcFixture::new(
        shared(),
        &["t"],
        "CREATE TABLE t (n numeric(12,2), id bigint PRIMARY KEY, tags text[] NOT NULL, \
         twice bigint GENERATED ALWAYS AS (id * 2) STORED, gone int); ALTER TABLE t DROP COLUMN gone; \
         INSERT INTO t (n, id, tags) VALUES (1.5, 1, '{a}'); CREATE TABLE bare ()",
    );
    let tables = PostgresCdcSource::discover(&fixture.config).await.unwrap();
    let find_table = |name: &str| {
        let mut tables = tables.iter();
        let found = tables.find(|table| *table.schema == *fixture.name && *table.name == *name);
        found.unwrap()
    };
    assert!(find_table("bare").shape.is_none());
    let listed = find_table("t");
    let sample = PostgresCdcSource::sample(&fixture.config, listed, 1)
        .await
        .unwrap();
    let sampled_schema = sample[0].row().unwrap().shape();
    assert_eq!(
        listed.shape.as_ref().unwrap().columns(),
        sampled_schema.columns()
    );
    assert_eq!(sampled_schema.columns().len(), 4);
}

/// Returns the comment on the fixture's publication, without the list of table names.
fn publication_comment(fixture: &CdcFixture<'_>) -> String {
    let name = &fixture.name;
    fixture.run(&format!(
        "SELECT split_part(obj_description(oid), '; names: ', 1) FROM pg_publication WHERE pubname = '{name}'"
    ))
}

#[tokio::test(flavor = "multi_thread")]
async fn small_added_table_is_snapshotted_once() {
    let mut fixture = CdcFixture::new(
        shared(),
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE u (id int PRIMARY KEY); CREATE TABLE v (id int PRIMARY KEY); \
         INSERT INTO u VALUES (1)",
    );
    let mut source = fixture.open_without_snapshot().await;
    fixture.run("INSERT INTO t VALUES (1)");
    let (_, position) = read(&mut source, 1).await;
    source.close().await.unwrap();
    for table in ["u", "v"] {
        fixture
            .config
            .tables
            .push(format!("{}.{table}", fixture.name));
    }
    let mut source = fixture.open(Some(position.clone())).await.unwrap();
    // The previously stored position does not record the new tables, even though nothing has
    // changed since.
    let ReadOutcome::Batch(first) = source.read(LIMIT).await.unwrap() else {
        panic!("CDC ended unexpectedly")
    };
    source.acknowledge(&position).await.unwrap();
    assert!(publication_comment(&fixture).contains("to be read: "));
    source.acknowledge(&first.position).await.unwrap();
    let final_comment = format!("made by Hermod; slots: {}", fixture.name);
    assert_eq!(publication_comment(&fixture), final_comment);
    let (rows, position) = read(&mut source, 1).await;
    assert_eq!(key(&rows[0]), "1");
    source.close().await.unwrap();
    let mut source = fixture.open(Some(position)).await.unwrap();
    fixture.run("INSERT INTO t VALUES (2)");
    assert_eq!(key(&read(&mut source, 1).await.0[0]), "2");
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn publication_comment_update_is_retried_after_failure() {
    let server = start();
    let mut fixture = CdcFixture::new(
        &server,
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE u (id int PRIMARY KEY); INSERT INTO u VALUES (1)",
    );
    let mut source = fixture.open_without_snapshot().await;
    fixture.run("INSERT INTO t VALUES (1)");
    let (_, position) = read(&mut source, 1).await;
    source.close().await.unwrap();
    fixture.config.tables.push(format!("{}.u", fixture.name));
    let mut source = fixture.open(Some(position)).await.unwrap();
    let (_, position) = read(&mut source, 1).await;
    fixture.run(
        "CREATE FUNCTION refuse() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN RAISE ''not today''; END'; \
         CREATE EVENT TRIGGER refuse ON ddl_command_start WHEN TAG IN ('COMMENT') EXECUTE FUNCTION refuse()",
    );
    let error = source.acknowledge(&position).await.unwrap_err();
    assert!(error.report().contains("not today"), "{}", error.report());
    fixture.run("DROP EVENT TRIGGER refuse");
    source.acknowledge(&position).await.unwrap();
    let final_comment = format!("made by Hermod; slots: {}", fixture.name);
    assert_eq!(publication_comment(&fixture), final_comment);
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_sources_are_all_recorded_in_publication_comment() {
    let mut fixture = CdcFixture::new(shared(), &["t"], "CREATE TABLE t (id int PRIMARY KEY)");
    fixture.config.snapshot = PostgresSnapshot::Never;
    let name = fixture.name.clone();
    let slots: Vec<_> = (0..8).map(|index| format!("{name}_{index}")).collect();
    let mut sources = tokio::task::JoinSet::new();
    for slot in slots.clone() {
        let (mut config, cx) = (fixture.config.clone(), fixture.context());
        config.slot_name = Some(slot);
        sources.spawn(async move {
            let source = PostgresCdcSource::open(config.clone(), None, cx.clone()).await;
            source.unwrap().close().await.unwrap();
            (config, cx)
        });
    }
    let opened = sources.join_all().await;
    let text = publication_comment(&fixture);
    let metadata = crate::source::publication::metadata::PublicationMetadata::parse(&text).unwrap();
    let mut recorded_slots = metadata.slots;
    recorded_slots.sort();
    assert_eq!(recorded_slots, slots);
    let mut removals = tokio::task::JoinSet::new();
    for (config, cx) in opened {
        removals.spawn(async move { PostgresCdcSource::remove(&config, &cx).await.unwrap() });
    }
    removals.join_all().await;
    assert_eq!(
        publication_comment(&fixture),
        "",
        "removing the last source drops the publication"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn missing_tables_are_reported_along_with_other_findings() {
    let fixture = CdcFixture::new(shared(), &["a", "t", "b"], "CREATE TABLE t (id int)");
    let findings = PostgresCdcSource::check(&fixture.config).await.unwrap();
    let mentions = |text: &str| findings.iter().any(|findings| findings.text.contains(text));
    let name = &fixture.name;
    assert!(mentions(&format!("`{name}.a`")) && mentions(&format!("`{name}.b`")));
    assert!(mentions("neither a primary key"), "{findings:?}");
    let error = fixture.open(None).await.err().unwrap().to_string();
    for table in ["a", "b"] {
        let problem = format!("table `{name}.{table}` does not exist");
        assert_eq!(error.matches(&problem).count(), 1, "{error}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_publication_that_omits_operations_is_reported() {
    let mut fixture = CdcFixture::new(shared(), &["t"], "CREATE TABLE t (id int PRIMARY KEY)");
    let name = fixture.name.clone();
    fixture.run(&format!(
        "CREATE PUBLICATION {name} FOR TABLE t WITH (publish = 'insert')"
    ));
    let expected = "does not publish UPDATE, DELETE or TRUNCATE";
    let findings = PostgresCdcSource::check(&fixture.config).await.unwrap();
    let finding = findings.iter().find(|it| it.text.contains(expected));
    let finding = finding.unwrap_or_else(|| panic!("{findings:?}"));
    assert_eq!(finding.weight, FindingSeverity::Warning);
    let fix = finding.mend.as_deref().unwrap();

    let mut source = fixture.open_without_snapshot().await;
    let warning = source.report().warning.unwrap();
    assert!(
        warning.contains(expected) && warning.contains(fix),
        "{warning}"
    );
    source.close().await.unwrap();

    fixture.run(fix);
    let findings = PostgresCdcSource::check(&fixture.config).await.unwrap();
    let is_reported = findings
        .iter()
        .any(|it| it.text.contains("does not publish"));
    assert!(!is_reported, "{findings:?}");
}
