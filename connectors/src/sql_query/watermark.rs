//! Finds the value up to which no more rows can appear.
//!
//! A row gets its number or timestamp before its transaction commits. A transaction with a lower
//! value can therefore commit after the reader has moved past it. To be safe, the poller first
//! reads the highest value. Transactions that start later get higher values. Those already open are
//! waited for if the database reports them, and a fixed lag covers the rest.

use std::time::Duration;

use hermod_connectors_sql::query::cursor::SqlCursorValue;
use hermod_sdk::{ConnectorError, ErrorKind};
use tokio::time::{Instant, sleep};

use super::poller::SqlQueryPoller;

/// Lag for transactions that have not written yet, when those that have are known.
const LAG: Duration = Duration::from_secs(1);
/// Lag for all transactions, when the database does not report them.
const FALLBACK_LAG: Duration = Duration::from_secs(10);
/// Warning for a database that does not report open transactions.
pub(super) const NO_TRANSACTION_INFO: &str = "the database does not report open transactions, so rows from a transaction that takes longer \
 than `lag_ms` may be missed";
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// Time after which a warning reports what the source is waiting for.
const WARN_AFTER: Duration = Duration::from_secs(30);

impl SqlQueryPoller {
    /// Returns the highest value up to which all rows are visible, or `None` if there is nothing to
    /// read.
    pub(super) async fn wait_for_watermark(
        &mut self,
    ) -> Result<Option<SqlCursorValue>, ConnectorError> {
        let select = self.select_builder().max_value();
        let Some(max_value) = self.first_value(&select).await? else {
            return Ok(None);
        };
        self.update_warning(&max_value);
        // The column is unique, so no other row can have the value that was already read.
        if self.order.columns.len() == 1 && self.position.after.first() == Some(&max_value) {
            return Ok(None);
        }
        self.set_phase("waiting for open transactions");
        let lag = self.config.lag_ms.map(Duration::from_millis);
        if let Some(lag) = lag {
            sleep(lag).await;
        }
        let Some(mut open) = self.open_transactions().await? else {
            self.update_warning(&max_value);
            if lag.is_none() {
                sleep(FALLBACK_LAG).await;
            }
            return Ok(Some(max_value));
        };
        if lag.is_none() {
            sleep(LAG).await;
            open = self.open_transactions().await?.unwrap_or_default();
        }
        let started = Instant::now();
        while !open.is_empty() {
            sleep(CHECK_INTERVAL).await;
            let still_open = self.open_transactions().await?.unwrap_or_default();
            open.retain(|transaction| still_open.contains(transaction));
            if started.elapsed() > WARN_AFTER {
                let text =
                    "new rows are held back by a long-running write transaction that is still open";
                self.warn(Some(text.to_owned()));
            }
        }
        if started.elapsed() > WARN_AFTER {
            self.warn(None);
        }
        Ok(Some(max_value))
    }

    /// Returns the open transactions, or `None` if the database does not report them. If it used to
    /// report them, their absence does not mean that they have ended, so this fails, even after a
    /// restart, unless `lag_ms` is set.
    async fn open_transactions(&mut self) -> Result<Option<Vec<String>>, ConnectorError> {
        let open = self.reader.open_transactions().await?;
        if open.is_none() && self.position.has_transaction_info && self.config.lag_ms.is_none() {
            let message = "the database no longer reports open transactions, so rows from one that commits \
             late would be missed";
            return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
                .with_remedy(self.reader.open_transactions_hint()));
        }
        self.position.has_transaction_info = open.is_some();
        Ok(open)
    }

    /// Warns if the column's highest value went backward, since rows below the position are not
    /// read. Otherwise, warns if late commits may be missed.
    fn update_warning(&self, max_value: &SqlCursorValue) {
        let Some(position) = self.position.after.first() else {
            self.warn(self.visibility_warning());
            return;
        };
        let name = &self.description.columns[self.order.columns[0]].name;
        let regressed = max_value.compare(position) == Some(std::cmp::Ordering::Less);
        let regressed = regressed.then(|| {
            format!(
                "the highest value of `{name}` is {}, but it was already read up to {}, and \
                 rows up to that value are not read again. If the column was restarted, reset \
                 the position",
                max_value.text(),
                position.text()
            )
        });
        self.warn(regressed.or_else(|| self.visibility_warning()));
    }

    fn visibility_warning(&self) -> Option<String> {
        let may_miss_rows = !self.position.has_transaction_info && self.config.lag_ms.is_none();
        may_miss_rows.then(|| {
            format!(
                "{NO_TRANSACTION_INFO}. To fix it: {}",
                self.reader.open_transactions_hint()
            )
        })
    }

    fn warn(&self, warning: Option<String>) {
        self.status.send_if_modified(|status| {
            let has_changed = status.warning != warning;
            status.warning = warning;
            has_changed
        });
    }
}

#[cfg(test)]
mod tests {
    use std::{collections::VecDeque, process::Command};

    use async_trait::async_trait;
    use hermod_sdk::{Column, Dataset};
    use serde_json::json;

    use super::*;
    use crate::sql_query::SqlQueryPosition;
    use hermod_connectors_sql::query::{
        reader::{SqlQueryOrigin, SqlQueryReader, SqlResultDescription},
        rows::SqlRowEncoder,
        select::BoundSelect,
    };

    /// A database whose highest value is 5, with scripted replies about its open transactions.
    struct ScriptedReader(VecDeque<Option<Vec<String>>>);

    #[async_trait]
    impl SqlQueryReader for ScriptedReader {
        async fn describe(
            &mut self,
            _: &SqlQueryOrigin,
        ) -> Result<SqlResultDescription, ConnectorError> {
            unreachable!()
        }

        fn quote_identifier(&self, name: &str) -> String {
            name.to_owned()
        }

        fn placeholder(&self, _: usize, _: &Column) -> String {
            unreachable!()
        }

        async fn read(
            &mut self,
            _: &BoundSelect,
            _: &mut SqlRowEncoder,
        ) -> Result<(), ConnectorError> {
            unreachable!()
        }

        async fn first_value(
            &mut self,
            _: &BoundSelect,
            _: &Column,
        ) -> Result<Option<SqlCursorValue>, ConnectorError> {
            Ok(Some(SqlCursorValue::Number("5".to_owned())))
        }

        async fn open_transactions(&mut self) -> Result<Option<Vec<String>>, ConnectorError> {
            Ok(self.0.pop_front().unwrap())
        }

        fn open_transactions_hint(&self) -> &'static str {
            "GRANT PROCESS"
        }

        async fn tables(&mut self) -> Result<Vec<Dataset>, ConnectorError> {
            unreachable!()
        }
    }

    #[tokio::test]
    async fn lost_privilege_is_not_mistaken_for_finished_transactions() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("t.db");
        let create = "CREATE TABLE t (id INTEGER PRIMARY KEY)";
        let status = Command::new("sqlite3").arg(&path).arg(create).status();
        assert!(status.unwrap().success());
        let config = json!({"path": path, "table": "t", "incremental_column": "id"});
        let config = serde_json::from_value(config).unwrap();
        let open = async |position| SqlQueryPoller::open(&config, position).await.unwrap();
        let mut poller = open(SqlQueryPosition::default()).await;
        let one_open = || Some(vec!["1".to_owned()]);
        let expected = Some(SqlCursorValue::Number("5".to_owned()));

        poller.reader = Box::new(ScriptedReader(
            [one_open(), one_open(), one_open(), Some(Vec::new())].into(),
        ));
        assert_eq!(poller.wait_for_watermark().await.unwrap(), expected);
        // The stored position alone records that transactions were visible.
        let position = poller.position.after_row(&["id".to_owned()], Vec::new());
        let stored = serde_json::to_string(&position).unwrap();
        poller = open(serde_json::from_str(&stored).unwrap()).await;
        tokio::time::pause();
        for responses in [
            vec![None],
            vec![one_open(), None],
            vec![one_open(), one_open(), None],
        ] {
            poller.reader = Box::new(ScriptedReader(responses.into()));
            let error = poller.wait_for_watermark().await.unwrap_err();
            assert_eq!(error.kind(), ErrorKind::ACTION_REQUIRED);
            assert!(
                error.report().contains("GRANT PROCESS"),
                "{}",
                error.report()
            );
        }

        // An explicit `lag_ms` is trusted.
        poller.config.lag_ms = Some(1);
        poller.reader = Box::new(ScriptedReader([None].into()));
        assert_eq!(poller.wait_for_watermark().await.unwrap(), expected);
        assert_eq!(poller.status.borrow().warning, None);

        // A database that never reported them gets the fallback lag and a warning.
        poller.config.lag_ms = None;
        poller.reader = Box::new(ScriptedReader([None].into()));
        let started = Instant::now();
        assert_eq!(poller.wait_for_watermark().await.unwrap(), expected);
        assert!(started.elapsed() >= FALLBACK_LAG);
        let warning = poller.status.borrow().warning.clone().unwrap();
        assert!(warning.contains("GRANT PROCESS"), "{warning}");
    }
}
