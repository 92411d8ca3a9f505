//! What an error of PostgreSQL means.

use std::time::Duration;

use hermod_sdk::{ConnectorError, ErrorKind};
use tokio_postgres::error::{DbError, SqlState};

use super::{advice::advice, name::quoted};
use crate::sql::failure::{Doubt, Failure, Refusal};

/// Who is at fault, as far as an error's state tells.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    /// The data of a row. Tried again, the same data is refused again.
    Row,
    /// A row, if others go through: see [`Doubt::is_verdict`].
    Verdict,
    /// The table, unless others go through.
    Table,
    /// The server, or what stands between it and us: try again.
    Server,
}

impl From<tokio_postgres::Error> for Failure {
    fn from(error: tokio_postgres::Error) -> Self {
        let Some(db) = error.as_db_error() else {
            return Self::Error(connector_error(error));
        };
        if *db.code() == SqlState::T_R_DEADLOCK_DETECTED && !is_raised(db) {
            return Self::Detour;
        }
        let fault = fault(db.code().code(), is_raised(db), db.where_().is_some());
        let null_column = match (db.schema(), db.table(), db.column()) {
            (Some(schema), Some(table), Some(column))
                if *db.code() == SqlState::NOT_NULL_VIOLATION =>
            {
                let table = format!("{}.{}", quoted(schema), quoted(table));
                Some((table, column.to_owned()))
            }
            _ => None,
        };
        // Only a partition that is missing has no constraint's name.
        let has_no_partition = *db.code() == SqlState::CHECK_VIOLATION && db.constraint().is_none();
        let doubt = match fault {
            Fault::Server => return Self::Error(connector_error(error)),
            Fault::Row if null_column.is_none() && !has_no_partition => None,
            Fault::Row | Fault::Verdict | Fault::Table => Some(Doubt {
                is_verdict: fault != Fault::Table,
                null_column,
                kind: kind(db.code()),
                message: said(db),
            }),
        };
        Self::Refused(Refusal {
            unique: *db.code() == SqlState::UNIQUE_VIOLATION,
            reason: reason(db, fault),
            doubt,
        })
    }
}

/// Turns an error that is not about data into the engine's terms.
pub(super) fn connector_error(error: tokio_postgres::Error) -> ConnectorError {
    if let Some(db) = error.as_db_error() {
        // The error itself is left out: its detail may hold values of a row.
        return ConnectorError::new(kind(db.code()), said(db));
    }
    let message = "the connection to PostgreSQL failed";
    ConnectorError::new(ErrorKind::Unavailable, message).with_source(error)
}

/// The error of a wait that was too long.
pub(super) fn timed_out(what: &str, limit: Duration) -> ConnectorError {
    let message = format!("{what} took more than {} ms", limit.as_millis());
    ConnectorError::new(ErrorKind::Unavailable, message)
}

fn said(db: &DbError) -> String {
    let code = db.code().code();
    let advice = advice(code).map(|advice| format!("; {advice}"));
    format!(
        "PostgreSQL says: {} ({code}){}",
        db.message(),
        advice.unwrap_or_default()
    )
}

/// Whether a function raises the error itself, with whatever state it likes. The name of the server's own routine is
/// the same in every language.
fn is_raised(db: &DbError) -> bool {
    db.routine() == Some("exec_stmt_raise")
}

/// Source: PostgreSQL manual, appendix A.
fn fault(code: &str, is_raised: bool, is_inside: bool) -> Fault {
    match code.get(..2).unwrap_or_default() {
        // A statement that would touch one row twice, which two rows of a batch can do to each other; data exception;
        // integrity constraint violation; WITH CHECK OPTION violation; program limit exceeded, which is an index entry
        // that is too long or a document that is nested too deeply.
        "21" | "22" | "23" | "44" | "54" => Fault::Row,
        // Connection, transaction state, rights to connect, deadlock and serialization, resources, operator, system.
        "08" | "25" | "28" | "3D" | "40" | "53" | "57" | "58" if !is_raised => Fault::Server,
        // Serialization failure, deadlock and lock timeout ask for a retry, also where a trigger raises them.
        _ if matches!(code, "40001" | "40P01" | "55P03") => Fault::Server,
        // A lock that somebody else holds.
        "55" if code == "55006" && !is_raised => Fault::Server,
        // Row-level security, unless it is a right that a function inside lacks.
        "42" if code == "42501" && (is_raised || !is_inside) => Fault::Verdict,
        // What else the server itself reports: not supported, missing or wrong objects and rights, objects in the
        // wrong state, errors of foreign tables, internal ones.
        "08" | "0A" | "0B" | "0F" | "0L" | "0P" | "0Z" | "10" | "24" | "25" | "26" | "28"
        | "2B" | "2D" | "34" | "3B" | "3D" | "3F" | "40" | "42" | "53" | "55" | "57" | "58"
        | "72" | "F0" | "HV" | "XX" => Fault::Table,
        // Exceptions of PL/pgSQL and other languages, and states that people made up.
        _ => Fault::Verdict,
    }
}

fn kind(state: &SqlState) -> ErrorKind {
    let code = state.code();
    match code.get(..2).unwrap_or_default() {
        // Authorization; no such database; no such schema; syntax, missing object or right; not supported there; an
        // object that is not as it must be. All of them want a person to look at the target or at the configuration.
        "28" | "3D" | "3F" | "42" | "0A" => ErrorKind::Auth,
        "55" if !matches!(code, "55006" | "55P03") => ErrorKind::Auth,
        // A statement in a transaction that has failed: a defect of ours.
        "25" if code == "25P02" => ErrorKind::Internal,
        // Connection, resources, operator, system, deadlock, serialization, lock, a standby that is read-only, and
        // what is not known: try again, forever.
        _ => ErrorKind::Unavailable,
    }
}

/// Says why a row is refused. The server's own words are taken only where they hold no value of the row.
fn reason(db: &DbError, fault: Fault) -> String {
    let code = db.code().code();
    let words = match code {
        "22P02" | "22P03" => "a value is not valid for the type of its column",
        "22P05" => "a character cannot be stored, perhaps `\\u0000`",
        "22021" => "text is not valid in the server's encoding",
        "22003" => "a number is out of the range of its column",
        "22001" => "text is too long for its column",
        "22007" | "22008" | "22009" => "a date or time is not valid",
        "22P04" => "a row could not be read",
        _ if is_raised(db) => "a trigger of the table refuses it",
        _ if code.starts_with("22") => "a value is not valid",
        _ if code.starts_with("54") => "a value is too long or nested too deeply",
        // What a function says, and a statement that it made, may hold anything.
        _ if fault == Fault::Verdict && code != "42501" => "a trigger of the table refuses it",
        _ if db.where_().is_some() && fault == Fault::Table => {
            "a trigger of the table fails on it, and not on others"
        }
        // These name tables, columns and constraints; the values stand in the detail, which is left out.
        _ => db.message(),
    };
    // Which function, and where in it; it has no values.
    let place = db.where_().filter(|_| is_raised(db));
    match (column(db), place.and_then(|place| place.lines().next())) {
        (_, Some(place)) => format!("{words} (SQLSTATE {code}, {place})"),
        (Some(column), None) => format!("{words} (column `{column}`, SQLSTATE {code})"),
        (None, None) => format!("{words} (SQLSTATE {code})"),
    }
}

/// Returns the column that an error is about. Errors of COPY name it in their context only:
/// `COPY orders, line 3, column total: "abc"`.
fn column(db: &DbError) -> Option<&str> {
    db.column().or_else(|| {
        let context = db.where_()?;
        let (_, rest) = context.split_once(", column ")?;
        Some(rest.split_once(':')?.0)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn states_have_their_kinds() {
        use ErrorKind::{Auth, Internal, Unavailable};
        use Fault::{Row, Server, Table, Verdict};
        for (code, expected, fault_expected) in [
            ("28P01", Auth, Server),
            ("3D000", Auth, Server),
            ("42501", Auth, Verdict),
            ("42P01", Auth, Table),
            ("42703", Auth, Table),
            ("0A000", Auth, Table),
            ("55000", Auth, Table),
            ("40001", Unavailable, Server),
            ("40P01", Unavailable, Server),
            ("53100", Unavailable, Server),
            ("53300", Unavailable, Server),
            ("55P03", Unavailable, Server),
            ("57P01", Unavailable, Server),
            ("57P03", Unavailable, Server),
            ("25006", Unavailable, Server),
            ("25P02", Internal, Server),
            ("XX000", Unavailable, Table),
        ] {
            assert_eq!(kind(&SqlState::from_code(code)), expected, "{code}");
            assert_eq!(fault(code, false, false), fault_expected, "{code}");
        }
        for code in [
            "21000", "22P02", "23505", "23502", "23514", "44000", "54000",
        ] {
            assert_eq!(fault(code, false, true), Row, "{code}");
        }
        for code in ["P0001", "P0002", "P0004", "45000", "38000", "ABCDE"] {
            assert_eq!(fault(code, true, true), Verdict, "{code}");
        }
        for code in ["40001", "40P01", "55P03"] {
            assert_eq!(fault(code, true, true), Server, "{code}");
        }
        // A right that a trigger's function lacks is no verdict on the row.
        assert_eq!(fault("42501", false, true), Table);
        assert_eq!(fault("42501", true, true), Verdict);
        // Raised by a function, it says nothing of the server.
        assert_eq!(fault("57014", true, true), Table);
    }
}
