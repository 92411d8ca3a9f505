//! A dedicated PostgreSQL server.
//!
//! Each row and each offset change stores the ID of its transaction. The offset trigger runs under
//! the offset row's lock, so its serial numbers follow commit order within a stream. A second
//! trigger numbers the transactions of all streams as they commit.

use std::{
    fs,
    net::Ipv4Addr,
    os::unix::{fs::chown, process::CommandExt as _},
    path::{Path, PathBuf},
    process::Command,
    time::{Duration, Instant},
};

use anyhow::{Context as _, bail};
use serde_json::{Value, json};

use super::{RESTORE_OFFSET, SinkDatabase};
use crate::cluster::process::{self, ChildServer};

const START_TIMEOUT: Duration = Duration::from_mins(1);

const TABLES: &str = "\
CREATE TABLE pushed (seq bigserial, id text NOT NULL, key text NOT NULL, n bigint NOT NULL,
    xact xid8 NOT NULL DEFAULT pg_current_xact_id());
CREATE TABLE generated (seq bigserial, id text NOT NULL, n bigint NOT NULL,
    xact xid8 NOT NULL DEFAULT pg_current_xact_id());
CREATE TABLE token_history (serial bigserial, xact xid8 NOT NULL DEFAULT pg_current_xact_id(),
    workflow text NOT NULL, stream text NOT NULL, epoch bigint NOT NULL);
CREATE INDEX ON token_history (xact);
CREATE FUNCTION note_token() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    INSERT INTO token_history (workflow, stream, epoch) VALUES (NEW.workflow, NEW.stream, NEW.epoch);
    RETURN NULL;
END $$;
CREATE TABLE commits (serial bigserial, xact xid8 PRIMARY KEY DEFAULT pg_current_xact_id());
CREATE FUNCTION note_commit() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    PERFORM pg_advisory_xact_lock(1);
    INSERT INTO commits DEFAULT VALUES ON CONFLICT DO NOTHING;
    RETURN NULL;
END $$;
CREATE CONSTRAINT TRIGGER note_commit AFTER INSERT ON token_history INITIALLY DEFERRED
    FOR EACH ROW EXECUTE FUNCTION note_commit();
CREATE VIEW pushed_in_commit_order AS
    SELECT seq, xact, key, n FROM pushed LEFT JOIN commits USING (xact) ORDER BY serial, seq;
CREATE VIEW generated_in_commit_order AS
    SELECT seq, xact, 'g' AS key, n FROM generated LEFT JOIN commits USING (xact) ORDER BY serial, seq;
";

const TRIGGER: &str = "\
INSERT INTO token_history (workflow, stream, epoch) SELECT workflow, stream, epoch FROM hermod_tokens;
CREATE TRIGGER note_token AFTER INSERT OR UPDATE ON hermod_tokens FOR EACH ROW EXECUTE FUNCTION note_token();
";

/// A PostgreSQL server dedicated to one run. Dropping it stops the server and deletes its files.
pub(super) struct PostgresDatabase {
    _server: ChildServer,
    _dir: tempfile::TempDir,
    bin_dir: PathBuf,
    host: Ipv4Addr,
    port: u16,
}

impl PostgresDatabase {
    /// Starts a server on `host` and creates the tables.
    pub(super) fn start(host: Ipv4Addr, log: &Path) -> anyhow::Result<Self> {
        let bin_dir = find_bin_dir()
            .context("PostgreSQL is not installed; on Debian, install the `postgresql` package")?;
        let dir = tempfile::Builder::new()
            .prefix("hermod-chaos-postgres-")
            .tempdir()?;
        let owner = postgres_user()?;
        if let Some((user, group)) = owner {
            chown(dir.path(), Some(user), Some(group))?;
        }
        let data_dir = dir.path().join("data");
        let command = |name: &str| {
            let mut command = Command::new(bin_dir.join(name));
            if let Some((user, group)) = owner {
                command.uid(user).gid(group);
            }
            command.current_dir(dir.path()).arg("-D").arg(&data_dir);
            command
        };
        let initdb_args = ["-A", "trust", "-U", "postgres", "-E", "UTF8", "--locale=C"];
        process::run(command("initdb").args(initdb_args), "")?;
        let hba_path = data_dir.join("pg_hba.conf");
        let mut hba_rules = fs::read_to_string(&hba_path)?;
        hba_rules.push_str("host all all samenet trust\n");
        fs::write(&hba_path, hba_rules)?;
        let port = crate::prove::node::free_port()?;
        let settings = [
            format!("port={port}"),
            format!("listen_addresses={host}"),
            "unix_socket_directories=".to_owned(),
        ];
        let mut serve = command("postgres");
        for setting in &settings {
            serve.args(["-c", setting]);
        }
        let database = Self {
            _server: ChildServer::start(&mut serve, log)?,
            _dir: dir,
            bin_dir,
            host,
            port,
        };
        let started = Instant::now();
        while database.sql("SELECT 1").is_err() {
            if started.elapsed() > START_TIMEOUT {
                bail!("PostgreSQL did not start; see `{}`", log.display());
            }
            std::thread::sleep(Duration::from_millis(50));
        }
        database.sql(TABLES)?;
        Ok(database)
    }

    fn url(&self) -> String {
        format!(
            "postgres://postgres@{}:{}/postgres?sslmode=disable",
            self.host, self.port
        )
    }
}

impl SinkDatabase for PostgresDatabase {
    fn sink(&self, table: &str) -> Value {
        let columns: &[(&str, &str)] = match table {
            "pushed" => &[("$id", "id"), ("key", "key"), ("n", "n")],
            _ => &[("$id", "id"), ("index", "n")],
        };
        let columns: Vec<_> = columns
            .iter()
            .map(|(field, column)| json!({"source_field": field, "target_column": column}))
            .collect();
        json!({
            "id": table,
            "type": "postgres",
            "config": {
                "connection_string": self.url(),
                "table": table,
                "operation_mode": "insert",
                "columns": columns,
            },
        })
    }

    fn install_offset_trigger(&self) -> anyhow::Result<bool> {
        if self.sql("SELECT to_regclass('hermod_tokens') IS NOT NULL")? != "t\n" {
            return Ok(false);
        }
        self.sql(TRIGGER)?;
        Ok(true)
    }

    fn block_writes(&self, duration: Duration) -> anyhow::Result<()> {
        let seconds = duration.as_secs_f64();
        let lock = format!("BEGIN; LOCK pushed IN SHARE MODE; SELECT pg_sleep({seconds}); COMMIT;");
        self.sql(&lock).map(drop)
    }

    fn restore(&self) -> anyhow::Result<()> {
        self.sql(&format!(
            "BEGIN; {RESTORE_OFFSET}; DELETE FROM pushed WHERE seq > (SELECT max(last_row) FROM backup); COMMIT;"
        ))
        .map(drop)
    }

    fn sql(&self, statements: &str) -> anyhow::Result<String> {
        let mut command = Command::new(self.bin_dir.join("psql"));
        command
            .args(["-X", "-A", "-t", "-q", "-F", "\t", "-v", "ON_ERROR_STOP=1"])
            .args(["-f", "-"])
            .arg(self.url());
        process::run(&mut command, statements)
    }
}

/// Finds the directory with the PostgreSQL binaries, which Debian does not put on `PATH`.
fn find_bin_dir() -> Option<PathBuf> {
    let debian = fs::read_dir("/usr/lib/postgresql").ok();
    let mut versions: Vec<PathBuf> = debian
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| entry.path().join("bin"))
        .collect();
    versions.sort();
    let path = std::env::var_os("PATH").unwrap_or_default();
    versions
        .into_iter()
        .rev()
        .chain(std::env::split_paths(&path))
        .find(|dir| dir.join("initdb").exists() && dir.join("psql").exists())
}

/// Returns the user and group IDs of `postgres` when running as root, since PostgreSQL refuses to
/// run as root.
fn postgres_user() -> anyhow::Result<Option<(u32, u32)>> {
    if !rustix::process::geteuid().is_root() {
        return Ok(None);
    }
    let id = |flag: &str| -> anyhow::Result<u32> {
        let text = process::run(Command::new("id").args([flag, "postgres"]), "")?;
        Ok(text.trim().parse()?)
    };
    Ok(Some((id("-u")?, id("-g")?)))
}
