//! A target is restored under an open connection, as behind a pooler. Its table has no key, so duplicates show.

use std::{fs, process::Command};

use hermod_testkit::{DatabaseServer as _, MariaDbTestServer, PostgresTestServer};
use serde_json::{Value, json};

use super::{BACK_UP, RESTORE, Site, bundle, copy_of_orders, logical_server, wait_for_rows};
use crate::{
    platform::{
        alert_rules::{AlertState, TARGET_ALERTS, wait_for_alerts},
        create_token, post,
    },
    process::{NodeProcess, text, wait_for},
};

type Sql<'a> = &'a dyn Fn(&str) -> Result<String, String>;

struct Target<'a> {
    site: Site,
    sql: Sql<'a>,
}

impl<'a> Target<'a> {
    fn start(kind: &str, mut config: Value, sql: Sql<'a>, edit: impl Fn(&mut Value)) -> Self {
        let serial = match kind {
            "postgres" => "serial",
            "mysql" => "int AUTO_INCREMENT UNIQUE",
            _ => "integer PRIMARY KEY",
        };
        sql(&format!(
            "CREATE TABLE events (place {serial}, n int CHECK (n <> 13), tag varchar(9))"
        ))
        .unwrap();
        config["table"] = "events".into();
        config["mapping"] = "auto".into();

        let mut bundle = bundle(&("webhook", json!({"path": "in"})), &(kind, config));
        edit(&mut bundle);
        let target = Self {
            site: Site::start(&bundle),
            sql,
        };
        target.send(&[1]);
        target.expect("1");
        target
    }

    fn send(&self, numbers: &[u32]) {
        for n in numbers {
            let body = json!({"n": n}).to_string();
            wait_for("the webhook", || {
                post(self.site.platform.node.address, "in", body.as_bytes()) == 200
            });
        }
    }

    #[track_caller]
    fn expect(&self, numbers: &str) {
        wait_for_rows(numbers, || {
            Ok((self.sql)("SELECT n FROM events ORDER BY place")?.replace('\n', " "))
        });
    }

    fn back_up(&self) {
        (self.sql)(BACK_UP).unwrap();
    }

    fn restore(&self) {
        (self.sql)(RESTORE).unwrap();
    }

    /// Has the target commit two more messages, and lose them.
    fn lose(&self, before: &str, lost: [u32; 2]) {
        self.back_up();
        self.send(&lost);
        self.expect(&format!("{before} {} {}", lost[0], lost[1]));
        self.restore();
    }

    #[track_caller]
    fn wait_for_loss(&self, state: &str) -> Value {
        self.site
            .wait_for_status("/sinks/0/target_loss/state", &state.into())
    }
}

fn with_postgres(edit: impl Fn(&mut Value), test: impl FnOnce(Target<'_>)) {
    let server = PostgresTestServer::shared();
    let database = server.database();
    let sql = |sql: &str| server.run(database.name(), sql);
    test(Target::start(
        "postgres",
        json!({"connection_string": database.url()}),
        &sql,
        edit,
    ));
}

fn with_step(workflow: &mut Value, tag: &str) {
    let tagged =
        json!({"id": "tag", "type": "mapping", "config": {"vrl": format!(".tag = \"{tag}\"")}});
    let filter = json!({"id": "odd", "type": "filter", "config": {"vrl": "mod(int!(.n), 2) == 1"}});
    let nodes = workflow["nodes"].as_array_mut().unwrap();
    nodes.truncate(2);
    nodes.extend([filter, tagged]);
    workflow["edges"] = json!([
        {"source_id": "in", "target_id": "odd"},
        {"source_id": "odd", "target_id": "tag"},
        {"source_id": "tag", "target_id": "out"},
    ]);
}

#[test]
fn i17_healing_repeats_what_was_delivered_with_the_steps_that_it_had() {
    with_postgres(
        |bundle| with_step(&mut bundle["workflow"], "old"),
        |mut target| {
            target.back_up();
            target.send(&[2, 3, 13, 5]);
            target.expect("1 3 5");

            target
                .site
                .edit("workflows/copy", |workflow| with_step(workflow, "new"));
            target.send(&[7]);
            target.expect("1 3 5 7");

            // The rejected row would be accepted now, but is a dead letter.
            (target.sql)("ALTER TABLE events DROP CONSTRAINT events_n_check").unwrap();
            target.site.restart();
            target.send(&[9]);
            target.expect("1 3 5 7 9");
            target.restore();
            target.send(&[11]);
            target.expect("1 3 5 7 9 11");

            let tags = (target.sql)("SELECT string_agg(tag, ' ' ORDER BY place) FROM events");
            assert_eq!(tags.unwrap(), "old old old new new new");
            let status = target.wait_for_loss("healed");
            assert_eq!(status["sinks"][0]["target_loss"]["messages"], 4);
            assert_eq!(status["dead_letters"], 1);

            let get = |path| text(&target.site.platform.call("GET", path, &Value::Null).body);
            wait_for("the event", || {
                get("/api/timeline").contains("target_healed")
            });
            let metrics = get("/metrics");
            let has = |name, end| {
                metrics
                    .lines()
                    .any(|line| line.starts_with(name) && line.contains(end))
            };
            assert!(
                has("hermod_engine_target_healed_messages_total", "} 4"),
                "{metrics}"
            );
            assert!(
                has("hermod_engine_sink_commits_total", "path="),
                "{metrics}"
            );
        },
    );
}

#[test]
fn i17_return_to_an_earlier_target_is_no_loss() {
    let other = PostgresTestServer::shared().database();
    other.sql("CREATE TABLE events (n int)");
    with_postgres(
        |_| {},
        |target| {
            let point_at = |url: &str| {
                target.site.edit("sinks/out", |sink| {
                    sink["config"]["connection_string"] = url.into();
                });
            };
            let own = PostgresTestServer::shared()
                .address(&(target.sql)("SELECT current_database()").unwrap());
            point_at(&other.url());
            target.send(&[2]);
            wait_for("the other target", || other.sql("TABLE events") == "2");

            point_at(&own);
            target.send(&[3]);
            target.expect("1 3");
            assert!(target.site.get("status")["sinks"][0]["target_loss"].is_null());
        },
    );
}

/// Replaces the sink `out` with `new`, in the same PostgreSQL database.
fn rename_sink(target: &Target<'_>) {
    let url =
        PostgresTestServer::shared().address(&(target.sql)("SELECT current_database()").unwrap());
    let config = json!({"connection_string": url, "table": "events", "mapping": "auto"});
    let renamed = json!({"id": "new", "type": "postgres", "config": config});
    let site = &target.site;
    assert_eq!(
        site.platform.call("POST", "/api/sinks", &renamed).status,
        201
    );
    site.edit("workflows/copy?rename_sink=out%3Dnew", |workflow| {
        workflow["nodes"][1]["ref_id"] = "new".into();
    });
}

#[test]
fn i17_renamed_sink_keeps_the_mark_of_its_open_loss() {
    with_postgres(
        |bundle| bundle["sinks"][0]["heal_within"] = "0s".into(),
        |target| {
            target.lose("1", [2, 3]);
            target.send(&[4]);
            target.wait_for_loss("waiting");

            rename_sink(&target);
            target.expect("1 4");
            target.wait_for_loss("marked");
        },
    );
}

#[test]
fn i17_renamed_sink_notices_an_earlier_loss() {
    with_postgres(
        |_| {},
        |target| {
            target.lose("1", [2, 3]);
            rename_sink(&target);
            target.send(&[4]);
            target.expect("1 4");
            target.wait_for_loss("marked");
        },
    );
}

#[test]
fn i17_rename_is_no_loss_and_a_later_one_is_healed() {
    with_postgres(
        |_| {},
        |target| {
            rename_sink(&target);
            target.send(&[2]);
            target.expect("1 2");
            assert!(target.site.get("status")["sinks"][0]["target_loss"].is_null());

            target.lose("1 2", [3, 4]);
            target.send(&[5]);
            target.expect("1 2 3 4 5");
        },
    );
}

#[test]
fn i17_loss_of_a_ring_buffers_messages_is_noticed_after_a_crash() {
    let database = PostgresTestServer::shared().database();
    database.sql("CREATE TABLE events (n int)");
    let config = json!({"connection_string": database.url(), "table": "events", "mapping": "auto"});
    let mut bundle = bundle(&("webhook", json!({"path": "in"})), &("postgres", config));
    let workflow = bundle["workflow"].as_object_mut().unwrap();
    workflow.remove("keep");
    workflow.insert("buffer".into(), json!({"type": "ring"}));
    workflow.insert("acknowledge".into(), "delivered".into());
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("copy.json"), bundle.to_string()).unwrap();
    let start = || {
        let node = NodeProcess::run(directory.path(), "copy.json");
        node.wait_for_log("workflow running");
        node
    };

    let mut node = start();
    assert_eq!(post(node.address, "in", br#"{"n":1}"#), 200);
    database.sql(BACK_UP);
    assert_eq!(post(node.address, "in", br#"{"n":2}"#), 200);
    node.kill();
    database.sql(RESTORE);

    let node = start();
    assert_eq!(post(node.address, "in", br#"{"n":3}"#), 200);
    wait_for("the loss", || {
        node.stderr().contains("the target has lost messages")
    });
}

#[test]
fn i17_loss_of_changes_that_a_ring_has_confirmed_to_the_source_is_noticed_after_a_crash() {
    let server = logical_server();
    let [source, target] = [server.database(), server.database()];
    source.sql("CREATE TABLE events (n int PRIMARY KEY); INSERT INTO events VALUES (1)");
    target.sql("CREATE TABLE events (n int PRIMARY KEY)");
    let mut bundle = copy_of_orders(&source.url(), &target.url());
    bundle["sources"][0]["config"]["tables"] = json!(["public.events"]);
    let workflow = bundle["workflow"].as_object_mut().unwrap();
    workflow.remove("keep");
    workflow.insert("edition".into(), 2.into());
    workflow.insert("buffer".into(), json!({"type": "ring"}));
    let mut site = Site::start(&bundle);
    let expect = |count: &str| {
        wait_for_rows(count, || {
            server.run(target.name(), "SELECT count(*) FROM events")
        });
    };
    expect("1");
    source.sql("INSERT INTO events VALUES (2)");
    expect("2");

    target.sql(BACK_UP);
    source.sql("INSERT INTO events VALUES (3)");
    let end = server
        .run(source.name(), "SELECT pg_current_wal_lsn()")
        .unwrap();
    let is_confirmed = format!("SELECT confirmed_flush_lsn >= '{end}' FROM pg_replication_slots");
    wait_for_rows("t", || server.run(source.name(), &is_confirmed));
    site.platform.node.kill();
    target.sql(RESTORE);

    site.restart();
    site.wait_for_status("/source/tables/diverged", &1.into());
}

#[test]
fn i17_mysql_and_sqlite_are_healed() {
    let server = MariaDbTestServer::shared();
    let database = server.database();
    let mysql = |sql: &str| server.run(database.name(), sql);
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("out.db");
    let sqlite = |sql: &str| {
        let output = Command::new("sqlite3")
            .args(["-cmd", ".timeout 10000"])
            .arg(&file)
            .arg(sql)
            .output()
            .unwrap();
        output
            .status
            .success()
            .then(|| text(&output.stdout).trim_end().to_owned())
            .ok_or(text(&output.stderr))
    };

    let targets: [(_, _, Sql<'_>); 2] = [
        (
            "mysql",
            json!({"connection_string": database.url()}),
            &mysql,
        ),
        ("sqlite", json!({"path": file}), &sqlite),
    ];
    for (kind, config, sql) in targets {
        let target = Target::start(kind, config, sql, |_| {});
        target.lose("1", [2, 3]);
        target.send(&[4]);
        target.expect("1 2 3 4");
        target.wait_for_loss("healed");
    }
}

#[test]
fn i17_older_loss_waits_across_a_restart_until_an_editor_heals_or_accepts_it() {
    with_postgres(
        |bundle| bundle["sinks"][0]["heal_within"] = "0s".into(),
        |mut target| {
            target.lose("1", [2, 3]);
            target.send(&[4]);
            target.wait_for_loss("waiting");
            target.site.restart();
            let status = target.wait_for_loss("waiting");
            assert_eq!(
                status["sinks"][0]["remedies"],
                json!(["heal", "accept_loss"])
            );
            target.expect("1");

            let address = target.site.platform.node.address;
            let viewer = create_token(address, "admin", "Viewer");
            let refused = crate::platform::call(
                address,
                &viewer,
                "POST",
                "/api/workflows/copy/sinks/out/heal",
                &json!({}),
            );
            assert_eq!(refused.status, 403);
            assert!(target.site.follow("heal").contains("2 messages"));
            target.expect("1 2 3 4");
            target.site.wait_for_status("/health", &"running".into());

            target.lose("1 2 3 4", [5, 6]);
            target.send(&[7]);
            assert!(
                target
                    .site
                    .follow("accept-loss")
                    .contains("goes on without")
            );
            target.expect("1 2 3 4 7");
            target.site.wait_for_status("/health", &"running".into());
        },
    );
}

#[test]
fn i17_loss_that_is_not_healed_stays_marked_without_tables() {
    for (key, value, obstacle) in [
        ("edition", json!(2), "disabled"),
        ("keep", Value::Null, "not_retained"),
    ] {
        with_postgres(
            |bundle| bundle["workflow"][key] = value.clone(),
            |mut target| {
                target.lose("1", [2, 3]);
                // The buffer lets go of delivered messages with a delay.
                target.site.platform.stop_workflow("copy");
                target
                    .site
                    .platform
                    .call("POST", "/api/workflows/copy/start", &json!({}));
                target.send(&[4]);
                target.expect("1 4");

                target.site.restart();
                let status = target.wait_for_loss("marked");
                assert_eq!(status["sinks"][0]["target_loss"]["obstacle"], obstacle);
                target.site.wait_for_status("/health", &"diverged".into());
                target.site.follow("accept-loss");
                target.site.wait_for_status("/health", &"running".into());
            },
        );
    }
}

#[test]
#[ignore = "long: an idle sink checks once a minute, and an alert resolves after another"]
fn i17_idle_sink_notices_a_loss_and_alerts() {
    with_postgres(
        |_| {},
        |target| {
            target.lose("1", [2, 3]);
            target.expect("1 2 3");

            (target.sql)("DELETE FROM hermod_tokens").unwrap();
            target.send(&[4]);
            let alerts = || {
                target
                    .site
                    .platform
                    .call("GET", "/api/alerts", &Value::Null)
                    .json()
            };
            wait_for_alerts(&TARGET_ALERTS, AlertState::Firing, alerts);
            target.site.follow("accept-loss");
            wait_for_alerts(&TARGET_ALERTS, AlertState::Resolved, alerts);
        },
    );
}
