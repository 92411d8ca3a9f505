//! Applies settings to a session without leaving them behind in a connection pooler.
//!
//! I11: in transaction mode, a pooler hands the same server session to the application's clients,
//! with whatever `SET` has changed. Behind a pooler, each transaction therefore repeats the settings
//! with `SET LOCAL`.

use std::ops::{Deref, DerefMut};

use hermod_sdk::internal::Opaque;
use tokio::sync::watch;
use tokio_postgres::{Client, Error, SimpleQueryMessage};

use crate::quote::literal;

/// A client whose settings apply to all its statements.
pub(crate) struct PgClient {
    client: Opaque<Client>,
    /// Behind a pooler, the `SET LOCAL` statements with which the relay starts each transaction.
    local_settings: Option<watch::Sender<String>>,
}

impl PgClient {
    pub(super) fn direct(client: Client) -> Self {
        Self {
            client: Opaque::new(client),
            local_settings: None,
        }
    }

    pub(super) fn pooled(client: Client, local_settings: watch::Sender<String>) -> Self {
        Self {
            client: Opaque::new(client),
            local_settings: Some(local_settings),
        }
    }

    pub(crate) fn is_pooled(&self) -> bool {
        self.local_settings.is_some()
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
        let Some(local_settings) = &self.local_settings else {
            return self
                .client
                .batch_execute(&format!("SELECT set_config(name, value, false) {known}"))
                .await;
        };

        // The defaults for transactions do not affect one that has started.
        let sql = format!(
            "SELECT format('SET LOCAL %s = %L; ', replace(name, 'default_transaction', 'transaction'), value) {known}"
        );
        let statements = first_column(self.client.simple_query(&sql).await?);
        local_settings.send_modify(|settings| settings.extend(statements));
        Ok(())
    }
}

impl Deref for PgClient {
    type Target = Client;

    fn deref(&self) -> &Client {
        &self.client
    }
}

impl DerefMut for PgClient {
    fn deref_mut(&mut self) -> &mut Client {
        &mut self.client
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
