//! What a server needs before its changes can be captured, each with the statement that mends it.

mod rights;
mod tables;

use hermod_sdk::{ConnectorError, Dataset, ErrorKind, Finding, Message, Shape, Weight};

use super::{
    catalog::{self, Found, named},
    change::Changes,
    charset::Charsets,
    config::{MysqlCaptureConfig, MysqlSnapshot},
    piece::Copied,
    scope::Scope,
    table::Table,
    whole,
};
use crate::mysql::{
    failure::Failure,
    session::{Session, quoted},
};

use rights::Account;
pub(super) use tables::{adopt, again};

/// Connects and reads the names of the tables that are meant, as this server compares them.
pub(super) async fn connect(
    config: &MysqlCaptureConfig,
) -> Result<(Session, Scope), ConnectorError> {
    let address = config.address()?;
    let mut session = Session::connect(&address).await?;
    let folds = variable(&mut session, "lower_case_table_names").await?;
    let folds = folds.is_some_and(|value| value != "0");
    let scope = config.scope(address.database.as_deref())?.folded(folds);
    Ok((session, scope))
}

/// Returns a setting of the server; nothing where it does not have it.
async fn variable(session: &mut Session, name: &str) -> Result<Option<String>, Failure> {
    let sql = format!("SHOW GLOBAL VARIABLES LIKE {}", quoted(name));
    Ok(session.row(&sql).await?.map(|row| row.text(1)))
}

/// Settings of the log: name, value, and why it must be that.
const SETTINGS: [(&str, &str, &str); 4] = [
    (
        "binlog_format",
        "ROW",
        "the log has statements instead of rows",
    ),
    (
        "binlog_row_image",
        "FULL",
        "the log leaves out columns that did not change",
    ),
    (
        "binlog_row_metadata",
        "FULL",
        "the log does not name the columns of tables",
    ),
    (
        "binlog_row_value_options",
        "",
        "the log has only parts of JSON documents",
    ),
];

/// Looks for all that is missing, at once.
pub(super) async fn check(config: &MysqlCaptureConfig) -> Result<Vec<Finding>, ConnectorError> {
    let (mut session, scope) = connect(config).await?;
    let mut findings = Vec::new();
    let mut fault = |text: String, mend: String| {
        findings.push(Finding::new(Weight::Fault, text).with_mend(mend));
    };
    if variable(&mut session, "log_bin").await?.as_deref() != Some("ON") {
        fault(
            "the server keeps no log of changes".into(),
            "log_bin = binlog, in the server's option file, and a restart".into(),
        );
    }
    for (text, mend) in wrong_settings(&mut session).await? {
        fault(text, mend);
    }
    if variable(&mut session, "server_id").await?.as_deref() == Some("0") {
        fault(
            "the server has no id".into(),
            "SET GLOBAL server_id = 1".into(),
        );
    }
    let account = Account::load(&mut session).await?;
    account.about_log(&mut fault);
    let charsets = Charsets::load(&mut session).await?;
    let tables = catalog::tables(&mut session, &scope, &charsets).await?;
    for (text, place) in scope.unseen(&tables) {
        fault(text, account.grant("SELECT", &place));
    }
    let copies = config.snapshot == MysqlSnapshot::Initial;
    if copies {
        account
            .about_copies(&mut session, &tables, &mut fault)
            .await?;
    }
    for table in &tables {
        findings.extend(about(&mut session, table, copies).await?);
    }
    Ok(findings)
}

/// Returns what is wrong with the settings of the log, each with what mends it.
async fn wrong_settings(session: &mut Session) -> Result<Vec<(String, String)>, Failure> {
    let mut wrong = Vec::new();
    for (name, wanted, why) in SETTINGS {
        match variable(session, name).await? {
            Some(value) if value.eq_ignore_ascii_case(wanted) => {}
            // Versions without the setting behave as wanted, but for the names of columns.
            None if name != "binlog_row_metadata" => {}
            None => wrong.push((
                format!("{why}, and this version of the server cannot do it"),
                "MySQL 8.0.1, MariaDB 10.5 or later".into(),
            )),
            Some(value) => wrong.push((
                format!("{why}: `{name}` is `{value}`"),
                format!("SET GLOBAL {name} = '{wanted}'"),
            )),
        }
    }
    Ok(wrong)
}

/// Refuses a server whose log would lack changes: once they are missing, only a new copy mends it.
pub(super) async fn refuse(session: &mut Session) -> Result<(), ConnectorError> {
    match wrong_settings(session).await?.into_iter().next() {
        Some((text, mend)) => Err(ConnectorError::new(ErrorKind::Auth, text).with_mend(mend)),
        None => Ok(()),
    }
}

/// Says what to know of a table before it is captured.
async fn about(
    session: &mut Session,
    table: &Found,
    copies: bool,
) -> Result<Vec<Finding>, ConnectorError> {
    let name = format!("{}.{}", table.database, table.name);
    let mut findings = Vec::new();
    for (column, native) in &table.unknown {
        let text = format!(
            "column `{column}` of `{name}` has the type `{native}`, which is not known here"
        );
        findings.push(Finding::new(Weight::Fault, text));
    }
    if table.key.is_empty() {
        let text = format!(
            "`{name}` has no primary key: its rows have no key, and a copy of it begins anew after each interruption"
        );
        let mend = format!("ALTER TABLE {} ADD PRIMARY KEY (…)", table.sql());
        findings.push(Finding::new(Weight::Warning, text).with_mend(mend));
    }
    if copies && !table.engine.eq_ignore_ascii_case("InnoDB") && table.key.is_empty() {
        let text = format!(
            "`{name}` is kept by {}, which has no snapshots: rows that change while it is copied may come twice",
            table.engine
        );
        findings.push(Finding::new(Weight::Warning, text));
    }
    if copies && table.locks_writers_out() {
        findings.push(about_table_locks(table));
    }
    if table.is_versioned {
        let text = format!(
            "`{name}` keeps earlier versions of its rows, and the log tells of them as of other rows"
        );
        findings.push(Finding::new(Weight::Warning, text));
    }
    for key in cascading_keys(session, table).await? {
        let text = format!(
            "rows of `{name}` that the foreign key {key} changes or deletes are not in the server's log"
        );
        findings.push(Finding::new(Weight::Warning, text));
    }
    Ok(findings)
}

/// Returns the quoted names of a table's foreign keys that change its rows. MariaDB's catalog hides them from an account that may
/// only SELECT, so they are taken from the table's definition.
async fn cascading_keys(session: &mut Session, table: &Found) -> Result<Vec<String>, Failure> {
    let sql = format!("SHOW CREATE TABLE {}", table.sql());
    let definition = match session.row(&sql).await {
        // A missing privilege has a finding of its own.
        Err(Failure::Refused { .. }) => None,
        row => row?.map(|row| row.text(1)),
    };
    let cascading = |line: &str| {
        let constraint = line.trim_start().strip_prefix("CONSTRAINT ")?;
        let (name, rest) = constraint.split_once(" FOREIGN KEY ")?;
        let (_, actions) = rest.rsplit_once(')')?;
        (actions.contains("CASCADE") || actions.contains("SET NULL")).then(|| name.to_owned())
    };
    let definition = definition.unwrap_or_default();
    Ok(definition.lines().filter_map(cascading).collect())
}

/// Says what a snapshot does to the writers of a table whose engine has table locks only.
fn about_table_locks(table: &Found) -> Finding {
    let (name, engine) = (table.sql(), &table.engine);
    let finding = match whole::check_engine(table) {
        Err(refusal) if Copied::of(table.clone()).is_err() => {
            Finding::new(Weight::Fault, refusal.to_string())
        }
        _ => Finding::new(
            Weight::Warning,
            format!(
                "{name} uses the {engine} engine, so writers wait while a chunk of its snapshot is read"
            ),
        ),
    };
    finding.with_mend(format!("ALTER TABLE {name} ENGINE = InnoDB"))
}

/// Lists all tables that the account sees.
pub(super) async fn discover(config: &MysqlCaptureConfig) -> Result<Vec<Dataset>, ConnectorError> {
    let (mut session, _) = connect(config).await?;
    let charsets = Charsets::load(&mut session).await?;
    let tables = catalog::tables(&mut session, &Scope::default(), &charsets).await?;
    Ok(tables.iter().map(dataset).collect())
}

fn dataset(table: &Found) -> Dataset {
    let mut dataset = Dataset::new("table", &*table.database, &*table.name);
    dataset.rows = Some(table.rows);
    dataset.bytes = Some(table.bytes);
    let columns = table.columns.iter();
    let columns = columns.map(|column| {
        column
            .kind
            .column(&*column.name, column.is_key, column.is_nullable)
    });
    dataset.shape = Some(Shape::new(columns.collect()));
    if table.key.is_empty() {
        let text = "it has no primary key: its rows have no key";
        dataset.findings.push(Finding::new(Weight::Warning, text));
    }
    dataset
}

/// Reads a few rows of a table, as a copy would give them.
pub(super) async fn sample(
    config: &MysqlCaptureConfig,
    wanted: &Dataset,
    messages: usize,
) -> Result<Vec<Message>, ConnectorError> {
    let (mut session, _) = connect(config).await?;
    let charsets = Charsets::load(&mut session).await?;
    let scope = Scope::of(
        &[format!("{}.{}", named(&wanted.schema), named(&wanted.name))],
        None,
    );
    let scope = scope.unwrap_or_default();
    let tables = catalog::tables(&mut session, &scope, &charsets).await?;
    let Some(found) = tables.into_iter().next() else {
        return Ok(Vec::new());
    };
    let sql = format!(
        "SELECT {} FROM {} LIMIT {messages}",
        found.select(),
        found.sql()
    );
    let name = format!("sample:{}.{}", found.database, found.name);
    let table = Table::new(&found.database, &found.name, found.columns);
    let (mut changes, mut index) = (Changes::default(), 0);
    for row in session.rows(&sql).await? {
        let taken = changes.take_text(&table, row.fields(), (&name, &mut index));
        taken.map_err(|damage| ConnectorError::new(ErrorKind::Invalid, damage.to_string()))?;
    }
    Ok(changes.finish(&table, None).collect())
}
