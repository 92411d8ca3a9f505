//! The task that polls for rows, one page at a time.

use std::time::Duration;

use hermod_connectors_sql::query::{
    cursor::SqlCursorValue,
    reader::{SqlQueryOrigin, SqlQueryReader, SqlResultDescription},
    rows::{FetchedSqlRow, SqlRowEncoder},
    select::{BoundSelect, OrderedSelectBuilder},
};
use hermod_sdk::{ConnectorError, ErrorKind, Message, internal::MessageSizeLimit};
use tokio::{
    sync::{mpsc::Sender, watch},
    time::{sleep, timeout},
};

use super::{SqlQueryConfig, order::SqlSortOrder, position::SqlQueryPosition};

/// Target page size in bytes, estimated from the previous page.
const PAGE_BYTES: usize = 4 << 20;
const INITIAL_PAGE_ROWS: usize = 100;
/// Poll interval from which the poller reconnects each time. Servers close connections that stay
/// idle for long.
const RECONNECT_AFTER_IDLE: Duration = Duration::from_mins(5);
const ROWS_MAX: usize = 10_000;

/// An event sent from the poller to the source.
pub(super) enum SqlPollEvent {
    /// Rows, each with the position after it.
    Rows(Vec<(Message, SqlQueryPosition)>),
    End,
}

/// The status reported to users.
#[derive(Clone, Debug, Default)]
pub(super) struct SqlPollerStatus {
    pub(super) phase: &'static str,
    pub(super) warning: Option<String>,
}

pub(super) struct SqlQueryPoller {
    pub(super) reader: Box<dyn SqlQueryReader>,
    pub(super) origin: SqlQueryOrigin,
    pub(super) description: SqlResultDescription,
    pub(super) order: SqlSortOrder,
    pub(super) position: SqlQueryPosition,
    pub(super) status: watch::Sender<SqlPollerStatus>,
    pub(super) config: SqlQueryConfig,
    size_limit: MessageSizeLimit,
    /// Number of rows to request in the next page.
    page_rows: usize,
}

impl SqlQueryPoller {
    /// Connects and describes the rows.
    pub(super) async fn open(
        config: &SqlQueryConfig,
        position: SqlQueryPosition,
    ) -> Result<Self, ConnectorError> {
        let origin = config.origin()?;
        let mut reader = config.connect().await?;
        let (description, order) = describe_and_order(config, &origin, &mut *reader).await?;
        position.check(&order.names(&description))?;
        Ok(Self {
            reader,
            origin,
            description,
            order,
            position,
            status: watch::Sender::default(),
            config: config.clone(),
            size_limit: MessageSizeLimit::current(),
            page_rows: INITIAL_PAGE_ROWS,
        })
    }

    pub(super) fn select_builder(&self) -> OrderedSelectBuilder<'_> {
        OrderedSelectBuilder {
            reader: &*self.reader,
            origin: &self.origin,
            columns: &self.description.columns,
            order: &self.order.columns,
        }
    }

    pub(super) fn row_encoder(&self) -> SqlRowEncoder {
        let SqlSortOrder {
            columns,
            key,
            is_incremental,
        } = self.order.clone();
        SqlRowEncoder::new(&self.description, key, columns, !is_incremental)
            .with_size_limit(self.size_limit)
    }

    pub(super) async fn run(mut self, events: Sender<Result<SqlPollEvent, ConnectorError>>) {
        if let Err(error) = self.poll(&events).await {
            // The error is irrelevant if the source has been dropped.
            events.send(Err(error)).await.ok();
        }
    }

    async fn poll(
        &mut self,
        events: &Sender<Result<SqlPollEvent, ConnectorError>>,
    ) -> Result<(), ConnectorError> {
        // With `once`, a completed pass means there is nothing left to read.
        if self.config.once && !self.order.is_incremental && self.position.pass > 0 {
            events.send(Ok(SqlPollEvent::End)).await.ok();
            return Ok(());
        }
        loop {
            self.reject_nulls().await?;
            if self.order.is_incremental {
                let upper_bound = self.wait_for_watermark().await?;
                if let Some(upper_bound) = upper_bound
                    && !self.read_pages(Some(&upper_bound), events).await?
                {
                    return Ok(());
                }
            } else if !self.read_pages(None, events).await? {
                return Ok(());
            }
            if self.config.once {
                break;
            }
            self.set_phase("waiting for new rows");
            let interval = Duration::from_millis(self.config.poll_interval_ms);
            sleep(interval).await;
            if interval >= RECONNECT_AFTER_IDLE {
                self.reader = self.config.connect().await?;
                self.refresh_description().await?;
            }
        }
        events.send(Ok(SqlPollEvent::End)).await.ok();
        Ok(())
    }

    /// Describes the rows again, and returns whether their columns have changed.
    async fn refresh_description(&mut self) -> Result<bool, ConnectorError> {
        let (description, order) =
            describe_and_order(&self.config, &self.origin, &mut *self.reader).await?;
        let names = order.names(&description);
        if names != self.order.names(&self.description) {
            self.position.check(&names)?;
        }
        let has_changed = description.columns != self.description.columns;
        (self.description, self.order) = (description, order);
        Ok(has_changed)
    }

    /// Reads pages until there are no more rows. Returns `false` if the receiver has been dropped.
    async fn read_pages(
        &mut self,
        upper_bound: Option<&SqlCursorValue>,
        events: &Sender<Result<SqlPollEvent, ConnectorError>>,
    ) -> Result<bool, ConnectorError> {
        self.set_phase("reading");
        let mut rows = self.row_encoder();
        loop {
            // Fetch one extra row to learn whether more follow, and to detect duplicate sort keys
            // across pages.
            let select = self.select_builder().page(
                &self.position.after,
                upper_bound,
                self.page_rows + 1,
                rows.size_limit(),
            );
            self.read(&select, &mut rows).await?;
            let (mut page, bytes) = rows.take();
            // Describing after the read catches any column that was added before these rows were
            // written.
            if !page.is_empty() && self.refresh_description().await? {
                rows = self.row_encoder();
                continue;
            }
            self.reject_duplicates(&page)?;
            let is_last = page.len() <= self.page_rows;
            let average_row_bytes = bytes / page.len().max(1) + 1;
            page.truncate(self.page_rows);
            self.page_rows =
                (PAGE_BYTES / average_row_bytes).clamp(1, ROWS_MAX.min(10 * self.page_rows));
            let (start, row_count) = (self.position.clone(), page.len());
            let sort_columns = self.order.names(&self.description);
            let position = |(index, fetched): (usize, FetchedSqlRow)| {
                let ends_pass = is_last && index + 1 == row_count && !self.order.is_incremental;
                let position = if ends_pass {
                    start.next_pass()
                } else {
                    start.after_row(&sort_columns, fetched.after)
                };
                (fetched.message, position)
            };
            let page: Vec<_> = page.into_iter().enumerate().map(position).collect();
            if let Some((_, position)) = page.last() {
                self.position = position.clone();
                if events.send(Ok(SqlPollEvent::Rows(page))).await.is_err() {
                    return Ok(false);
                }
            } else if !self.order.is_incremental {
                self.position = self.position.next_pass();
            }
            if is_last {
                return Ok(true);
            }
        }
    }

    async fn read(
        &mut self,
        select: &BoundSelect,
        rows: &mut SqlRowEncoder,
    ) -> Result<(), ConnectorError> {
        with_timeout(&self.config, self.reader.read(select, rows)).await
    }

    /// Returns the first value of a statement's result.
    pub(super) async fn first_value(
        &mut self,
        select: &BoundSelect,
    ) -> Result<Option<SqlCursorValue>, ConnectorError> {
        let column = &self.description.columns[self.order.columns[0]];
        with_timeout(&self.config, self.reader.first_value(select, column)).await
    }

    /// Fails if a sort column contains NULL, because such a row would never be read.
    async fn reject_nulls(&mut self) -> Result<(), ConnectorError> {
        for index in self.order.columns.clone() {
            if !self.description.columns[index].nullable {
                continue;
            }
            let select = self.select_builder().null_probe(index);
            if self.first_value(&select).await?.is_some() {
                return Err(null_sort_key(&self.description.columns[index].name));
            }
        }
        Ok(())
    }

    /// Fails if two rows have the same sort key, because one of them could be skipped.
    fn reject_duplicates(&self, page: &[FetchedSqlRow]) -> Result<(), ConnectorError> {
        // A row with a NULL may have been inserted since the last check.
        let has_all_values =
            |fetched: &FetchedSqlRow| fetched.after.len() == self.order.columns.len();
        if !page.iter().all(has_all_values) {
            return Err(null_sort_key(
                &self.order.names(&self.description).join("` or `"),
            ));
        }
        if page.windows(2).all(|pair| pair[0].after != pair[1].after) {
            return Ok(());
        }
        let names = self.order.names(&self.description).join("`, `");
        let message = format!("two rows have the same value of `{names}`");
        Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
            .with_remedy("set `key` to columns that uniquely identify a row"))
    }

    pub(super) fn set_phase(&self, phase: &'static str) {
        self.status.send_modify(|status| status.phase = phase);
    }
}

pub(super) fn null_sort_key(name: &str) -> ConnectorError {
    let message = format!("some rows have NULL in `{name}`, which is used to order them");
    ConnectorError::new(ErrorKind::ACTION_REQUIRED, message).with_remedy(
        "fill in the values, or exclude those rows with `query: SELECT … WHERE … IS NOT NULL`",
    )
}

/// Describes the rows and resolves their sort columns.
async fn describe_and_order(
    config: &SqlQueryConfig,
    origin: &SqlQueryOrigin,
    reader: &mut dyn SqlQueryReader,
) -> Result<(SqlResultDescription, SqlSortOrder), ConnectorError> {
    let mut description = with_timeout(config, reader.describe(origin)).await?;
    let order = SqlSortOrder::resolve(config, &description)?;
    if matches!(origin, SqlQueryOrigin::Query(_)) {
        let name = config.name()?;
        description.schema = name.schema.unwrap_or_default().into();
        description.table = name.table.into();
    }
    Ok((description, order))
}

async fn with_timeout<T>(
    config: &SqlQueryConfig,
    statement: impl Future<Output = Result<T, ConnectorError>>,
) -> Result<T, ConnectorError> {
    let limit = Duration::from_millis(config.timeout_ms);
    timeout(limit, statement).await.unwrap_or_else(|_| {
        let message = format!("a statement timed out after {} ms", limit.as_millis());
        Err(ConnectorError::new(ErrorKind::Unavailable, message)
            .with_remedy("create an index on the sort columns, or raise `timeout_ms`"))
    })
}
