//! The number of sequential round trips that a batch costs.

use std::time::Duration;

use hermod_sdk::{ColumnKind, Message, Operation, RowSchema, Sink, SinkWriteResult};
use hermod_testkit::{DelayingProxy, MariaDbTestServer, MySqlTestServer, ScopedTestDatabase};
use serde_json::{Value, json};

use super::{batch, change, column, config, context, factory, key, rows};

const TABLES: u64 = 20;
/// The rows that each table starts with. All reference the first row of their family's parent.
const FIRST_ROWS: u64 = 20;

/// Tables `t0`, `t1`, … in families of four, whose first is the parent of the others.
struct Shop<'a> {
    database: ScopedTestDatabase<'a, MariaDbTestServer>,
    proxy: DelayingProxy,
    sink: Box<dyn Sink>,
    next_seq: u64,
}

#[derive(Clone, Copy, Default)]
struct Schema {
    /// Attributes of the column `note`.
    note: &'static str,
    /// The action of the foreign keys, if there are any.
    foreign_keys: Option<&'static str>,
}

impl<'a> Shop<'a> {
    async fn open(server: &'a MariaDbTestServer, schema: Schema, user: &str) -> Self {
        let database = server.database();
        let tables: Vec<_> = (0..TABLES)
            .map(|table| create_table(table, schema))
            .collect();
        database.sql(&tables.join("; "));
        if user != "root" {
            database.sql(&format!(
                "CREATE USER {user}; GRANT SELECT, INSERT, UPDATE, DELETE, CREATE, ALTER, \
                 CREATE TEMPORARY TABLES{} ON {}.* TO {user}",
                if user == "lister" { ", TRIGGER" } else { "" },
                database.name()
            ));
        }

        let proxy = DelayingProxy::to(server.port(), Duration::ZERO);
        let url = format!(
            "mysql://{user}@127.0.0.1:{}/{}",
            proxy.port(),
            database.name()
        );
        let config = config(&url, json!({"apply_as": "replica"}));
        let sink = factory(&config).open(context(1)).await.unwrap();
        let mut shop = Self {
            database,
            proxy,
            sink,
            next_seq: 1,
        };

        let first_rows = (0..TABLES).flat_map(|table| {
            (1..=FIRST_ROWS).map(move |id| row(table, Operation::Snapshot, id, 0))
        });
        shop.write(first_rows.collect()).await;
        // The first change to a table finds out whether its references must be checked.
        let updates = (0..TABLES).map(|table| row(table, Operation::Update, 1, 0));
        shop.write(updates.collect()).await;
        shop
    }

    /// Writes a batch, and returns its round trips.
    async fn write(&mut self, messages: Vec<Message>) -> u64 {
        let batch = batch(self.next_seq, messages);
        self.next_seq = batch.token.last + 1;

        let before = self.proxy.round_trips();
        assert_eq!(self.sink.write(&batch).await.unwrap(), SinkWriteResult::All);
        self.proxy.round_trips() - before
    }

    /// Writes 200 mixed changes, checks their effect, and returns the round trips.
    async fn write_mixed(&mut self, update: fn(u64, u64) -> Message) -> u64 {
        let changes = (0..10).flat_map(|round| {
            (0..TABLES).map(move |table| match (round + table) % 10 {
                0 => row(table, Operation::Delete, 20, 0),
                kind @ 1..=4 => row(table, Operation::Create, 100 + kind, 1),
                kind => update(table, kind),
            })
        });
        let connections = self.proxy.connections();
        let round_trips = self.write(changes.collect()).await;

        let states: Vec<_> = (0..TABLES)
            .map(|table| format!("SELECT count(*), sum(amount), count(note) FROM t{table}"))
            .collect();
        assert_eq!(rows(&self.database, &states.join(" UNION ")), "23|54|23");
        assert_eq!(self.proxy.connections(), connections);
        round_trips
    }
}

fn create_table(table: u64, schema: Schema) -> String {
    let foreign_key = match schema.foreign_keys {
        Some(action) if !table.is_multiple_of(4) => {
            format!(
                ", FOREIGN KEY (parent) REFERENCES t{} (id) {action}",
                table - table % 4
            )
        }
        _ => String::new(),
    };
    format!(
        "CREATE TABLE t{table} (id bigint PRIMARY KEY, parent bigint, amount bigint, note varchar(40) {}{foreign_key})",
        schema.note
    )
}

/// Builds a change as a MySQL source captures it.
fn captured(table: u64, operation: Operation, values: &Value) -> Message {
    let number = |name| column(name, ColumnKind::Integer, "bigint", Some(64));
    let note = column("note", ColumnKind::Text, "varchar(40)", Some(40));
    let schema = RowSchema::new(vec![key("id"), number("parent"), number("amount"), note]);

    let mut message = change(&format!("t{table}"), operation, &schema, values);
    message.database = "shop".into();
    message.event_time_ms = Some(1);
    message
}

fn row(table: u64, operation: Operation, id: u64, amount: u64) -> Message {
    let values = json!({"id": id, "parent": 1, "amount": amount, "note": format!("n{id}")});
    captured(table, operation, &values)
}

fn whole_update(table: u64, id: u64) -> Message {
    row(table, Operation::Update, id, 10)
}

fn partial_update(table: u64, id: u64) -> Message {
    captured(table, Operation::Update, &json!({"id": id, "amount": 10}))
}

#[tokio::test]
async fn batch_over_many_tables_takes_three_round_trips() {
    let with_keys = Schema {
        note: "UNIQUE",
        foreign_keys: Some(""),
    };
    for schema in [Schema::default(), with_keys] {
        let mut shop = Shop::open(MariaDbTestServer::shared(), schema, "root").await;
        assert_eq!(shop.write_mixed(whole_update).await, 3);
    }
}

#[tokio::test]
async fn updates_that_lack_a_required_column_take_no_more() {
    let schema = Schema {
        note: "NOT NULL",
        foreign_keys: None,
    };
    let mut shop = Shop::open(MariaDbTestServer::shared(), schema, "root").await;
    assert_eq!(shop.write_mixed(partial_update).await, 3);
}

#[tokio::test]
async fn cascading_deletes_take_three_more() {
    let schema = Schema {
        note: "",
        foreign_keys: Some("ON DELETE CASCADE"),
    };
    let mut shop = Shop::open(MariaDbTestServer::shared(), schema, "root").await;
    assert_eq!(shop.write_mixed(whole_update).await, 6);

    let deletes = [0, 4].map(|table| row(table, Operation::Delete, 1, 0));
    shop.write(deletes.into()).await;
    let children = "SELECT count(*) FROM t1 UNION ALL SELECT count(*) FROM t7";
    assert_eq!(rows(&shop.database, children), "0 0");
}

#[tokio::test]
#[ignore = "long: starts another server"]
async fn mysql_8_4_is_probed_for_triggers_only_if_it_hides_them_and_at_no_cost() {
    let server = MySqlTestServer::start_with(&[("general-log", "1"), ("log-output", "TABLE")]);
    for (user, is_probed) in [("root", false), ("lister", false), ("writer", true)] {
        let mut shop = Shop::open(&server, Schema::default(), user).await;
        assert_eq!(shop.write_mixed(whole_update).await, 3);

        let probes =
            "SELECT 1 FROM mysql.general_log WHERE argument LIKE 'SET%enabled=on%' LIMIT 1";
        assert_eq!(!server.sql(probes).is_empty(), is_probed, "{user}");
    }
}
