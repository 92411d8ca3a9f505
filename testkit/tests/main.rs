//! The starters against the servers that they start.

use std::{
    io::{BufRead as _, BufReader},
    path::Path,
    process::{Command, Stdio},
    time::Duration,
};

use hermod_testkit::{
    Kafka, KafkaRecord, MariaDb, Mosquitto, Nats, OpenSearch, Postgres, Redis, wait_until,
};

#[test]
fn a_killed_postgres_comes_back_with_what_it_had_committed_and_leaves_nothing_behind() {
    let mut postgres = Postgres::start();
    let folder = postgres.data_dir();
    postgres.psql("CREATE TABLE t (n int); INSERT INTO t VALUES (7)");
    postgres.kill();
    assert!(std::net::TcpStream::connect(("127.0.0.1", postgres.port())).is_err());
    postgres.restart();
    assert_eq!(postgres.psql("SELECT n FROM t"), "7");
    drop(postgres);
    assert!(!folder.parent().unwrap().exists());
}

#[test]
fn a_killed_mariadb_comes_back_with_what_it_had_committed_and_leaves_nothing_behind() {
    let mut mariadb = MariaDb::start_with(&[("binlog-row-image", "MINIMAL")]);
    let folder = mariadb.data_dir();
    mariadb.sql("CREATE TABLE t (n int); INSERT INTO t VALUES (7)");
    mariadb.kill();
    assert!(std::net::TcpStream::connect(("127.0.0.1", mariadb.port())).is_err());
    mariadb.restart();
    assert_eq!(mariadb.sql("SELECT n FROM t"), "7");
    assert_eq!(mariadb.sql("SELECT @@binlog_row_image"), "MINIMAL");
    drop(mariadb);
    assert!(!folder.parent().unwrap().exists());
}

#[test]
fn a_killed_nats_comes_back_and_leaves_nothing_behind() {
    let mut nats = Nats::start();
    let folder = nats.folder().to_owned();
    let version = nats.version();
    assert!(version.starts_with("2."), "{version}");
    nats.kill();
    assert!(std::net::TcpStream::connect(("127.0.0.1", nats.port())).is_err());
    nats.configure("max_payload: 7000");
    nats.restart();
    assert_eq!(nats.version(), version);
    drop(nats);
    assert!(!folder.exists());
}

#[test]
fn a_killed_opensearch_comes_back_with_what_it_had_confirmed() {
    let mut server = OpenSearch::start_with(&[("node.name", "seven")]);
    server.ask("PUT", "/a/_doc/1", r#"{"n":7}"#);
    server.kill();
    assert!(server.try_ask("GET", "/", "").is_err());
    server.restart();
    assert_eq!(server.ask("GET", "/a/_source/1", ""), r#"{"n":7}"#);
    let about = server.ask("GET", "/", "");
    assert!(
        about.contains("\"seven\"") && about.contains("\"2.19.7\""),
        "{about}"
    );
}

#[test]
fn a_killed_redis_comes_back_with_what_it_had_confirmed() {
    let mut redis = Redis::start_with(&[("appendonly", "yes"), ("stream-node-max-entries", "7")]);
    redis.cli(&["XADD", "s", "1-1", "a", "b"]);
    redis.kill();
    assert!(std::net::TcpStream::connect(("127.0.0.1", redis.port())).is_err());
    redis.restart();
    assert_eq!(redis.cli(&["XRANGE", "s", "-", "+"]), "1-1\na\nb");
    let setting = redis.cli(&["CONFIG", "GET", "stream-node-max-entries"]);
    assert_eq!(setting, "stream-node-max-entries\n7");
}

#[test]
fn a_killed_kafka_comes_back_with_what_it_had_taken() {
    let mut kafka = Kafka::start_for_crashes();
    kafka.create("t", 3, &[("cleanup.policy", "compact")]);
    let mut record = KafkaRecord::new("354afe16-939a-4ea8-8e17-8bb0840b6886", "one");
    record.headers = vec![
        ("h".into(), None),
        ("h".into(), Some(vec![0xff])),
        ("é".into(), Some(Vec::new())),
    ];
    let places = kafka.produce("t", &[record.clone()]);
    kafka.kill();
    assert!(std::net::TcpStream::connect(kafka.address()).is_err());
    kafka.restart();
    let read = kafka.read("t");
    assert_eq!((read[0].partition, read[0].offset), (Some(places[0].0), 0));
    assert_eq!(
        (&read[0].key, &read[0].value, &read[0].headers),
        (&record.key, &record.value, &record.headers)
    );
    kafka.produce_in("t", &[record], "id", "abort");
    assert_eq!(kafka.read("t").len(), 1);
}

#[test]
fn databases_of_the_shared_postgres_are_apart_and_go_with_their_slots() {
    let server = Postgres::shared();
    assert!(std::ptr::eq(server, Postgres::shared()));
    let (one, two) = (server.database(), server.database());
    one.sql("CREATE TABLE t (n int); INSERT INTO t VALUES (1)");
    two.sql("CREATE TABLE t (n int); INSERT INTO t VALUES (2)");
    assert_eq!(
        (one.sql("TABLE t"), two.sql("TABLE t")),
        ("1".into(), "2".into())
    );
    assert!(one.url().ends_with(&format!("/{}", one.name())));

    let slots = "SELECT count(*) FROM pg_replication_slots";
    one.sql("SELECT pg_create_logical_replication_slot('s', 'pgoutput')");
    assert_eq!(two.sql(slots), "1");
    drop(one);
    assert_eq!(two.sql(slots), "0");
}

#[test]
fn the_shared_mariadb_logs_whole_rows_with_the_names_of_their_columns() {
    let database = MariaDb::shared().database();
    database.sql("CREATE TABLE t (n int, é text); INSERT INTO t VALUES (1, 'ß')");
    assert_eq!(database.sql("SELECT * FROM t"), "1\tß");
    let settings = "SELECT @@log_bin, @@binlog_format, @@binlog_row_image, @@binlog_row_metadata";
    assert_eq!(database.sql(settings), "1\tROW\tFULL\tFULL");
}

/// Says to the test below that it is the process to be killed.
const HOLDS: &str = "HERMOD_TESTKIT_HOLDS";

#[test]
fn shared_servers_end_with_the_process_of_the_tests_even_when_that_is_killed() {
    let folders = || [Postgres::shared().data_dir(), MariaDb::shared().data_dir()];
    if std::env::var_os(HOLDS).is_some() {
        for folder in folders() {
            eprintln!("holds {}", folder.parent().unwrap().display());
        }
        std::thread::park();
    }
    let mut holder = Command::new(std::env::current_exe().unwrap())
        .args(["--exact", "--nocapture"])
        .arg("shared_servers_end_with_the_process_of_the_tests_even_when_that_is_killed")
        .env(HOLDS, "1")
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let lines = BufReader::new(holder.stderr.take().unwrap()).lines();
    let held: Vec<_> = lines
        .filter_map(|line| Some(line.unwrap().strip_prefix("holds ")?.to_owned()))
        .take(2)
        .collect();
    assert_eq!(held.len(), 2, "the other process has started its servers");
    let servers = held.iter().map(|folder| {
        let pid = std::fs::read_to_string(Path::new(folder).join("pid")).unwrap();
        Path::new("/proc").join(pid.trim())
    });
    let servers: Vec<_> = servers.collect();
    assert!(servers.iter().all(|server| server.exists()));

    holder.kill().unwrap();
    holder.wait().unwrap();
    let gone = |path: &Path| {
        let status = std::fs::read_to_string(path.join("status")).unwrap_or_default();
        !path.exists() || status.contains("State:\tZ")
    };
    wait_until(
        Duration::from_mins(1),
        || {
            let folders = held.iter().all(|folder| !Path::new(folder).exists());
            folders && servers.iter().all(|server| gone(server))
        },
        || format!("left behind: {held:?}, {servers:?}"),
    );
}

#[test]
fn a_killed_mosquitto_comes_back_with_what_it_had_written_down_and_leaves_nothing_behind() {
    let mut mosquitto = Mosquitto::start_persistent("");
    let folder = mosquitto.folder().to_owned();
    let listener = ["-i", "reader", "-c", "-q", "1", "-t", "t"];
    mosquitto.subscribe(&[&listener[..], &["-E"]].concat());
    mosquitto.publish(&["-t", "t", "-q", "1"], "1\n2\nend");
    mosquitto.save();
    mosquitto.kill();
    assert!(std::net::TcpStream::connect(("127.0.0.1", mosquitto.port())).is_err());
    mosquitto.launch();
    assert_eq!(mosquitto.listen(&listener, "end"), ["1", "2"]);
    mosquitto.publish(&["-t", "t", "-q", "1"], "3\nend");
    mosquitto.end();
    mosquitto.launch();
    assert_eq!(mosquitto.listen(&listener, "end"), ["3"]);
    drop(mosquitto);
    assert!(!folder.exists());
}
