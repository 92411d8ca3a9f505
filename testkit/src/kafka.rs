//! An Apache Kafka, with its own client beside it.

mod client;

use std::{
    fmt::Write as _,
    fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    sync::{LazyLock, Mutex, PoisonError},
};

use crate::{
    daemon::{Daemon, Program, listens, prepare},
    free_port,
};

use client::Client;
pub use client::KafkaRecord;

static PROGRAM: Program = Program {
    title: "Kafka",
    user: None,
    package: "default-jdk-headless maven",
    end: "KILL",
};

/// Little memory, and a start that does not wait for the best code.
const SMALL: &[&str] = &[
    "-Xms64m",
    "-Xmx384m",
    "-XX:+UseSerialGC",
    "-XX:TieredStopAtLevel=1",
    "-Dlog4j2.level=ERROR",
];
/// What Kafka's own scripts say.
///
/// Source: `kafka-server-start.sh` and `kafka-run-class.sh` of Apache Kafka 4.4.
const FAST: &[&str] = &[
    "-Xms1g",
    "-Xmx1g",
    "-server",
    "-XX:+UseG1GC",
    "-XX:MaxGCPauseMillis=20",
    "-XX:InitiatingHeapOccupancyPercent=35",
    "-Dlog4j2.level=ERROR",
];

/// Short timers and few internal partitions, for tests that crash a broker or its clients again and again.
const QUICK_RECOVERY: &[(&str, &str)] = &[
    ("offsets.topic.num.partitions", "1"),
    ("transaction.state.log.num.partitions", "1"),
    ("group.initial.rebalance.delay.ms", "0"),
    ("broker.heartbeat.interval.ms", "100"),
    ("broker.session.timeout.ms", "1000"),
    ("controller.quorum.election.timeout.ms", "200"),
    ("controller.quorum.fetch.timeout.ms", "500"),
];

/// The user that servers know, with its password, for PLAIN and for SCRAM.
const USER: (&str, &str) = ("hermod", "pass word");

/// A running Apache Kafka: one node in KRaft mode with its own data directory.
///
/// It listens in clear text without and with SASL (PLAIN and SCRAM), the latter for the user `hermod` with the password
/// `pass word`. Topics are made when they are first asked for.
pub struct Kafka {
    daemon: Daemon,
    /// What Java is told.
    java: &'static [&'static str],
    port: u16,
    sasl_port: u16,
    tls_port: u16,
    has_tls: bool,
    /// The port that clients on its other way are told to come to, and the one on which it waits for them.
    wire: (u16, u16),
    /// Its number, from 1 on, and where the controllers of all servers of its cluster wait.
    member: (usize, Vec<u16>),
    client: Mutex<Option<Client>>,
}

impl Kafka {
    /// Starts a server and waits until it takes connections.
    ///
    /// # Panics
    /// If the server cannot be installed, or does not start.
    pub fn start() -> Self {
        Self::start_with(&[])
    }

    /// Starts a server that recovers quickly after it was killed.
    ///
    /// # Panics
    /// If the server cannot be installed, or does not start.
    pub fn start_for_crashes() -> Self {
        Self::start_with(QUICK_RECOVERY)
    }

    /// Starts a server with further settings of `server.properties`.
    ///
    /// # Panics
    /// If the server cannot be installed, or does not start.
    pub fn start_with(settings: &[(&str, &str)]) -> Self {
        Self::launched(SMALL, settings, None)
    }

    /// Starts three servers that are one cluster. A topic has three copies, and a write needs two of them.
    ///
    /// # Panics
    /// If the server cannot be installed, or one of them does not start.
    pub fn start_three() -> [Self; 3] {
        let controllers = vec![free_port(), free_port(), free_port()];
        let settings = [
            ("default.replication.factor", "3"),
            ("min.insync.replicas", "2"),
            ("offsets.topic.replication.factor", "3"),
            ("transaction.state.log.replication.factor", "3"),
            ("transaction.state.log.min.isr", "2"),
        ];
        let settings = &[QUICK_RECOVERY, &settings].concat();
        // None is ready before a majority is there.
        std::thread::scope(|scope| {
            let starts = [1, 2, 3].map(|id| {
                let member = (id, controllers.clone());
                scope.spawn(move || Self::joined(member, SMALL, settings, None))
            });
            starts.map(|start| start.join().expect("the server starts"))
        })
    }

    /// Starts a server that may take what it needs, for measuring.
    ///
    /// # Panics
    /// If the server cannot be installed, or does not start.
    pub fn start_fast() -> Self {
        Self::launched(FAST, &[], None)
    }

    /// Starts a server that also speaks TLS, with a certificate and its key in PEM.
    ///
    /// # Panics
    /// If the server cannot be installed, or does not start.
    pub fn start_with_tls(certificate: &str, key: &str) -> Self {
        Self::launched(SMALL, &[], Some((certificate, key)))
    }

    fn launched(
        java: &'static [&'static str],
        settings: &[(&str, &str)],
        tls: Option<(&str, &str)>,
    ) -> Self {
        Self::joined((1, vec![free_port()]), java, settings, tls)
    }

    fn joined(
        member: (usize, Vec<u16>),
        java: &'static [&'static str],
        settings: &[(&str, &str)],
        tls: Option<(&str, &str)>,
    ) -> Self {
        let mut kafka = Self {
            daemon: Daemon::new(&PROGRAM),
            java,
            port: free_port(),
            sasl_port: free_port(),
            tls_port: free_port(),
            has_tls: tls.is_some(),
            wire: (free_port(), free_port()),
            member,
            client: Mutex::new(None),
        };
        kafka.initialize(settings, tls);
        kafka.launch();
        kafka
    }

    /// Returns the server's address, as clients want it.
    pub fn address(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    /// Returns the address under which the server wants a user.
    pub fn sasl_address(&self) -> String {
        format!("127.0.0.1:{}", self.sasl_port)
    }

    /// Returns the address under which a server that was started with a certificate speaks TLS.
    pub fn tls_address(&self) -> String {
        format!("127.0.0.1:{}", self.tls_port)
    }

    /// Returns the ends of a way of its own, for a [`Wire`](crate::Wire): the port that it tells clients there to come to, and the one
    /// on which it waits for them.
    pub fn wire(&self) -> (u16, u16) {
        self.wire
    }

    /// Kills the server with SIGKILL, as a crash would.
    pub fn kill(&mut self) {
        self.daemon.kill();
    }

    /// Starts the killed server again on the same ports and data.
    ///
    /// # Panics
    /// If it does not start.
    pub fn restart(&mut self) {
        self.kill();
        self.launch();
    }

    /// Runs one of the tools that come with Kafka, by the name of its class, and returns what it prints.
    ///
    /// # Panics
    /// If it fails.
    pub fn tool(&self, class: &str, arguments: &[&str]) -> String {
        let mut java = java(FAST);
        java.arg(class)
            .args(["--bootstrap-server", &self.address()]);
        let output = java.args(arguments).output().expect("`java` can be run");
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{class}: {errors}");
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    /// Runs a command of Kafka's own client and returns the lines of its answer.
    fn ask(&self, command: &str) -> Result<Vec<String>, String> {
        let mut client = self.client.lock().unwrap_or_else(PoisonError::into_inner);
        let client = client.get_or_insert_with(|| {
            let mut java = java(SMALL);
            java.arg(concat!(
                env!("CARGO_MANIFEST_DIR"),
                "/src/kafka/Client.java"
            ));
            java.arg(self.address());
            Client::start(java)
        });
        client.ask(command)
    }

    fn initialize(&self, settings: &[(&str, &str)], tls: Option<(&str, &str)>) {
        let (user, password) = USER;
        let (id, controllers) = &self.member;
        let controller = controllers[id - 1];
        let voters = controllers.iter().zip(1..);
        let voters = voters.map(|(port, id)| format!("{id}@127.0.0.1:{port}"));
        let voters = voters.collect::<Vec<_>>().join(",");
        let folder = self.daemon.folder().display();
        let (mut listeners, mut protocols) = (String::new(), String::new());
        if let Some((certificate, key)) = tls {
            write!(listeners, ",TLS://127.0.0.1:{}", self.tls_port).expect("text can be written");
            protocols.push_str(",TLS:SSL");
            let pem = self.daemon.folder().join("server.pem");
            fs::write(pem, format!("{key}\n{certificate}"))
                .expect("the certificate can be written");
        }
        let mut text = format!(
            "process.roles=broker,controller
node.id={id}
controller.quorum.voters={voters}
controller.listener.names=CONTROLLER
listeners=PLAINTEXT://127.0.0.1:{port},SASL://127.0.0.1:{sasl},WIRE://127.0.0.1:{wire}{listeners},CONTROLLER://127.0.0.1:{controller}
advertised.listeners=PLAINTEXT://127.0.0.1:{port},SASL://127.0.0.1:{sasl},WIRE://127.0.0.1:{told}{listeners}
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL:SASL_PLAINTEXT,WIRE:PLAINTEXT,CONTROLLER:PLAINTEXT{protocols}
inter.broker.listener.name=PLAINTEXT
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
listener.name.sasl.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_{user}=\"{password}\";
listener.name.sasl.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
listener.name.sasl.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
log.dirs={folder}/data
offsets.topic.replication.factor=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
share.coordinator.state.topic.replication.factor=1
",
            port = self.port,
            sasl = self.sasl_port,
            told = self.wire.0,
            wire = self.wire.1,
        );
        if tls.is_some() {
            write!(
                text,
                "ssl.keystore.type=PEM\nssl.keystore.location={folder}/server.pem\n"
            )
            .expect("text can be written");
        }
        for (name, value) in settings {
            writeln!(text, "{name}={value}").expect("text can be written");
        }
        let path = self.daemon.folder().join("server.properties");
        fs::write(&path, text).expect("the settings can be written");

        let mut format = java(SMALL);
        format.args(["kafka.tools.StorageTool", "format", "--config"]);
        format
            .arg(&path)
            .args(["--cluster-id", "aGVybW9kLWhlcm1vZC0wMQ"]);
        for mechanism in ["SCRAM-SHA-256", "SCRAM-SHA-512"] {
            let user = format!("{mechanism}=[name=\"{user}\",password=\"{password}\"]");
            format.args(["--add-scram", &user]);
        }
        prepare(&mut format);
    }

    fn launch(&mut self) {
        let mut arguments: Vec<String> = self.java.iter().map(ToString::to_string).collect();
        arguments.extend([
            "-cp".to_owned(),
            class_path(),
            "kafka.Kafka".to_owned(),
            "server.properties".to_owned(),
        ]);
        // It listens once it has joined itself.
        let mut ports = vec![self.port, self.sasl_port, self.wire.1];
        ports.extend(self.has_tls.then_some(self.tls_port));
        let program = PROGRAM.find("java", []).join("java");
        self.daemon
            .launch(&program, &arguments, || ports.iter().copied().all(listens));
    }
}

fn java(options: &[&str]) -> Command {
    let mut java = Command::new(PROGRAM.find("java", []).join("java"));
    java.args(options).args(["-cp", &class_path()]);
    java
}

/// Returns where Java finds Kafka; the project's script installs it at the first call.
fn class_path() -> String {
    static FOLDER: LazyLock<PathBuf> = LazyLock::new(|| {
        let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/kafka");
        let output = Command::new(script)
            .stdin(Stdio::null())
            .output()
            .expect("`scripts/kafka` can be run");
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{errors}");
        String::from_utf8_lossy(&output.stdout).trim().into()
    });
    format!("{}/libs/*", FOLDER.display())
}
