//! Rows that nodes ask for by a key.
//!
//! Each key has a SELECT of its own, so that the database compares as it always does, whatever it takes for equal; those of many keys
//! are joined to one statement, which numbers them.

use async_trait::async_trait;
use hermod_sdk::{
    Column, ColumnKind, ConnectorError, Decimal, ErrorKind, Fact, Lookup, Policy, Problems,
    Question, Secret,
};
use serde_json::Value;
use tokio::sync::Mutex;

use super::{
    SqlQueryConfig,
    config::SqlDriver,
    places::Statement,
    reader::{Answer, Mark, Origin, Reader},
    rows::Rows,
    select::Select,
};

/// Keys of one statement at most: SQLite joins no more than 500.
const KEYS_MAX: usize = 100;

/// Column that numbers the keys.
const NUMBER: &str = "hermod_key";

/// Asks a database for rows by their keys.
pub(super) struct SqlLookup {
    config: SqlQueryConfig,
    question: Question,
    /// Open from the first question on; whoever asks takes it out, so that nobody meets what a dropped question left behind.
    session: Mutex<Option<Session>>,
}

struct Session {
    reader: Box<dyn Reader>,
    statement: Statement,
    /// What is compared with each value of a key.
    places: Vec<Column>,
    answer: Answer,
}

impl SqlLookup {
    pub(super) fn new(config: &SqlQueryConfig, question: &Question) -> Result<Self, Problems> {
        let mut problems = Problems::default();
        if question.path.is_some() {
            problems.add("/path", "is for `http`; a database is asked by a `query`");
        }
        if let Some(query) = &question.query {
            let address = config.connection_string.as_ref().and_then(Secret::literal);
            let statement = parse(query, config.driver(address));
            let keys = question.by.len();
            let missing = (0..keys).find(|index| !statement.has(*index));
            if let Some(index) = missing {
                let message = format!("has no `${}`, where that value is to stand", index + 1);
                problems.add("/query", message);
            } else if statement.width() > keys {
                let width = statement.width();
                let message = format!("has a `${width}`, and there are only {keys} `keys`");
                problems.add("/query", message);
            }
        }
        if !problems.is_empty() {
            return Err(problems);
        }
        Ok(Self {
            config: config.clone(),
            question: question.clone(),
            session: Mutex::default(),
        })
    }

    /// Asks with one statement.
    async fn ask(&self, keys: &[Vec<Value>]) -> Result<Vec<Fact>, ConnectorError> {
        let mut place = self.session.lock().await;
        let kept = place.take();
        let is_old = kept.is_some();
        let mut session = match kept {
            Some(session) => session,
            None => Session::open(&self.config, &self.question).await?,
        };
        let found = match session.ask(keys).await {
            // A server ends connections that rest for long.
            Err(error) if is_old && error.kind() == ErrorKind::Unavailable => {
                session = Session::open(&self.config, &self.question).await?;
                session.ask(keys).await?
            }
            found => found?,
        };
        *place = Some(session);
        Ok(found)
    }
}

#[async_trait]
impl Lookup for SqlLookup {
    async fn find(&self, keys: &[Vec<Value>]) -> Result<Vec<Fact>, ConnectorError> {
        let mut found = Vec::with_capacity(keys.len());
        for some in keys.chunks(KEYS_MAX) {
            match self.ask(some).await {
                Ok(facts) => found.extend(facts),
                // One of them is at fault, and the others are not to suffer for it.
                Err(error) if error.kind().policy() == Policy::DeadLetter => {
                    for one in some {
                        found.push(match self.ask(std::slice::from_ref(one)).await {
                            Ok(mut facts) => facts.pop().unwrap_or(Fact::Nothing),
                            Err(error) if error.kind().policy() == Policy::DeadLetter => {
                                Fact::Refused(error.report())
                            }
                            Err(error) => return Err(error),
                        });
                    }
                }
                Err(error) => return Err(error),
            }
        }
        Ok(found)
    }
}

impl Session {
    async fn open(config: &SqlQueryConfig, question: &Question) -> Result<Self, ConnectorError> {
        let mut reader = config.connect().await?;
        let (sql, columns) = if let Some(query) = &question.query {
            let end = |c: char| c.is_whitespace() || c == ';';
            (query.trim_end_matches(end).to_owned(), None)
        } else {
            let origin = config.origin()?;
            let answer = reader.describe(&origin).await?;
            let columns = question.by.iter().map(|name| column(&answer, name));
            let columns = columns.collect::<Result<Vec<_>, _>>()?;
            (by_names(&*reader, &origin, &columns), Some(columns))
        };
        let address = config.connection_string.as_ref().map(Secret::resolve);
        let statement = parse(&sql, config.driver(address.transpose()?.as_deref()));
        let numbered = statement.spelled(|index| format!("${}", index + 1));
        let mut places = reader.places(&numbered, statement.width()).await?;
        for (place, column) in places.iter_mut().zip(columns.into_iter().flatten()) {
            if place.native.is_empty() && reader.is_typed() {
                *place = column;
            }
        }
        let empty = statement.spelled(|index| reader.null(&places[index]));
        let described =
            format!("SELECT 0 AS {NUMBER}, hermod_rows.* FROM ({empty}\n) AS hermod_rows");
        Ok(Self {
            answer: reader.describe(&Origin::Query(described)).await?,
            reader,
            statement,
            places,
        })
    }

    async fn ask(&mut self, keys: &[Vec<Value>]) -> Result<Vec<Fact>, ConnectorError> {
        let mut found = vec![Fact::Nothing; keys.len()];
        let (mut selects, mut values) = (Vec::new(), Vec::new());
        let listed = self.answer.columns.iter().skip(1);
        let listed = listed.map(|column| self.reader.listed(column));
        let listed = listed.collect::<Vec<_>>().join(", ");
        for (number, key) in keys.iter().enumerate() {
            let marks = key.iter().zip(&self.places);
            let marks: Option<Vec<_>> = marks.map(|(value, place)| mark(value, place)).collect();
            // What is no number stands in no column of numbers.
            let Some(marks) = marks else { continue };
            let sql = self.statement.spelled(|index| {
                let (mark, column) = &marks[index];
                values.push(mark.clone());
                self.reader.place(values.len(), column)
            });
            selects.push(format!(
                "SELECT * FROM (SELECT {number} AS {NUMBER}, {listed} FROM ({sql}\n) AS hermod_rows LIMIT 1) AS hermod_{number}"
            ));
        }
        if selects.is_empty() {
            return Ok(found);
        }
        let sql = selects.join(" UNION ALL ");
        let mut rows = Rows::new(&self.answer, Vec::new(), Vec::new(), false);
        self.reader.read(&Select { sql, values }, &mut rows).await?;
        for mut line in rows.take().0 {
            let internal = |_| ConnectorError::new(ErrorKind::Internal, "a row is not JSON");
            let is_unreadable = line.message.unreadable().is_some();
            let row = line.message.payload.value_mut().map_err(internal)?;
            let number = row.as_object_mut().and_then(|row| row.shift_remove(NUMBER));
            let number =
                number.and_then(|number| number.to_string().trim_matches('"').parse().ok());
            if let Some(fact) = number.and_then(|number: usize| found.get_mut(number)) {
                *fact = if is_unreadable {
                    Fact::Refused("a column of its row is not valid UTF-8".to_owned())
                } else {
                    Fact::Found(row.take())
                };
            }
        }
        Ok(found)
    }
}

fn parse(sql: &str, driver: Option<SqlDriver>) -> Statement {
    Statement::parse(sql, driver == Some(SqlDriver::Mysql))
}

fn column(answer: &Answer, name: &str) -> Result<Column, ConnectorError> {
    let found = answer.columns.iter().find(|column| *column.name == *name);
    found.cloned().ok_or_else(|| {
        let names: Vec<&str> = answer.columns.iter().map(|column| &*column.name).collect();
        let message = format!(
            "there is no column `{name}`; there are `{}`",
            names.join("`, `")
        );
        ConnectorError::new(ErrorKind::Auth, message).with_mend("correct `by` of the node `lookup`")
    })
}

/// Returns the statement for rows whose columns have certain values.
fn by_names(reader: &dyn Reader, origin: &Origin, columns: &[Column]) -> String {
    let from = match origin {
        Origin::Table(name) => name.quoted(|part| reader.named(part)),
        Origin::Query(query) => format!("({query}\n) AS hermod_origin"),
    };
    let columns = columns.iter().enumerate();
    let equal = columns.map(|(at, column)| format!("{} = ${}", reader.named(&column.name), at + 1));
    let equal: Vec<_> = equal.collect();
    format!("SELECT * FROM {from} WHERE {}", equal.join(" AND "))
}

/// Returns a value as it is bound, and what it is compared as; nothing if no value of the column can be equal to it.
fn mark(value: &Value, place: &Column) -> Option<(Mark, Column)> {
    let text = match value {
        Value::Bool(flag) if place.kind != ColumnKind::Text => u8::from(*flag).to_string(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    };
    let number = Decimal::parse(text.trim());
    let whole = number.as_ref().and_then(|number| number.unscaled(0));
    Some(match place.kind {
        ColumnKind::Integer | ColumnKind::Unsigned => (Mark::Number(whole?), place.clone()),
        ColumnKind::Decimal | ColumnKind::Float => {
            number?;
            (Mark::Number(text.trim().to_owned()), place.clone())
        }
        // Nobody says what it is compared with: it is what it is in the message.
        ColumnKind::Other if place.native.is_empty() && !value.is_string() => {
            let kind = match &whole {
                Some(whole) if whole.starts_with('-') => ColumnKind::Integer,
                Some(_) => ColumnKind::Unsigned,
                None => ColumnKind::Decimal,
            };
            (Mark::Number(whole.unwrap_or(text)), Column::new("", kind))
        }
        _ => (Mark::Text(text), place.clone()),
    })
}
