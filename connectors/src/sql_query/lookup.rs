//! Row lookups by key, for workflow steps.
//!
//! Each key gets its own SELECT, so that the database applies its usual equality rules. The SELECTs
//! for many keys are combined into one statement that tags each result with the index of its key.

use async_trait::async_trait;
use hermod_connectors_sql::query::{
    cursor::SqlCursorValue,
    reader::{SqlQueryOrigin, SqlQueryReader, SqlResultDescription},
    rows::SqlRowEncoder,
    select::BoundSelect,
};
use hermod_sdk::{
    Column, ColumnKind, ConfigProblems, ConnectorError, Decimal, ErrorKind, ErrorPolicy, Lookup,
    LookupQuery, LookupResult, Secret,
};
use serde_json::Value;
use tokio::sync::Mutex;

use super::{SqlQueryConfig, config::SqlDriver, placeholders::SqlStatementTemplate};

/// Maximum number of keys per statement. SQLite allows at most 500 terms in a compound SELECT.
const KEYS_MAX: usize = 100;

/// Column that holds the index of the key.
const KEY_INDEX_COLUMN: &str = "hermod_key";

/// Looks up database rows by key.
pub(super) struct SqlLookup {
    config: SqlQueryConfig,
    request: LookupQuery,
    /// Opened on first use. Each lookup takes the session out, so that a canceled lookup never
    /// leaves it in an unknown state for the next one.
    session: Mutex<Option<SqlLookupSession>>,
}

struct SqlLookupSession {
    reader: Box<dyn SqlQueryReader>,
    statement: SqlStatementTemplate,
    /// The column that each value of a key is compared with.
    parameters: Vec<Column>,
    description: SqlResultDescription,
}

impl SqlLookup {
    pub(super) fn new(
        config: &SqlQueryConfig,
        request: &LookupQuery,
    ) -> Result<Self, ConfigProblems> {
        let mut problems = ConfigProblems::default();
        if request.path.is_some() {
            problems.add(
                "/path",
                "applies only to `http`. Use `query` for a database",
            );
        }
        if let Some(query) = &request.query {
            let address = config.connection_string.as_ref().and_then(Secret::literal);
            let statement = parse(query, config.driver(address));
            let keys = request.by.len();
            let missing = (0..keys).find(|index| !statement.uses_parameter(*index));
            if let Some(index) = missing {
                let message = format!(
                    "is missing the placeholder `${}` for the corresponding key",
                    index + 1
                );
                problems.add("/query", message);
            } else if statement.parameter_count() > keys {
                let width = statement.parameter_count();
                let message =
                    format!("uses the placeholder `${width}`, but there are only {keys} `keys`");
                problems.add("/query", message);
            }
        }
        if !problems.is_empty() {
            return Err(problems);
        }
        Ok(Self {
            config: config.clone(),
            request: request.clone(),
            session: Mutex::default(),
        })
    }

    /// Looks up keys with a single statement.
    async fn query_keys(&self, keys: &[Vec<Value>]) -> Result<Vec<LookupResult>, ConnectorError> {
        let mut slot = self.session.lock().await;
        let cached = slot.take();
        let is_reused = cached.is_some();
        let mut session = match cached {
            Some(session) => session,
            None => SqlLookupSession::open(&self.config, &self.request).await?,
        };
        let results = match session.query_keys(keys).await {
            // Servers close connections that stay idle for long.
            Err(error) if is_reused && error.kind() == ErrorKind::Unavailable => {
                session = SqlLookupSession::open(&self.config, &self.request).await?;
                session.query_keys(keys).await?
            }
            results => results?,
        };
        *slot = Some(session);
        Ok(results)
    }
}

#[async_trait]
impl Lookup for SqlLookup {
    async fn find(&self, keys: &[Vec<Value>]) -> Result<Vec<LookupResult>, ConnectorError> {
        let mut results = Vec::with_capacity(keys.len());
        for chunk in keys.chunks(KEYS_MAX) {
            match self.query_keys(chunk).await {
                Ok(chunk_results) => results.extend(chunk_results),
                // One key is at fault. Retry them individually so that the others still succeed.
                Err(error) if error.kind().policy() == ErrorPolicy::DeadLetter => {
                    for key in chunk {
                        results.push(match self.query_keys(std::slice::from_ref(key)).await {
                            Ok(mut chunk_results) => {
                                chunk_results.pop().unwrap_or(LookupResult::Nothing)
                            }
                            Err(error) if error.kind().policy() == ErrorPolicy::DeadLetter => {
                                LookupResult::Refused(error.report())
                            }
                            Err(error) => return Err(error),
                        });
                    }
                }
                Err(error) => return Err(error),
            }
        }
        Ok(results)
    }
}

impl SqlLookupSession {
    async fn open(config: &SqlQueryConfig, request: &LookupQuery) -> Result<Self, ConnectorError> {
        let mut reader = config.connect().await?;
        let (sql, columns) = if let Some(query) = &request.query {
            let is_terminator = |c: char| c.is_whitespace() || c == ';';
            (query.trim_end_matches(is_terminator).to_owned(), None)
        } else {
            let origin = config.origin()?;
            let description = reader.describe(&origin).await?;
            let columns = request
                .by
                .iter()
                .map(|name| find_column(&description, name));
            let columns = columns.collect::<Result<Vec<_>, _>>()?;
            (equality_query(&*reader, &origin, &columns), Some(columns))
        };
        let address = config.connection_string.as_ref().map(Secret::resolve);
        let statement = parse(&sql, config.driver(address.transpose()?.as_deref()));
        let numbered = statement.render(|index| format!("${}", index + 1));
        let mut parameters = reader
            .describe_parameters(&numbered, statement.parameter_count())
            .await?;
        for (parameter, column) in parameters.iter_mut().zip(columns.into_iter().flatten()) {
            if parameter.native.is_empty() && reader.is_typed() {
                *parameter = column;
            }
        }
        let null_bound_sql = statement.render(|index| reader.typed_null(&parameters[index]));
        let describe_sql = format!(
            "SELECT 0 AS {KEY_INDEX_COLUMN}, hermod_rows.* FROM ({null_bound_sql}\n) AS hermod_rows"
        );
        Ok(Self {
            description: reader
                .describe(&SqlQueryOrigin::Query(describe_sql))
                .await?,
            reader,
            statement,
            parameters,
        })
    }

    async fn query_keys(
        &mut self,
        keys: &[Vec<Value>],
    ) -> Result<Vec<LookupResult>, ConnectorError> {
        let mut results = vec![LookupResult::Nothing; keys.len()];
        let (mut selects, mut values) = (Vec::new(), Vec::new());
        let select_list = self.description.columns.iter().skip(1);
        let select_list = select_list.map(|column| self.reader.select_item(column));
        let select_list = select_list.collect::<Vec<_>>().join(", ");
        for (key_index, key) in keys.iter().enumerate() {
            let bindings = key.iter().zip(&self.parameters);
            let bindings: Option<Vec<_>> = bindings
                .map(|(value, parameter)| bind_value(value, parameter))
                .collect();
            // A non-numeric value cannot match a numeric column.
            let Some(bindings) = bindings else { continue };
            let sql = self.statement.render(|index| {
                let (bound_value, column) = &bindings[index];
                values.push(bound_value.clone());
                self.reader.placeholder(values.len(), column)
            });
            selects.push(format!(
                "SELECT * FROM (SELECT {key_index} AS {KEY_INDEX_COLUMN}, {select_list} FROM ({sql}\n) AS hermod_rows LIMIT 1) AS hermod_{key_index}"
            ));
        }
        if selects.is_empty() {
            return Ok(results);
        }
        let sql = selects.join(" UNION ALL ");
        let mut rows = SqlRowEncoder::new(&self.description, Vec::new(), Vec::new(), false);
        self.reader
            .read(&BoundSelect { sql, values }, &mut rows)
            .await?;
        for mut fetched in rows.take().0 {
            let invalid_json =
                |_| ConnectorError::new(ErrorKind::Internal, "a row is not valid JSON");
            let is_unreadable = fetched.message.unreadable().is_some();
            let row = fetched.message.payload.value_mut().map_err(invalid_json)?;
            let key_index = row
                .as_object_mut()
                .and_then(|row| row.shift_remove(KEY_INDEX_COLUMN));
            let key_index =
                key_index.and_then(|number| number.to_string().trim_matches('"').parse().ok());
            if let Some(result) = key_index.and_then(|key_index: usize| results.get_mut(key_index))
            {
                *result = if is_unreadable {
                    LookupResult::Refused(
                        "a column of the matching row is not valid UTF-8".to_owned(),
                    )
                } else {
                    LookupResult::Found(row.take())
                };
            }
        }
        Ok(results)
    }
}

fn parse(sql: &str, driver: Option<SqlDriver>) -> SqlStatementTemplate {
    SqlStatementTemplate::parse(sql, driver == Some(SqlDriver::Mysql))
}

fn find_column(description: &SqlResultDescription, name: &str) -> Result<Column, ConnectorError> {
    let existing = description
        .columns
        .iter()
        .find(|column| *column.name == *name);
    existing.cloned().ok_or_else(|| {
        let names: Vec<&str> = description
            .columns
            .iter()
            .map(|column| &*column.name)
            .collect();
        let message = format!(
            "column `{name}` does not exist; the available columns are `{}`",
            names.join("`, `")
        );
        ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
            .with_remedy("correct `by` in the `lookup` step")
    })
}

/// Returns a statement that selects rows by equality on the given columns.
fn equality_query(
    reader: &dyn SqlQueryReader,
    origin: &SqlQueryOrigin,
    columns: &[Column],
) -> String {
    let from = match origin {
        SqlQueryOrigin::Table(name) => name.quoted(|part| reader.quote_identifier(part)),
        SqlQueryOrigin::Query(query) => format!("({query}\n) AS hermod_origin"),
    };
    let columns = columns.iter().enumerate();
    let conditions = columns.map(|(index, column)| {
        format!("{} = ${}", reader.quote_identifier(&column.name), index + 1)
    });
    let conditions: Vec<_> = conditions.collect();
    format!("SELECT * FROM {from} WHERE {}", conditions.join(" AND "))
}

/// Returns the value to bind and the column to compare it as, or `None` if no value in the column
/// could equal it.
fn bind_value(value: &Value, parameter: &Column) -> Option<(SqlCursorValue, Column)> {
    let text = match value {
        Value::Bool(flag) if parameter.kind != ColumnKind::Text => u8::from(*flag).to_string(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    };
    let number = Decimal::parse(text.trim());
    let integer = number.as_ref().and_then(|number| number.unscaled(0));
    Some(match parameter.kind {
        ColumnKind::Integer | ColumnKind::Unsigned => {
            (SqlCursorValue::Number(integer?), parameter.clone())
        }
        ColumnKind::Decimal | ColumnKind::Float => {
            number?;
            (
                SqlCursorValue::Number(text.trim().to_owned()),
                parameter.clone(),
            )
        }
        // The parameter's type is unknown, so use the type of the message's value.
        ColumnKind::Other if parameter.native.is_empty() && !value.is_string() => {
            let kind = match &integer {
                Some(integer) if integer.starts_with('-') => ColumnKind::Integer,
                Some(_) => ColumnKind::Unsigned,
                None => ColumnKind::Decimal,
            };
            (
                SqlCursorValue::Number(integer.unwrap_or(text)),
                Column::new("", kind),
            )
        }
        _ => (SqlCursorValue::Text(text), parameter.clone()),
    })
}
