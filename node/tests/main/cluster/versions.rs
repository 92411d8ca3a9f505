//! Members of an earlier release and of today in one cluster, as during a rolling upgrade.

use std::{
    collections::BTreeSet,
    fs::{File, OpenOptions},
    io::Write,
    net::SocketAddr,
    path::{Path, PathBuf},
    process::Command,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    thread::JoinHandle,
};

use serde_json::{Value, json};

use super::{Cluster, PROGRAM, Service};
use crate::{
    checkout::root,
    documents::webhook_to_file,
    http::Client,
    platform::call,
    process::{text, wait_for},
};

/// Returns a release's program, built from its source.
fn release(commit: &str) -> PathBuf {
    // It is built beside today's.
    let target = Path::new(PROGRAM).ancestors().nth(2).unwrap();
    let built = Command::new("tests/released/build")
        .arg(commit)
        .env("CARGO_TARGET_DIR", target)
        .current_dir(root())
        .output()
        .unwrap();
    assert!(built.status.success(), "{}", text(&built.stderr));
    target.join(format!("debug/hermod-{commit}"))
}

/// A file that grows, and a workflow that carries its rows to a web service.
struct Rows {
    file: File,
    count: usize,
    service: Service,
}

impl Rows {
    fn start(cluster: &Cluster) -> Self {
        let service = Service::default();
        let path = cluster.directory.path().join("rows.ndjson");
        let mut bundle = webhook_to_file();
        bundle["workflow"]["id"] = json!("rows");
        bundle["workflow"]["worker_id"] = json!("n2");
        bundle["workflow"]["nodes"][0]["ref_id"] = json!("rows");
        bundle["workflow"]["nodes"][1]["ref_id"] = json!("service");
        let source = json!({"id": "rows", "type": "file", "config": {"local_path": path}});
        let url = format!("http://127.0.0.1:{}/", service.start());
        let sink = json!({"id": "service", "type": "http", "config": {"url": url}});
        bundle["sources"] = json!([source]);
        bundle["sinks"] = json!([sink]);
        let file = OpenOptions::new().create(true).append(true).open(path);
        cluster.change("/api/workflows/import", &bundle);
        cluster.change("/api/workflows/rows/start", &json!({}));
        Self {
            file: file.unwrap(),
            count: 0,
            service,
        }
    }

    /// Writes some, which all arrive, and none twice.
    fn pass(&mut self, worker: &str) {
        for _ in 0..10 {
            writeln!(self.file, r#"{{"row":{}}}"#, self.count).unwrap();
            self.count += 1;
        }
        let expected: Vec<_> = (0..self.count)
            .map(|row| format!(r#"{{"row":{row}}}"#))
            .collect();
        wait_for(&format!("rows over {worker}"), || {
            let taken = self.service.taken.lock().unwrap();
            (taken.len() >= expected.len()).then_some(())
        });
        assert_eq!(*self.service.taken.lock().unwrap(), expected, "{worker}");
    }
}

/// Messages that are posted all the time, to whichever node takes them, as over a balancer.
struct Load {
    nodes: Arc<Mutex<[Option<SocketAddr>; 3]>>,
    ends: Arc<AtomicBool>,
    poster: JoinHandle<BTreeSet<String>>,
}

impl Load {
    fn start(cluster: &Cluster) -> Self {
        let nodes = Arc::new(Mutex::new([0, 1, 2].map(|at| Some(cluster.up(at).address))));
        let ends = Arc::new(AtomicBool::new(false));
        let (known, ended) = (nodes.clone(), ends.clone());
        let poster = std::thread::spawn(move || {
            let mut sent = BTreeSet::new();
            while !ended.load(Ordering::SeqCst) {
                let body = format!("message {}", sent.len());
                let mut turns = [0, 1, 2].into_iter().cycle().skip(sent.len() % 3);
                wait_for(&body, || {
                    let node = known.lock().unwrap()[turns.next()?]?;
                    let mut client = Client::connect(node).ok()?;
                    let answer = client.post("in", "", body.as_bytes());
                    (answer.ok()?.status == 200).then_some(())
                });
                sent.insert(body);
            }
            sent
        });
        Self {
            nodes,
            ends,
            poster,
        }
    }

    /// Ends it, and returns what was acknowledged.
    fn end(self) -> BTreeSet<String> {
        self.ends.store(true, Ordering::SeqCst);
        self.poster.join().unwrap()
    }
}

impl Cluster {
    /// Gives a workflow to a worker, and waits until it runs there.
    fn pin(&self, at: usize, workflow: &str, worker: &str) {
        let (address, path) = (self.up(at).address, format!("/api/workflows/{workflow}"));
        let mut document = self.ask(self.up(at), &path);
        document["worker_id"] = json!(worker);
        let headers = format!(
            "authorization: Bearer {}\r\ncontent-type: application/json\r\nif-match: {}\r\n",
            self.token,
            document["etag"].as_str().unwrap()
        );
        let mut client = Client::connect(address).unwrap();
        let body = document.to_string();
        let answer = client.request("PUT", &path, &headers, body.as_bytes());
        let answer = answer.unwrap();
        assert_eq!(answer.status, 200, "{}", text(&answer.body));
        wait_for("the workflow runs where it is pinned", || {
            let status = self.ask(self.up(at), &format!("{path}/status"));
            (status["node"] == worker && status["state"] == "running").then_some(())
        });
    }

    /// Stops a node and starts it with today's program.
    fn upgrade(&mut self, at: usize) {
        self.nodes[at].take().unwrap().stop();
        self.programs[at] = PROGRAM.into();
        self.nodes[at] = Some(self.node(at));
        self.survives(1);
    }

    /// Makes a sink over a node, and returns the answer's status and body.
    fn make_sink(&self, at: usize, id: &str, config: &Value) -> (u16, Value) {
        let sink = json!({"id": id, "type": "file", "config": config});
        let made = call(
            self.up(at).address,
            &self.token,
            "POST",
            "/api/sinks",
            &sink,
        );
        (made.status, made.json())
    }
}

#[test]
#[ignore = "builds earlier releases: `make mixed-cluster`"]
fn i1_nothing_acknowledged_is_lost_while_three_nodes_are_upgraded_under_load() {
    for folder in crate::released::releases() {
        upgrade_under_load(&release(folder.file_name().unwrap().to_str().unwrap()));
    }
}

fn upgrade_under_load(earlier: &Path) {
    let earlier = earlier.to_owned();
    let mut cluster = Cluster::of([(); 3].map(|()| earlier.clone()));
    cluster.survives(1);
    let service = Service::default();
    let mut bundle = webhook_to_file();
    let url = format!("http://127.0.0.1:{}/", service.start());
    bundle["sinks"][0] = json!({"id": "file", "type": "http", "config": {"url": url}});
    cluster.change("/api/workflows/import", &bundle);
    cluster.change("/api/workflows/orders/start", &json!({}));
    let load = Load::start(&cluster);
    for at in 0..3 {
        cluster.owner();
        load.nodes.lock().unwrap()[at] = None;
        cluster.upgrade(at);
        load.nodes.lock().unwrap()[at] = Some(cluster.up(at).address);
    }
    cluster.owner();
    let sent = load.end();
    wait_for("all is delivered", || {
        sent.is_subset(&service.taken()).then_some(())
    });
    for node in cluster.nodes.into_iter().flatten() {
        node.stop();
    }
}

#[test]
#[ignore = "builds earlier releases: `make mixed-cluster`"]
fn i2_a_source_moves_between_members_of_the_second_release_and_of_today() {
    let earlier = release("f3fb254");
    let mut cluster = Cluster::of([(); 3].map(|()| earlier.clone()));
    cluster.survives(1);
    let mut rows = Rows::start(&cluster);
    rows.pass("an earlier member");
    cluster.upgrade(0);
    cluster.pin(0, "rows", "n1");
    rows.pass("a member of today");
    let headers = format!(
        "authorization: Bearer {}\r\ncontent-type: application/json\r\nif-match: \"0\"\r\n",
        cluster.token
    );
    let oidc = json!({"value": {"issuer_url": "http://127.0.0.1:9", "client_id": "c", "redirect_url": "http://127.0.0.1:9/api/auth/callback", "allowed_domains": ["example.com"]}});
    let mut client = Client::connect(cluster.up(0).address).unwrap();
    let refused = client.request(
        "PUT",
        "/api/settings/oidc",
        &headers,
        oidc.to_string().as_bytes(),
    );
    let refused = text(&refused.unwrap().body);
    assert!(
        refused.contains("does not know `allowed_domains`"),
        "{refused}"
    );
    cluster.pin(0, "rows", "n2");
    rows.pass("an earlier member after one of today");
    cluster.upgrade(1);
    rows.pass("the same member, upgraded");
    for node in cluster.nodes.into_iter().flatten() {
        node.stop();
    }
}

#[test]
#[ignore = "builds earlier releases: `make mixed-cluster`"]
fn i2_members_of_the_first_release_and_of_today_work_in_one_cluster() {
    let earlier = release("8c10f7e");
    let mut cluster = Cluster::of([(); 3].map(|()| earlier.clone()));
    cluster.survives(1);
    let mut rows = Rows::start(&cluster);
    rows.pass("an earlier member");

    cluster.upgrade(0);
    cluster.pin(0, "rows", "n1");
    rows.pass("a member of today");
    let plain = json!({"filename": "out.csv", "format": "csv", "columns": ["a"]});
    let guarded =
        json!({"filename": "out.csv", "format": "csv", "columns": ["a"], "guard_formulas": true});
    let (status, made) = cluster.make_sink(0, "plain", &plain);
    assert_eq!(
        (status, &made["config"]),
        (201, &plain),
        "nothing is added that earlier members refuse"
    );
    let (status, refused) = cluster.make_sink(0, "guarded", &guarded);
    let refused = refused.to_string();
    assert_eq!(status, 422, "{refused}");
    assert!(
        refused.contains("`n2` (version 0.1.0+8c10f7e) does not know `guard_formulas`"),
        "{refused}"
    );

    // What a member of today has read, an earlier one goes on behind; and the other way round.
    cluster.pin(0, "rows", "n2");
    rows.pass("an earlier member after one of today");
    cluster.upgrade(1);
    rows.pass("the same member, upgraded");
    cluster.upgrade(2);
    wait_for("all members know the new keys", || {
        let (status, _) = cluster.make_sink(2, "guarded", &guarded);
        (status == 201).then_some(())
    });
    let (_, made) = cluster.make_sink(2, "new", &plain);
    assert_eq!(made["config"]["guard_formulas"], true, "{made}");
    for node in cluster.nodes.into_iter().flatten() {
        node.stop();
    }
}
