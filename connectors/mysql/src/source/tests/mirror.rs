//! A database together with the copy that a sink would keep of it.

use hermod_sdk::{Message, TableEvent};
use serde_json::{Value, json};

use super::{
    CdcReader, LIMIT, TestServer, create_database, decoded_position, factory, is_settled,
    replica::DatabaseReplica,
};

pub(super) struct Mirror<'a> {
    server: &'a dyn TestServer,
    pub(super) db: String,
    pub(super) config: Value,
    pub(super) reader: CdcReader,
    replica: DatabaseReplica,
    /// The number of rows in the table `marker`, which show how far the source has read.
    markers: u32,
}

impl<'a> Mirror<'a> {
    /// Creates a database with `sql`, and opens a source with the default settings.
    pub(super) async fn start(server: &'a dyn TestServer, sql: &str) -> Self {
        let mut mirror = Self::open(server, sql, json!({})).await;
        mirror.sync().await;
        mirror
    }

    /// Like `start`, but with other settings, and without reading anything.
    pub(super) async fn open(server: &'a dyn TestServer, sql: &str, config: Value) -> Self {
        let db = create_database(server);
        server.run(&format!(
            "USE {db}; CREATE TABLE marker (id int PRIMARY KEY); {sql}"
        ));
        Self {
            reader: CdcReader::open(&factory(server, &db, &config), None).await,
            server,
            db,
            config,
            replica: DatabaseReplica::default(),
            markers: 0,
        }
    }

    pub(super) fn run(&self, sql: &str) -> String {
        self.server.run(&format!("USE {}; {sql}", self.db))
    }

    /// Runs SQL and returns the messages that result.
    pub(super) async fn change(&mut self, sql: &str) -> Vec<Message> {
        self.run(sql);
        self.sync().await
    }

    /// Runs SQL while the source is stopped, and returns the messages that result.
    pub(super) async fn change_while_stopped(&mut self, sql: &str) -> Vec<Message> {
        self.reader.source.close().await.unwrap();
        self.run(sql);
        self.reopen().await;
        self.sync().await
    }

    pub(super) async fn reopen(&mut self) {
        self.reader.source.close().await.unwrap();
        let factory = factory(self.server, &self.db, &self.config);
        self.reader = CdcReader::open(&factory, self.reader.position.clone()).await;
    }

    /// Reads and applies one batch.
    pub(super) async fn step(&mut self) -> Vec<Message> {
        let batch = self.reader.batch_with_schemas(LIMIT).await;
        let mut messages = batch.unwrap_or_else(|error| panic!("{}", error.report()));
        self.replica.apply(&messages);
        messages.retain(|message| message.table != "marker");
        messages
    }

    /// Reads until the copy has all changes so far.
    pub(super) async fn sync(&mut self) -> Vec<Message> {
        self.markers += 1;
        self.run(&format!("INSERT INTO marker VALUES ({})", self.markers));
        let mut messages = Vec::new();
        while !self.replica.has("marker", &self.markers.to_string())
            || !is_settled(&decoded_position(&self.reader))
        {
            messages.extend(self.step().await);
        }
        messages
    }

    pub(super) fn differences(&self, table: &str) -> Vec<String> {
        self.replica.diff(self.server, &self.db, table)
    }

    /// Returns why the source reports a table as diverged, if it does.
    pub(super) fn divergence(&self, table: &str) -> Option<String> {
        let name = format!("{}.{table}", self.db);
        let mut tables = self.reader.source.report().tables.into_iter();
        tables.find(|table| table.name == name)?.diverged
    }

    #[track_caller]
    pub(super) fn assert_exact(&self, table: &str, context: &str) {
        assert_eq!(self.differences(table), [""; 0], "{context}");
        assert_eq!(self.divergence(table), None, "{context}");
    }
}

pub(super) fn has_truncate(messages: &[Message]) -> bool {
    let mut events = messages.iter().filter_map(Message::table_event);
    events.any(|event| matches!(event, TableEvent::Truncate { .. }))
}
