//! What is looked at, made and taken away.

use hermod_sdk::{Dataset, Weight};

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn case_pg18_each_partition_without_identity_is_found_with_its_mend() {
    let site = Site::new(
        shared(),
        &["t", "bare"],
        "CREATE TABLE t (id int, n int) PARTITION BY RANGE (id); ALTER TABLE t REPLICA IDENTITY FULL; \
         CREATE TABLE low PARTITION OF t FOR VALUES FROM (0) TO (10); CREATE TABLE bare (n int)",
    );
    let found = PostgresCapture::check(&site.config).await.unwrap();
    let mends: Vec<_> = found
        .iter()
        .filter(|found| found.weight == Weight::Fault)
        .map(|found| found.mend.as_deref().unwrap())
        .collect();
    for table in ["low", "bare"] {
        let mend = format!(
            r#"ALTER TABLE "{}"."{table}" REPLICA IDENTITY FULL"#,
            site.name
        );
        assert!(mends.contains(&&*mend), "{found:?}");
        site.run(&mend);
    }
    let left = PostgresCapture::check(&site.config).await.unwrap();
    assert!(
        left.iter()
            .all(|found| !found.mend.as_deref().unwrap().contains("IDENTITY")),
        "{left:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_that_is_not_set_up_says_so_with_every_statement_that_mends_it() {
    let server = Postgres::start();
    server.psql("CREATE TABLE t (id int PRIMARY KEY); CREATE ROLE guest LOGIN");
    let mut config = PostgresCaptureConfig::new(["t"]);
    config.connection_string = Some(hermod_sdk::Secret::new(
        server.url().replace("postgres@", "guest@"),
    ));
    let found = PostgresCapture::check(&config).await.unwrap();
    let stops: Vec<_> = found
        .iter()
        .filter(|found| found.weight == Weight::Fault)
        .map(|found| found.mend.as_deref().unwrap())
        .collect();
    assert_eq!(
        stops,
        [
            "ALTER SYSTEM SET wal_level = 'logical'",
            r#"ALTER ROLE "guest" REPLICATION"#,
            r#"GRANT SELECT ON "public"."t" TO "guest""#,
            r#"CREATE PUBLICATION hermod FOR TABLE "public"."t""#,
        ]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_capture_without_its_rights_says_which_statements_give_them() {
    let mut site = Site::new(
        shared(),
        &["t", "u"],
        "CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE u (id int PRIMARY KEY); INSERT INTO t VALUES (1)",
    );
    let name = site.name.clone();
    let user = format!("{name}_user");
    site.run(&format!(
        "CREATE ROLE {user} LOGIN; GRANT USAGE ON SCHEMA {name} TO {user}"
    ));
    let address = site.server.url().replace("postgres@", &format!("{user}@"));
    site.config.connection_string = Some(hermod_sdk::Secret::new(address));
    let probed = PostgresCapture::probe(&site.config).await.unwrap_err();
    let opened = site.open(None).await.err().unwrap();
    for error in [probed, opened] {
        let mend = error.mend().unwrap_or_default();
        assert!(
            mend.contains(&format!(r#"ALTER ROLE "{user}" REPLICATION"#)),
            "{mend}"
        );
        assert!(
            mend.contains(&format!(r#"GRANT SELECT ON "{name}"."t" TO "{user}""#)),
            "{mend}"
        );
        let publication =
            format!(r#"CREATE PUBLICATION "{name}" FOR TABLE "{name}"."t", "{name}"."u""#);
        assert!(mend.contains(&publication), "{mend}");
    }
    site.run(&format!(
        r#"ALTER ROLE {user} REPLICATION; GRANT SELECT ON t, u TO {user}; CREATE PUBLICATION "{name}" FOR TABLE "{name}"."t", "{name}"."u""#
    ));
    let left = PostgresCapture::check(&site.config).await.unwrap();
    assert!(
        left.iter().all(|found| found.weight != Weight::Fault),
        "{left:?}"
    );
    let mut capture = site.open(None).await.unwrap();
    assert_eq!(payload(&read(&mut capture, 1).await.0[0]), r#"{"id":1}"#);
    capture.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn slot_and_publication_go_with_the_workflow() {
    let site = Site::new(
        shared(),
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY, v text); INSERT INTO t VALUES (1, 'a')",
    );
    let mut capture = site.open(None).await.unwrap();
    read(&mut capture, 1).await;
    capture.close().await.unwrap();
    let name = &site.name;
    let left = format!(
        "SELECT (SELECT count(*) FROM pg_replication_slots WHERE slot_name = '{name}') \
         + (SELECT count(*) FROM pg_publication WHERE pubname = '{name}')"
    );
    assert_eq!(site.run(&left), "2");
    for _ in 0..2 {
        PostgresCapture::remove(&site.config, &site.context())
            .await
            .unwrap();
        assert_eq!(site.run(&left), "0");
    }
    let tables = PostgresCapture::discover(&site.config).await.unwrap();
    assert!(
        tables
            .iter()
            .any(|table| *table.schema == **name && table.findings.is_empty())
    );
    let sample =
        PostgresCapture::sample(&site.config, &Dataset::new("table", name.clone(), "t"), 5)
            .await
            .unwrap();
    assert_eq!(payload(&sample[0]), r#"{"id":1,"v":"a"}"#);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slot_that_keeps_too_much_is_dropped_before_the_disk_is_full() {
    let mut site = Site::new(
        shared(),
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY, v text)",
    );
    site.config.heartbeat_ms = 100;
    site.config.retained_bytes_max = 1 << 20;
    let mut capture = site.follow().await;
    site.run("INSERT INTO t VALUES (0, '')");
    let (_, position) = read(&mut capture, 1).await;
    site.run("INSERT INTO t SELECT i, repeat('x', 1000) FROM generate_series(1, 5000) i");
    // Nothing is confirmed.
    let error = loop {
        match timeout(PATIENCE, capture.read(LIMIT))
            .await
            .expect("it ends in time")
        {
            Ok(_) => {}
            Err(error) => break error,
        }
    };
    assert_eq!(error.kind().policy(), hermod_sdk::Policy::Pause);
    let deadline = std::time::Instant::now() + PATIENCE;
    let error = loop {
        match site.open(Some(position.clone())).await {
            Err(error) if error.kind().policy() == hermod_sdk::Policy::Stop => break error,
            _ => assert!(
                std::time::Instant::now() < deadline,
                "the slot is still there"
            ),
        }
    };
    assert!(error.to_string().contains("is gone"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_left_over_is_known_by_the_slot_and_not_by_the_publication() {
    let mut site = Site::new(shared(), &["t"], "CREATE TABLE t (id int PRIMARY KEY)");
    site.config.snapshot = PostgresSnapshot::Never;
    let (name, cx) = (site.name.clone(), site.context());
    let before = PostgresCapture::traces(&site.config, &cx);
    let earlier = site.config.clone();
    site.open(None).await.unwrap().close().await.unwrap();
    site.config.publication_name = Some(format!("{name}_other"));
    // The same slot: what is in use is not taken for left over.
    assert_eq!(PostgresCapture::traces(&site.config, &cx), before);
    site.open(None).await.unwrap().close().await.unwrap();
    // Another capture that works with the same publication.
    let mut neighbour = site.config.clone();
    neighbour.slot_name = Some(format!("{name}_next"));
    assert_ne!(PostgresCapture::traces(&neighbour, &cx), before);
    let opened = PostgresCapture::open(neighbour.clone(), None, cx.clone()).await;
    opened.unwrap().close().await.unwrap();

    let left = format!(
        "SELECT string_agg(name, ' ' ORDER BY name) FROM (SELECT slot_name::text AS name FROM pg_replication_slots UNION ALL \
         SELECT 'p:' || pubname FROM pg_publication) t WHERE name LIKE '%{name}' OR name LIKE '%{name}\\_%'"
    );
    assert_eq!(
        site.run(&left),
        format!("{name} {name}_next p:{name} p:{name}_other")
    );
    PostgresCapture::remove(&earlier, &cx).await.unwrap();
    assert_eq!(site.run(&left), format!("{name}_next p:{name}_other"));
    PostgresCapture::remove(&neighbour, &cx).await.unwrap();
    assert_eq!(site.run(&left), "");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_that_is_taken_out_is_not_captured_and_is_read_anew_when_it_comes_back() {
    let mut site = Site::new(
        shared(),
        &["t", "u"],
        "CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE u (id int PRIMARY KEY)",
    );
    let mut capture = site.follow().await;
    site.run("INSERT INTO u VALUES (1); INSERT INTO t VALUES (1)");
    let (_, position) = read(&mut capture, 2).await;
    capture.close().await.unwrap();
    let u = site.config.tables.pop().unwrap();
    let mut capture = site.open(Some(position)).await.unwrap();
    site.run("DELETE FROM u; INSERT INTO u VALUES (2); INSERT INTO t VALUES (2)");
    let (rows, position) = read(&mut capture, 1).await;
    assert_eq!((&*rows[0].table, &*key(&rows[0])), ("t", "2"));
    capture.close().await.unwrap();
    site.config.tables.push(u);
    let mut capture = site.open(Some(position)).await.unwrap();
    let (rows, _) = read(&mut capture, 2).await;
    assert!(rows[0].table_event().is_some() && &*rows[0].table == "u");
    assert_eq!((&*rows[1].table, &*key(&rows[1])), ("u", "2"));
    capture.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_that_comes_later_is_read_by_every_capture_of_the_publication() {
    let mut site = Site::new(
        shared(),
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE u (id int PRIMARY KEY); INSERT INTO u VALUES (1), (2), (3)",
    );
    site.config.snapshot = PostgresSnapshot::Never;
    let name = site.name.clone();
    let mut captures = Vec::new();
    for slot in [name.clone(), format!("{name}_next")] {
        site.config.slot_name = Some(slot.clone());
        captures.push((slot, site.open(None).await.unwrap()));
    }
    site.run("INSERT INTO t VALUES (1)");
    let mut places = Vec::new();
    for (slot, mut capture) in captures {
        places.push((slot, read(&mut capture, 1).await.1));
        capture.close().await.unwrap();
    }
    site.config.tables.push(format!("{name}.u"));
    for (slot, position) in places {
        site.config.slot_name = Some(slot);
        let mut capture = site.open(Some(position)).await.unwrap();
        let (rows, position) = read(&mut capture, 3).await;
        assert_eq!(rows.iter().map(key).collect::<Vec<_>>(), ["1", "2", "3"]);
        capture.acknowledge(&position).await.unwrap();
        capture.close().await.unwrap();
    }
    let slots = format!("made by Hermod; slots: {name} {name}_next");
    assert_eq!(comment(&site), slots);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_publication_of_somebody_else_has_the_tables_that_are_named_or_says_what_differs() {
    let mut site = Site::new(
        shared(),
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE u (id int PRIMARY KEY)",
    );
    let name = site.name.clone();
    site.run(&format!("CREATE PUBLICATION {name} FOR TABLE u"));
    let error = site.open(None).await.err().expect("it names another table");
    assert_eq!(error.kind(), hermod_sdk::ErrorKind::Auth);
    site.run(error.mend().unwrap());
    site.follow().await.close().await.unwrap();
    assert!(
        site.run(&format!(
            "SELECT obj_description(oid) IS NULL FROM pg_publication WHERE pubname = '{name}'"
        )) == "t"
    );
}

/// Speaks as much of the protocol as a server that was just reached.
fn old_server() -> (u16, std::thread::JoinHandle<()>) {
    use std::io::{Read as _, Write as _};
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    let served = std::thread::spawn(move || {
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
        // Its own process, and that it is no standby.
        let row = b"D\0\0\0\x10\0\x02\0\0\0\x017\0\0\0\x01fZ\0\0\0\x05I";
        client.write_all(row).unwrap();
    });
    (port, served)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_before_14_is_refused_with_its_version() {
    let (port, served) = old_server();
    let mut config = PostgresCaptureConfig::new(["t"]);
    let url = format!("postgres://u@127.0.0.1:{port}/d?sslmode=disable");
    config.connection_string = Some(hermod_sdk::Secret::new(url));
    let error = PostgresCapture::probe(&config).await.unwrap_err();
    served.join().unwrap();
    assert_eq!(error.kind(), hermod_sdk::ErrorKind::Auth);
    let wanted = format!("`127.0.0.1:{port}` runs PostgreSQL 13; change capture needs 14 or later");
    assert!(error.to_string().contains(&wanted), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_is_listed_with_the_columns_that_its_rows_would_have() {
    let site = Site::new(
        shared(),
        &["t"],
        "CREATE TABLE t (n numeric(12,2), id bigint PRIMARY KEY, tags text[] NOT NULL, \
         twice bigint GENERATED ALWAYS AS (id * 2) STORED, gone int); ALTER TABLE t DROP COLUMN gone; \
         INSERT INTO t (n, id, tags) VALUES (1.5, 1, '{a}'); CREATE TABLE bare ()",
    );
    let tables = PostgresCapture::discover(&site.config).await.unwrap();
    let ours = |name: &str| {
        let mut tables = tables.iter();
        let found = tables.find(|table| *table.schema == *site.name && *table.name == *name);
        found.unwrap()
    };
    assert!(ours("bare").shape.is_none());
    let listed = ours("t");
    let sample = PostgresCapture::sample(&site.config, listed, 1)
        .await
        .unwrap();
    let brought = sample[0].row().unwrap().shape();
    assert_eq!(listed.shape.as_deref(), Some(&**brought));
    assert_eq!(brought.columns().len(), 3);
}

/// What the comment of the site's publication says, apart from the names of its tables.
fn comment(site: &Site<'_>) -> String {
    let name = &site.name;
    site.run(&format!(
        "SELECT split_part(obj_description(oid), '; names: ', 1) FROM pg_publication WHERE pubname = '{name}'"
    ))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_small_table_that_comes_later_is_read_once() {
    let mut site = Site::new(
        shared(),
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE u (id int PRIMARY KEY); CREATE TABLE v (id int PRIMARY KEY); \
         INSERT INTO u VALUES (1)",
    );
    let mut capture = site.follow().await;
    site.run("INSERT INTO t VALUES (1)");
    let (_, position) = read(&mut capture, 1).await;
    capture.close().await.unwrap();
    for table in ["u", "v"] {
        site.config.tables.push(format!("{}.{table}", site.name));
    }
    let mut capture = site.open(Some(position.clone())).await.unwrap();
    // What was stored before knows nothing of them, though nothing has come since.
    let Read::Batch(first) = capture.read(LIMIT).await.unwrap() else {
        panic!("a capture has no end")
    };
    capture.acknowledge(&position).await.unwrap();
    assert!(comment(&site).contains("to be read: "));
    capture.acknowledge(&first.position).await.unwrap();
    let settled = format!("made by Hermod; slots: {}", site.name);
    assert_eq!(comment(&site), settled);
    let (rows, position) = read(&mut capture, 1).await;
    assert_eq!(key(&rows[0]), "1");
    capture.close().await.unwrap();
    let mut capture = site.open(Some(position)).await.unwrap();
    site.run("INSERT INTO t VALUES (2)");
    assert_eq!(key(&read(&mut capture, 1).await.0[0]), "2");
    capture.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn tables_that_are_read_are_noted_though_the_server_refuses_it_at_first() {
    let server = start();
    let mut site = Site::new(
        &server,
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE u (id int PRIMARY KEY); INSERT INTO u VALUES (1)",
    );
    let mut capture = site.follow().await;
    site.run("INSERT INTO t VALUES (1)");
    let (_, position) = read(&mut capture, 1).await;
    capture.close().await.unwrap();
    site.config.tables.push(format!("{}.u", site.name));
    let mut capture = site.open(Some(position)).await.unwrap();
    let (_, position) = read(&mut capture, 1).await;
    site.run(
        "CREATE FUNCTION refuse() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN RAISE ''not today''; END'; \
         CREATE EVENT TRIGGER refuse ON ddl_command_start WHEN TAG IN ('COMMENT') EXECUTE FUNCTION refuse()",
    );
    let error = capture.acknowledge(&position).await.unwrap_err();
    assert!(error.report().contains("not today"), "{}", error.report());
    site.run("DROP EVENT TRIGGER refuse");
    capture.acknowledge(&position).await.unwrap();
    let settled = format!("made by Hermod; slots: {}", site.name);
    assert_eq!(comment(&site), settled);
    capture.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn captures_that_change_a_publication_at_once_all_stand_in_it() {
    let mut site = Site::new(shared(), &["t"], "CREATE TABLE t (id int PRIMARY KEY)");
    site.config.snapshot = PostgresSnapshot::Never;
    let name = site.name.clone();
    let slots: Vec<_> = (0..8).map(|nth| format!("{name}_{nth}")).collect();
    let mut captures = tokio::task::JoinSet::new();
    for slot in slots.clone() {
        let (mut config, cx) = (site.config.clone(), site.context());
        config.slot_name = Some(slot);
        captures.spawn(async move {
            let capture = PostgresCapture::open(config.clone(), None, cx.clone()).await;
            capture.unwrap().close().await.unwrap();
            (config, cx)
        });
    }
    let opened = captures.join_all().await;
    let text = comment(&site);
    let note = super::super::note::Note::read(&text).unwrap();
    let mut found = note.slots;
    found.sort();
    assert_eq!(found, slots);
    let mut removed = tokio::task::JoinSet::new();
    for (config, cx) in opened {
        removed.spawn(async move { PostgresCapture::remove(&config, &cx).await.unwrap() });
    }
    removed.join_all().await;
    assert_eq!(comment(&site), "", "the last one takes it away");
}

#[tokio::test(flavor = "multi_thread")]
async fn each_table_that_is_missing_is_named_beside_all_else() {
    let site = Site::new(shared(), &["a", "t", "b"], "CREATE TABLE t (id int)");
    let found = PostgresCapture::check(&site.config).await.unwrap();
    let says = |text: &str| found.iter().any(|found| found.text.contains(text));
    let name = &site.name;
    assert!(says(&format!("`{name}.a`")) && says(&format!("`{name}.b`")));
    assert!(says("neither a primary key"), "{found:?}");
    let error = site.open(None).await.err().unwrap().to_string();
    assert!(
        error.contains(&format!("`{name}.a`, `{name}.b`")),
        "{error}"
    );
}
