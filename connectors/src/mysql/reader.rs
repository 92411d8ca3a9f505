//! MySQL and MariaDB as databases whose rows are asked for: see [`sql_query`](crate::sql_query).

mod native;

use std::{collections::HashMap, time::Duration};

use async_trait::async_trait;
use hermod_sdk::{Column, ColumnKind, ConnectorError, Dataset, ErrorKind, Problems, Secret};

use super::{
    MysqlTlsMode,
    address::{Address, Parts, read_url},
    capture::spelled::{Spelled, column},
    failure::Failure,
    session::{Session, TextRow, named, quoted},
};
use crate::{
    connection::{access::check_way, proxy::ProxySettings},
    postgres::PostgresTlsMode,
    sql::name::Name,
    sql_query::{
        SqlQueryConfig,
        reader::{Answer, Mark, Origin, Reader},
        rows::Rows,
        select::Select,
    },
};

/// The server shows its open transactions as they were up to a tenth of a second ago.
///
/// Source: MySQL manual, "Persistence and Consistency of InnoDB Transaction and Locking Information".
const STALE: Duration = Duration::from_millis(150);

/// One session that reads.
pub(crate) struct MysqlReader {
    session: Session,
    columns: Vec<(ColumnKind, Spelled)>,
}

/// Adds what is wrong with the way to the server.
pub(crate) fn check(config: &SqlQueryConfig, problems: &mut Problems) {
    let ca = config.sslrootcert.as_ref().map(|_| "sslrootcert");
    check_way((config.tls.as_ref(), config.proxy.as_ref()), ca, problems);
    let text = config.connection_string.as_ref().and_then(Secret::literal);
    if let Some(Err(message)) = text.map(read_url) {
        problems.add("/connection_string", message);
    }
    if config.sslmode == Some(PostgresTlsMode::Allow) {
        problems.add("/sslmode", "`allow` is PostgreSQL's; write `prefer`");
    }
}

fn address(config: &SqlQueryConfig) -> Result<Address, ConnectorError> {
    let resolved = |secret: &Option<Secret>| secret.as_ref().map(Secret::resolve).transpose();
    let mode = config.sslmode.map(|mode| match mode {
        PostgresTlsMode::Disable => MysqlTlsMode::Disable,
        PostgresTlsMode::Allow | PostgresTlsMode::Prefer => MysqlTlsMode::Prefer,
        PostgresTlsMode::Require => MysqlTlsMode::Require,
        PostgresTlsMode::VerifyCa => MysqlTlsMode::VerifyCa,
        PostgresTlsMode::VerifyFull => MysqlTlsMode::VerifyFull,
    });
    let parts = Parts {
        url: resolved(&config.connection_string)?,
        host: config.host.clone(),
        port: config.port,
        user: config.user.clone(),
        password: resolved(&config.password)?,
        database: config.dbname.clone(),
        mode,
        authorities: config.sslrootcert.clone(),
        tls: config.tls.clone().unwrap_or_default(),
        proxy: config.proxy.as_ref().map(ProxySettings::open).transpose()?,
    };
    Address::of(parts, Duration::from_millis(config.connect_timeout_ms))
}

/// Says what the server refuses, and what mends it.
///
/// Source: MySQL 8.4 and MariaDB 10.11, lists of server errors.
fn refused(failure: Failure) -> ConnectorError {
    let mend = match failure.code() {
        Some(1146 | 1051) => "correct `table` or the `query`",
        Some(1054 | 1052) => "correct the `query`, `key` or `incremental_column`",
        Some(1060) => "have the `query` name each column once",
        Some(1064 | 1149 | 1295 | 1248) => "correct the `query`: it is one SELECT",
        Some(1792) => "the `query` may only read",
        Some(1142 | 1143) => "GRANT SELECT ON the table TO the user",
        Some(1044) => "GRANT SELECT ON the database.* TO the user",
        Some(1045 | 1698) => "check `user` and `password`",
        Some(1046 | 1049) => {
            "name a database that there is with `dbname`, or at the end of the address"
        }
        Some(1969 | 3024) => {
            return ConnectorError::from(failure).with_mend(
                "make an index on the columns that put the rows in order, or raise `timeout_ms`",
            );
        }
        _ => return failure.into(),
    };
    ConnectorError::new(ErrorKind::Auth, failure.to_string()).with_mend(mend)
}

fn mark(kind: ColumnKind, value: &[u8]) -> Mark {
    match kind {
        ColumnKind::Bytes => Mark::of_bytes(value),
        _ => Mark::of(kind, value),
    }
}

impl MysqlReader {
    pub(crate) async fn connect(config: &SqlQueryConfig) -> Result<Self, ConnectorError> {
        let address = address(config)?;
        let mut session = Session::connect(&address).await.map_err(refused)?;
        // What the server does for somebody who does not wait any more should end.
        let limit = if session.is_mariadb() {
            format!("max_statement_time = {}", config.timeout_ms.div_ceil(1000))
        } else {
            format!("max_execution_time = {}", config.timeout_ms)
        };
        for sql in [
            "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED, READ ONLY".to_owned(),
            // I11: a transaction that stayed open between two polls would keep DDL, and all writers behind it, waiting.
            format!("SET SESSION {limit}, autocommit = 1"),
        ] {
            session.run(&sql).await.map_err(refused)?;
        }
        Ok(Self {
            session,
            columns: Vec::new(),
        })
    }

    /// Runs a statement that may take its time.
    async fn all(&mut self, sql: &str) -> Result<Vec<TextRow>, ConnectorError> {
        let mut rows = Vec::new();
        if self.session.ask(sql).await.map_err(refused)? {
            while let Some(row) = self.session.next_row().await.map_err(refused)? {
                rows.push(row);
            }
        }
        Ok(rows)
    }

    /// Returns the types of a table's columns, and whether they may be NULL.
    async fn catalog(
        &mut self,
        schema: &str,
        table: &str,
    ) -> Result<HashMap<String, (String, bool)>, ConnectorError> {
        let rows = self
            .all(&format!(
                "SELECT COLUMN_NAME, COLUMN_TYPE, IS_NULLABLE = 'YES' FROM information_schema.COLUMNS WHERE {}",
                place(schema, table)
            ))
            .await?;
        let column = |row: &TextRow| (row.text(0), (row.text(1), row.text(2) == "1"));
        Ok(rows.iter().map(column).collect())
    }

    /// Returns the columns of the first index that tells all rows apart.
    async fn key(&mut self, schema: &str, table: &str) -> Result<Vec<String>, ConnectorError> {
        let rows = self
            .all(&format!(
                "SELECT INDEX_NAME, COLUMN_NAME, NULLABLE = 'YES' OR SUB_PART IS NOT NULL FROM information_schema.STATISTICS \
                 WHERE {} AND NON_UNIQUE = 0 ORDER BY INDEX_NAME <> 'PRIMARY', INDEX_NAME, SEQ_IN_INDEX",
                place(schema, table)
            ))
            .await?;
        let tells_apart = |index: &str| {
            let mut columns = rows.iter().filter(|row| row.text(0) == index);
            columns.all(|row| row.text(2) == "0")
        };
        let index = rows
            .iter()
            .map(|row| row.text(0))
            .find(|index| tells_apart(index));
        let columns = rows.iter().filter(|row| Some(row.text(0)) == index);
        Ok(columns.map(|row| row.text(1)).collect())
    }
}

/// Returns the condition for a table in the catalog, which takes `a` for `A`.
fn place(schema: &str, table: &str) -> String {
    format!(
        "BINARY TABLE_SCHEMA = {} AND BINARY TABLE_NAME = {}",
        quoted(schema),
        quoted(table)
    )
}

#[async_trait]
impl Reader for MysqlReader {
    async fn describe(&mut self, origin: &Origin) -> Result<Answer, ConnectorError> {
        let sql = match origin {
            Origin::Table(name) => format!("SELECT * FROM {}", name.quoted(named)),
            Origin::Query(query) => query.clone(),
        };
        let (places, known) = self.session.describe(&sql).await.map_err(refused)?;
        if places > 0 {
            let message = "the `query` has places for values, and none are given";
            return Err(ConnectorError::new(ErrorKind::Auth, message)
                .with_mend("leave `?` out: what was read already is left out around the query"));
        }
        let mut answer = Answer::default();
        let database = self.all("SELECT DATABASE()").await?;
        let database = database.first().map(|row| row.text(0)).unwrap_or_default();
        answer.database = database.clone().into();
        let mut catalogs = HashMap::new();
        if let Origin::Table(Name { schema, table }) = origin {
            let schema = schema.clone().unwrap_or(database);
            answer.key = self.key(&schema, table).await?;
            let catalog = self.catalog(&schema, table).await?;
            answer.database = schema.clone().into();
            answer.table = table.clone().into();
            catalogs.insert((schema, table.clone()), catalog);
        }
        self.columns.clear();
        for known in &known {
            let name = known.name_str().into_owned();
            let (place, original) = match origin {
                Origin::Table(_) => {
                    let place = (answer.database.to_string(), answer.table.to_string());
                    (place, name.clone())
                }
                Origin::Query(_) => {
                    let place = (
                        known.schema_str().into_owned(),
                        known.org_table_str().into_owned(),
                    );
                    (place, known.org_name_str().into_owned())
                }
            };
            if !place.1.is_empty() && !catalogs.contains_key(&place) {
                let catalog = self.catalog(&place.0, &place.1).await?;
                catalogs.insert(place.clone(), catalog);
            }
            let found = catalogs
                .get(&place)
                .and_then(|catalog| catalog.get(&original));
            // An outer join may have no row for what is required in its table.
            let is_nullable = found.is_none_or(|(_, is_nullable)| *is_nullable)
                || matches!(origin, Origin::Query(_));
            let described = found.and_then(|(native, _)| column(name.clone(), native, is_nullable));
            let described = described.or_else(|| {
                // What is computed stands in no catalog.
                column(name.clone(), &native::of(known), is_nullable)
            });
            let Some((column, spelled)) = described else {
                let message = format!("the column `{name}` has a type that is not known here");
                return Err(ConnectorError::new(ErrorKind::Auth, message)
                    .with_mend("leave it out with a `query`, or CAST it to another type there"));
            };
            self.columns.push((column.kind, spelled));
            answer.columns.push(column);
        }
        Ok(answer)
    }

    fn named(&self, name: &str) -> String {
        named(name)
    }

    /// Without a type of its own, a value would be compared as a float with whole numbers, and as text with times.
    fn place(&self, _number: usize, column: &Column) -> String {
        let kind = match column.kind {
            ColumnKind::Integer => "SIGNED",
            ColumnKind::Unsigned => "UNSIGNED",
            ColumnKind::Decimal => "DECIMAL(65, 30)",
            ColumnKind::Date => "DATE",
            ColumnKind::Time => "TIME(6)",
            ColumnKind::DateTime | ColumnKind::Instant => "DATETIME(6)",
            _ => return "?".to_owned(),
        };
        format!("CAST(? AS {kind})")
    }

    fn listed(&self, column: &Column) -> String {
        let name = named(&column.name);
        match column.kind {
            // The text of a FLOAT has six digits; that of a product has all.
            ColumnKind::Float => format!("{name} * 1e0"),
            _ => name,
        }
    }

    async fn read(&mut self, select: &Select, rows: &mut Rows) -> Result<(), ConnectorError> {
        let mut sql = select.sql.clone();
        if !select.values.is_empty() {
            // Values travel as digits and are bound: no text of theirs stands in a statement.
            let (mut set, mut using) = (Vec::new(), Vec::new());
            for (at, value) in select.values.iter().enumerate() {
                let value = match value {
                    Mark::Bytes(digits) => format!("x'{digits}'"),
                    value => {
                        let digits = Mark::of_bytes(value.text().as_bytes());
                        format!("CONVERT(x'{}' USING utf8mb4)", digits.text())
                    }
                };
                set.push(format!("@hermod_{at} = {value}"));
                using.push(format!("@hermod_{at}"));
            }
            self.all(&format!("SET {}", set.join(", "))).await?;
            let prepare = format!("PREPARE hermod_page FROM {}", quoted(&select.sql));
            self.all(&prepare).await?;
            sql = format!("EXECUTE hermod_page USING {}", using.join(", "));
        }
        if !self.session.ask(&sql).await.map_err(refused)? {
            return Ok(());
        }
        while let Some(row) = self.session.next_row().await.map_err(refused)? {
            for ((kind, spelled), value) in self.columns.iter().zip(row.fields()) {
                match value {
                    None => rows.null(),
                    Some(value) => {
                        rows.value(|| mark(*kind, value), |out| spelled.write(out, value));
                    }
                }
            }
            rows.end();
        }
        Ok(())
    }

    async fn peek(
        &mut self,
        select: &Select,
        column: &Column,
    ) -> Result<Option<Mark>, ConnectorError> {
        let rows = self.all(&select.sql).await?;
        let value = rows.first().and_then(|row| row.fields().next().flatten());
        Ok(value.map(|value| mark(column.kind, value)))
    }

    async fn writers(&mut self) -> Result<Option<Vec<String>>, ConnectorError> {
        tokio::time::sleep(STALE).await;
        let sql = "SELECT trx_id FROM information_schema.INNODB_TRX WHERE trx_rows_modified > 0";
        match self.session.rows(sql).await {
            Ok(rows) => Ok(Some(rows.iter().map(|row| row.text(0)).collect())),
            // Without the right PROCESS nobody is told.
            Err(failure) if failure.code() == Some(1227) => Ok(None),
            Err(failure) => Err(refused(failure)),
        }
    }

    fn mend_of_writers(&self) -> &'static str {
        "GRANT PROCESS ON *.* TO the user, or set `lag_ms` to the longest time of a transaction"
    }

    async fn tables(&mut self) -> Result<Vec<Dataset>, ConnectorError> {
        let rows = self
            .all(
                "SELECT TABLE_SCHEMA, TABLE_NAME, TABLE_TYPE LIKE '%VIEW', TABLE_ROWS, DATA_LENGTH \
                 FROM information_schema.TABLES WHERE TABLE_SCHEMA = COALESCE(DATABASE(), TABLE_SCHEMA) \
                 AND TABLE_SCHEMA NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema') \
                 ORDER BY TABLE_SCHEMA, TABLE_NAME LIMIT 1000",
            )
            .await?;
        let dataset = |row: &TextRow| {
            let kind = if row.text(2) == "1" { "view" } else { "table" };
            let mut dataset = Dataset::new(kind, row.text(0), row.text(1));
            (dataset.rows, dataset.bytes) = (row.number(3), row.number(4));
            dataset
        };
        Ok(rows.iter().map(dataset).collect())
    }
}
