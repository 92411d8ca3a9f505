//! Classifies server errors by what they mean for the rows being written.

use hermod_connectors_sql::sink::{
    error::{AmbiguousSqlError, SqlRowRejection, SqlTransactionError},
    table::SqlTargetTable,
};
use hermod_sdk::{ConnectorError, ErrorKind};

use crate::error::MysqlSessionError;

/// Classifies the error from a statement that writes to a table.
///
/// Source: server error references of MySQL 8.4 and MariaDB 10.11.
pub(crate) fn classify_error(
    error: MysqlSessionError,
    table: Option<&SqlTargetTable>,
) -> SqlTransactionError {
    let MysqlSessionError::Server {
        code, state, text, ..
    } = &error
    else {
        return SqlTransactionError::Other(error.into());
    };
    let is_row_level = match code {
        // A deadlock rolled back the whole transaction, or another client changed a row that it had
        // read.
        1213 | 1020 => return SqlTransactionError::NeedsFallback,
        // A trigger signaled a serialization failure.
        _ if state.starts_with(b"40") => return SqlTransactionError::Other(with_hint(error)),
        // Violations of NOT NULL, uniqueness, range, value format, foreign keys (child or parent),
        // length, check constraints, JSON validity, or row size.
        1048 | 1062 | 1216 | 1217 | 1264 | 1265 | 1292 | 1366 | 1367 | 1406 | 1411 | 1416
        | 1451 | 1452 | 1586 | 1690 | 1118 | 3140 | 3141 | 3150 | 3151 | 3156 | 3157 | 3819
        | 4025 => None,
        // A missing partition, or an exception raised by a trigger.
        1526 | 1644 => Some(true),
        1142 | 1143 if table.is_none() => return SqlTransactionError::Other(with_hint(error)),
        // An object used by the statement or a trigger is missing, forbidden or ambiguous, or a
        // column that no message sets has no default.
        1052 | 1054 | 1136 | 1142 | 1143 | 1146 | 1305 | 1364 | 1370 | 1442 | 1449 | 1471
        | 3105 => Some(false),
        // For most other errors, the SQLSTATE class indicates whether the data is at fault.
        _ => match &state[..2] {
            b"22" | b"23" => None,
            b"45" => Some(true),
            _ => return SqlTransactionError::Other(with_hint(error)),
        },
    };
    let column = column_in_message(text);
    let ambiguous = is_row_level.map(|is_row_level| {
        let error = with_hint(server_error(*code, *state, text));
        AmbiguousSqlError {
            is_row_level,
            null_column: match (code, table, column) {
                (1364, Some(table), Some(column)) => Some((table.sql.clone(), column.to_owned())),
                _ => None,
            },
            kind: ErrorKind::ACTION_REQUIRED,
            is_denied: matches!(code, 1142 | 1143 | 1370),
            cause: hermod_sdk::ErrorCause::of(&error),
            affects_all_rows: matches!(code, 1142 | 1143)
                && table.is_some_and(|table| names_table(text, table)),
            message: error.to_string(),
            remedy: error.remedy().map(str::to_owned),
        }
    });
    SqlTransactionError::Rejected(SqlRowRejection {
        is_unique_violation: is_duplicate_key(&error),
        foreign_key: None,
        reason: rejection_reason((*code, *state), text, column, table),
        ambiguous: ambiguous.map(Box::new),
    })
}

/// Returns whether a row violates a unique index.
pub(crate) fn is_duplicate_key(error: &MysqlSessionError) -> bool {
    matches!(error.code(), Some(1062 | 1586))
}

/// Converts the error of a DDL statement. It is `Rejected` if the table or its rows are the cause.
pub(crate) fn ddl_error(error: MysqlSessionError) -> ConnectorError {
    let MysqlSessionError::Server {
        code, state, text, ..
    } = &error
    else {
        return error.into();
    };
    let message = match (code, &state[..2]) {
        // Missing privileges, and a database that does not exist.
        (1044 | 1049 | 1142 | 1143 | 1227 | 1370, _) => return with_hint(error),
        // I10: errors about existing rows quote their values.
        (1138 | 1265 | 1366, _) | (_, b"22" | b"23") => {
            rejection_reason((*code, *state), text, column_in_message(text), None)
        }
        // Invalid definitions, and ones that a foreign key, partition, check constraint or generated
        // column depends on.
        (
            1005
            | 1025
            | 1117
            | 1173
            | 1300
            | 1503
            | 1553
            | 1709
            | 1828..=1833
            | 1846
            | 3108
            | 3750
            | 3780
            | 3855
            | 3959,
            _,
        )
        | (_, b"0A" | b"42") => error.to_string(),
        _ => return with_hint(error),
    };
    ConnectorError::new(ErrorKind::Rejected, message)
}

/// Returns whether a privilege error names the table: `… for table 't'`, ``… for table `d`.`t` ``,
/// `… for column 'c' in table 't'`.
fn names_table(text: &str, table: &SqlTargetTable) -> bool {
    let is_quote = |ch: char| matches!(ch, '\'' | '`');
    // Some servers store table names in lowercase.
    let (text, name) = (text.to_lowercase(), table.name.table.to_lowercase());
    let before = text.trim_end_matches(is_quote).strip_suffix(&*name);
    before.is_some_and(|before| before.ends_with(is_quote))
}

fn server_error(code: u16, state: [u8; 5], text: &str) -> MysqlSessionError {
    MysqlSessionError::Server {
        server: "MySQL".to_owned(),
        code,
        state,
        text: text.to_owned(),
    }
}

/// Converts an error that is not caused by a row, and adds a suggested fix.
pub(crate) fn with_hint(error: MysqlSessionError) -> ConnectorError {
    let hint = match error.code() {
        Some(1044 | 1142 | 1143 | 1227 | 1370) => {
            "GRANT SELECT, INSERT, UPDATE, DELETE, CREATE, ALTER, REFERENCES, CREATE TEMPORARY \
             TABLES ON <database>.* TO <user>"
        }
        Some(1045 | 1524 | 1698) => "check `user` and `password`",
        Some(1049) => "create the database, or correct `dbname`",
        Some(1021 | 1114) => "free up disk space on the server; the sink resumes automatically",
        Some(1290 | 1836) => "the server is read-only. Connect to the primary",
        Some(1040 | 1203) => {
            "close other connections, or increase `max_connections`; the sink resumes automatically"
        }
        Some(1205) => "another session holds a lock; the sink resumes when it is released",
        _ => return error.into(),
    };
    ConnectorError::from(error).with_remedy(hint)
}

/// Describes why a row was rejected, without quoting the server's message, which may contain row
/// data.
fn rejection_reason(
    (code, state): (u16, [u8; 5]),
    text: &str,
    column: Option<&str>,
    table: Option<&SqlTargetTable>,
) -> String {
    let target = column.and_then(|name| {
        let columns = &table?.columns;
        columns.iter().find(|column| column.spec.name == name)
    });
    if let (1366, Some(target), Some(table)) = (code, target, table)
        && let Some(charset) =
            ["utf8mb3", "latin1", "ascii", "utf8"]
                .into_iter()
                .find(|candidate| {
                    target
                        .type_name
                        .contains(&format!("CHARACTER SET {candidate} "))
                })
        && text.contains("string value")
    {
        let name = &target.spec.name;
        return format!(
            "column `{name}` uses {charset}, but the value contains a character that requires \
             utf8mb4. To fix it, run: ALTER TABLE {} MODIFY `{name}` {} CHARACTER SET utf8mb4",
            table.sql, target.spec.native
        );
    }
    let description = match code {
        1048 => "a NOT NULL column is NULL",
        1364 => "a required column has no value",
        1062 | 1586 => "the row violates a unique constraint",
        1264 | 1690 => "a number is out of range for its column",
        1406 => "a value is too long for its column",
        1216 | 1452 => "the row references a row that does not exist",
        1217 | 1451 => "the row is referenced by other rows",
        3819 | 4025 => "the row violates a check constraint",
        3140 | 3141 | 3156 => "a value is not valid JSON",
        3150 | 3151 | 3157 => "a JSON document is too large or too deeply nested",
        1118 => "the row exceeds the table's maximum row size",
        1526 => "no partition matches the row",
        1644 => "a trigger rejected the row",
        1052 | 1054 | 1136 | 1142 | 1143 | 1146 | 1305 | 1370 | 1442 | 1449 | 1471 | 3105 => {
            "the write fails for this row but not for others"
        }
        _ if state.starts_with(b"23") => "the row violates a constraint",
        _ if state.starts_with(b"45") => "a trigger rejected the row",
        _ => "a value is invalid for its column type",
    };
    let location = match (column, text.rsplit_once("for key '")) {
        (Some(column), _) => format!("column `{column}`, "),
        (None, Some((_, key))) => format!("key `{}`, ", key.trim_end_matches('\'')),
        _ => String::new(),
    };
    format!("{description} ({location}error {code})")
}

/// Extracts the column name from an error such as `Data too long for column 'c' at row 1` or ``…
/// for column `d`.`t`.`c` at row 1``.
fn column_in_message(text: &str) -> Option<&str> {
    // Search from the end, because an arbitrary value may precede the column name.
    let (_, rest) = text
        .rsplit_once("olumn ")
        .or_else(|| text.rsplit_once("Field "))?;
    let rest = rest.rsplit_once(" at row ").map_or(rest, |(rest, _)| rest);
    let suffixes = [" cannot be null", " doesn't have a default value"];
    let rest = suffixes
        .iter()
        .find_map(|suffix| rest.strip_suffix(suffix))
        .unwrap_or(rest);
    let name = rest.rsplit_once("`.`").map_or(rest, |(_, name)| name);
    let name = name.trim_matches(['\'', '`']);
    (!name.is_empty() && !name.contains(['\'', '`', ' '])).then_some(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_errors_reject_rows_and_server_errors_do_not() {
        let error = |code, state: &[u8; 5]| server_error(code, *state, "words");
        for (code, state) in [
            (3150, b"22032"),
            (3151, b"22032"),
            (3157, b"22032"),
            (3903, b"22018"),
            (3957, b"23000"),
            (30_000, b"45000"),
        ] {
            let failure = classify_error(error(code, state), None);
            assert!(
                matches!(failure, SqlTransactionError::Rejected(_)),
                "{failure:?}"
            );
        }
        for (code, state) in [
            (1205, b"HY000"),
            (1053, b"08S01"),
            (3024, b"HY000"),
            (1644, b"40001"),
        ] {
            let failure = classify_error(error(code, state), None);
            assert!(
                matches!(failure, SqlTransactionError::Other(_)),
                "{failure:?}"
            );
        }
    }

    #[test]
    fn extracts_columns_without_leaking_values() {
        for (text, expected) in [
            ("Data too long for column 'c' at row 1", Some("c")),
            (
                "Incorrect integer value: 'for column x' for column `d`.`t`.`n` at row 2",
                Some("n"),
            ),
            ("Column 'c' cannot be null", Some("c")),
            ("Field 'c' doesn't have a default value", Some("c")),
            ("Duplicate entry 'secret' for key 'PRIMARY'", None),
        ] {
            assert_eq!(column_in_message(text), expected, "{text}");
        }
        let text = "Duplicate entry 'secret' for key 'users.email'";
        let reason = rejection_reason((1062, *b"23000"), text, None, None);
        assert!(
            reason.contains("`users.email`") && !reason.contains("secret"),
            "{reason}"
        );
    }
}
