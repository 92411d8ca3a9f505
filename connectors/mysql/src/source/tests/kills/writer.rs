//! Simulated applications that keep changing rows and schemas, and reconnect when the server fails.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use hermod_sdk::Secret;
use hermod_testkit::SweepRng;

use crate::{client::MysqlSession, source::MysqlCdcConfig};

pub(super) struct WorkloadWriter {
    /// The database to write to.
    pub(super) database: String,
    pub(super) rng: SweepRng,
    /// Whether the writer uses XA transactions.
    pub(super) uses_xa: bool,
}

impl WorkloadWriter {
    /// Writes until `stop` is set.
    pub(super) async fn run(mut self, url: String, stop: Arc<AtomicBool>) {
        let mut config = MysqlCdcConfig::new([""; 0]);
        config.connection_string = Some(Secret::new(url));
        let address = config.connect_options().expect("the address is valid");
        while !stop.load(Ordering::Relaxed) {
            let Ok(mut session) = MysqlSession::connect(&address).await else {
                tokio::time::sleep(Duration::from_millis(20)).await;
                continue;
            };
            if session
                .run(&format!("USE {}", self.database))
                .await
                .is_err()
            {
                continue;
            }
            commit_prepared(&mut session).await;
            while !stop.load(Ordering::Relaxed) {
                if !self.transaction(&mut session).await {
                    break;
                }
            }
        }
        // The other writer may have left a prepared transaction behind.
        if let Ok(mut session) = MysqlSession::connect(&address).await {
            commit_prepared(&mut session).await;
        }
    }

    /// Runs one random transaction. Returns `false` if the connection must be discarded.
    async fn transaction(&mut self, session: &mut MysqlSession) -> bool {
        for statement in self.statements() {
            // Writers may conflict on a row, or use a table that is renamed at the moment. Dropping
            // the connection rolls back the open transaction.
            if session.run(&statement).await.is_err() {
                return false;
            }
        }
        true
    }

    fn statements(&mut self) -> Vec<String> {
        let rng = &mut self.rng;
        match rng.roll(150) {
            0 => random_ddl(rng),
            1 => vec!["FLUSH BINARY LOGS".to_owned()],
            2..=20 => {
                let count = 2 + rng.roll(6);
                let mut statements = vec!["BEGIN".to_owned()];
                statements.extend((0..count).map(|_| random_dml(rng)));
                let end = if rng.roll(5) == 0 {
                    "ROLLBACK"
                } else {
                    "COMMIT"
                };
                statements.push(end.to_owned());
                statements
            }
            21..=24 if self.uses_xa => {
                let id = format!("'x{}'", rng.roll(1 << 40));
                let end = ["COMMIT", "COMMIT", "ROLLBACK"][rng.roll(3) as usize];
                vec![
                    format!("XA START {id}"),
                    random_dml(rng),
                    format!("XA END {id}"),
                    format!("XA PREPARE {id}"),
                    format!("XA {end} {id}"),
                ]
            }
            // The binlog gets only the key and the changed columns.
            25..=40 => {
                let id = rng.roll(2500);
                vec![
                    "SET SESSION binlog_row_image = MINIMAL".to_owned(),
                    format!("UPDATE t SET n = n + 1 WHERE id BETWEEN {id} AND {id} + 30"),
                    format!("UPDATE u SET pad = 'part' WHERE b BETWEEN {id} AND {id} + 9"),
                    "SET SESSION binlog_row_image = FULL".to_owned(),
                ]
            }
            _ => vec![random_dml(rng)],
        }
    }
}

/// Commits transactions left prepared by a broken connection, which would otherwise hold their
/// locks forever.
async fn commit_prepared(session: &mut MysqlSession) {
    for row in session.rows("XA RECOVER").await.unwrap_or_default() {
        // This may fail if another writer is committing the same transaction.
        session
            .run(&format!("XA COMMIT '{}'", row.text(3)))
            .await
            .ok();
    }
}

fn random_dml(rng: &mut SweepRng) -> String {
    let (id, other_id) = (rng.roll(2500), rng.roll(2500));
    let table = ["t", "t", "late"][rng.roll(3) as usize];
    match rng.roll(12) {
        0 | 1 => format!(
            "INSERT IGNORE INTO {table} (id, n, pad) SELECT seq, {other_id}, repeat('z', 120) FROM numbers WHERE seq BETWEEN {id} AND {id} + 40"
        ),
        2 | 3 => format!("UPDATE {table} SET n = n + 1 WHERE id BETWEEN {id} AND {id} + 50"),
        4 => format!("DELETE FROM {table} WHERE id BETWEEN {id} AND {id} + 20"),
        5 => format!("UPDATE IGNORE {table} SET id = {other_id}, n = -n WHERE id = {id}"),
        6 => {
            format!("REPLACE INTO {table} (id, n, pad) VALUES ({id}, 1, NULL), ({other_id}, 2, '')")
        }
        7 => {
            format!(
                "INSERT IGNORE INTO u (a, b, n, pad) SELECT concat('b', seq), {id}, 0, 'new' FROM numbers WHERE seq <= 30"
            )
        }
        8 => format!("UPDATE IGNORE u SET a = 'c', n = n + 1 WHERE b BETWEEN {id} AND {id} + 20"),
        9 => format!("DELETE FROM u WHERE b = {id}"),
        10 => format!("INSERT INTO k (n, pad) VALUES ({id}, 'a'), ({id}, 'a'), ({other_id}, NULL)"),
        _ => format!("UPDATE k SET n = n + 1 WHERE n < {id} LIMIT 7"),
    }
}

fn random_ddl(rng: &mut SweepRng) -> Vec<String> {
    let column = rng.roll(1 << 30);
    match rng.roll(11) {
        0 => vec![format!("ALTER TABLE t ADD c{column} int")],
        1 => vec![format!(
            "ALTER TABLE u ADD c{column} int FIRST, DROP old, ADD old int"
        )],
        2 => vec!["TRUNCATE TABLE late".to_owned()],
        3 => vec!["ALTER TABLE t FORCE".to_owned()],
        // The table returns with its rows and is snapshotted again.
        4 | 5 => vec![
            "RENAME TABLE u TO away".to_owned(),
            "DELETE FROM away WHERE b % 7 = 0".to_owned(),
            "RENAME TABLE away TO u".to_owned(),
        ],
        6 => vec![format!(
            "ALTER TABLE t ADD c{column} int NOT NULL DEFAULT {column}"
        )],
        7 => vec![format!(
            "ALTER TABLE k ADD c{column} varchar(9) DEFAULT 'x'"
        )],
        // One of the two names exists.
        8 => vec!["ALTER TABLE u RENAME COLUMN x TO y".to_owned()],
        9 => vec!["ALTER TABLE u CHANGE y x bigint DEFAULT 4".to_owned()],
        _ => vec!["OPTIMIZE TABLE late".to_owned()],
    }
}
