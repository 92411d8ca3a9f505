//! Applies settings to a session without leaving them behind in a connection pooler.
//!
//! I11: in transaction mode, a pooler hands the same server session to the application's clients,
//! with whatever `SET` has changed. Behind a pooler, each transaction therefore repeats the settings
//! with `SET LOCAL`.

use std::{borrow::Cow, ops::Deref};

use tokio_postgres::{Client, Error, SimpleQueryMessage, SimpleQueryStream, Transaction};

use crate::quote::literal;

/// Limits that are lifted, unless the connection string's `options` set them. They are meant for the
/// application, and would make the same statement fail every time.
const INHERITED_LIMITS: &str = "'lock_timeout', 'transaction_timeout', 'idle_session_timeout'";

/// A client whose settings apply to its transactions and simple queries. On a direct connection,
/// they also apply to all other statements.
pub(crate) struct PgClient {
    client: Client,
    /// Behind a pooler, the `SET LOCAL` statements that start each transaction.
    local_settings: Option<String>,
}

impl PgClient {
    /// Wraps a client that has logged in with `application_name`, and lifts the inherited limits.
    pub(super) async fn new(client: Client, application_name: &str) -> Result<Self, Error> {
        // A pooler logs in with startup parameters of its own, and applies a client's with `SET`.
        let sql = format!(
            "SET LOCAL statement_timeout = 0; \
             SELECT name FROM pg_settings WHERE name = 'application_name' AND source = 'client' AND setting = {} \
             OR name IN ({INHERITED_LIMITS}) AND source <> 'client' AND setting <> '0'",
            literal(application_name)
        );
        let names = first_column(client.simple_query(&sql).await?);
        let is_direct = names.iter().any(|name| name == "application_name");

        let mut session = Self {
            client,
            local_settings: (!is_direct).then(String::new),
        };
        let limits: Vec<_> = names
            .iter()
            .filter(|name| *name != "application_name")
            .map(|name| (name.as_str(), "0"))
            .collect();
        session.configure(&limits).await?;
        Ok(session)
    }

    /// Changes settings from now on. Skips those that the server does not have.
    pub(crate) async fn configure(&mut self, settings: &[(&str, &str)]) -> Result<(), Error> {
        if settings.is_empty() {
            return Ok(());
        }

        let rows: Vec<_> = settings
            .iter()
            .map(|(name, value)| format!("({}, {})", literal(name), literal(value)))
            .collect();
        let known = format!(
            "FROM (VALUES {}) AS ours (name, value) WHERE current_setting(name, true) IS NOT NULL",
            rows.join(", ")
        );
        let Some(local_settings) = &mut self.local_settings else {
            return self
                .client
                .batch_execute(&format!("SELECT set_config(name, value, false) {known}"))
                .await;
        };

        // The defaults for transactions do not affect one that has started.
        let sql = format!(
            "SELECT format('SET LOCAL %s = %L; ', replace(name, 'default_transaction', 'transaction'), value) {known}"
        );
        local_settings.extend(first_column(self.client.simple_query(&sql).await?));
        Ok(())
    }

    /// Starts a transaction with a `BEGIN` statement.
    pub(crate) async fn begin(&self, statement: &str) -> Result<(), Error> {
        self.client
            .batch_execute(&self.with_settings(statement))
            .await
    }

    /// Starts a transaction that is rolled back if it is dropped.
    pub(crate) async fn transaction(&mut self) -> Result<Transaction<'_>, Error> {
        let transaction = self.client.transaction().await?;
        if let Some(settings) = &self.local_settings {
            transaction.batch_execute(settings).await?;
        }
        Ok(transaction)
    }

    pub(crate) async fn simple_query(&self, sql: &str) -> Result<Vec<SimpleQueryMessage>, Error> {
        self.client.simple_query(&self.with_settings(sql)).await
    }

    pub(crate) async fn simple_query_raw(&self, sql: &str) -> Result<SimpleQueryStream, Error> {
        self.client.simple_query_raw(&self.with_settings(sql)).await
    }

    /// The statements of one simple query form a transaction, which a `BEGIN` among them keeps open.
    fn with_settings<'a>(&self, sql: &'a str) -> Cow<'a, str> {
        match &self.local_settings {
            Some(settings) => format!("{settings}{sql}").into(),
            None => sql.into(),
        }
    }
}

impl Deref for PgClient {
    type Target = Client;

    fn deref(&self) -> &Client {
        &self.client
    }
}

pub(super) fn first_column(messages: Vec<SimpleQueryMessage>) -> Vec<String> {
    messages
        .into_iter()
        .filter_map(|message| match message {
            SimpleQueryMessage::Row(row) => row.get(0).map(str::to_owned),
            _ => None,
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use hermod_testkit::PostgresTestServer;
    use tokio_postgres::NoTls;

    use super::*;
    use crate::client::spawn_connection;

    const SHOW: &str = "SHOW lock_timeout; SHOW transaction_read_only";

    #[tokio::test]
    async fn i11_settings_apply_behind_a_pooler_but_do_not_stay_in_its_session() {
        let server = PostgresTestServer::start_with(&[("lock_timeout", "7s")]);

        // The name with which the server's session started, and what that session is left with.
        for (startup_name, left) in [("hermod", ["0", "on"]), ("pooler", ["7s", "off"])] {
            let mut options: tokio_postgres::Config = server.url().parse().unwrap();
            let (client, connection) = options
                .application_name(startup_name)
                .connect(NoTls)
                .await
                .unwrap();
            let _task = spawn_connection(connection);

            let mut session = PgClient::new(client, "hermod").await.unwrap();
            let settings = [
                ("default_transaction_read_only", "on"),
                ("not_in_this_version", "0"),
            ];
            session.configure(&settings).await.unwrap();
            assert_eq!(
                first_column(session.simple_query(SHOW).await.unwrap()),
                ["0", "on"]
            );

            session.begin("BEGIN").await.unwrap();
            assert_eq!(
                first_column(session.client.simple_query(SHOW).await.unwrap()),
                ["0", "on"]
            );
            session.batch_execute("COMMIT").await.unwrap();
            assert_eq!(
                first_column(session.client.simple_query(SHOW).await.unwrap()),
                left
            );
        }
    }
}
