//! What an error of the server means for the rows that were sent.

use hermod_sdk::{ConnectorError, ErrorKind};

use crate::{
    mysql::failure::Failure as Said,
    sql::{
        failure::{Doubt, Failure, Refusal},
        table::Table,
    },
};

/// Turns the error of a statement that writes a table.
///
/// Source: MySQL 8.4 and MariaDB 10.11, lists of server errors.
pub(super) fn failure(said: Said, table: Option<&Table>) -> Failure {
    let Said::Refused {
        code, state, text, ..
    } = &said
    else {
        return Failure::Error(said.into());
    };
    let is_verdict = match code {
        // A circle of waits took the whole transaction back; another program changed a row that this one had seen.
        1213 | 1020 => return Failure::Detour,
        // A trigger signals a serialization failure.
        _ if state.starts_with(b"40") => return Failure::Error(explained(said)),
        // NULL, unique value, range, value, foreign key (as child and parent), length, check, document, row size.
        1048 | 1062 | 1216 | 1217 | 1264 | 1265 | 1292 | 1366 | 1367 | 1406 | 1411 | 1416
        | 1451 | 1452 | 1586 | 1690 | 1118 | 3140 | 3141 | 3150 | 3151 | 3156 | 3157 | 3819
        | 4025 => None,
        // A partition that is missing, an exception that a trigger raises.
        1526 | 1644 => Some(true),
        // A right that the user lacks on the table itself is missing for every row.
        1142 | 1143 if table.is_none_or(|table| is_about(text, table)) => {
            return Failure::Error(explained(said));
        }
        // What the statement or a trigger names is missing, forbidden or unclear, or a column that no message fills has no default.
        1052 | 1054 | 1136 | 1142 | 1143 | 1146 | 1305 | 1364 | 1370 | 1442 | 1449 | 1471
        | 3105 => Some(false),
        // Most errors that servers or triggers have beyond those say by their class whether data is to blame.
        _ => match &state[..2] {
            b"22" | b"23" => None,
            b"45" => Some(true),
            _ => return Failure::Error(explained(said)),
        },
    };
    let column = column(text);
    let doubt = is_verdict.map(|is_verdict| Doubt {
        is_verdict,
        null_column: match (code, table, column) {
            (1364, Some(table), Some(column)) => Some((table.sql.clone(), column.to_owned())),
            _ => None,
        },
        kind: ErrorKind::Auth,
        message: explained(said_again(*code, *state, text)).report(),
    });
    Failure::Refused(Refusal {
        unique: matches!(code, 1062 | 1586),
        reason: reason((*code, *state), text, column, table),
        doubt,
    })
}

/// Whether an error about a right names a table: `… for table 't'`, ``… for table `d`.`t` ``, `… for column 'c' in table 't'`.
fn is_about(text: &str, table: &Table) -> bool {
    let is_quote = |sign: char| matches!(sign, '\'' | '`');
    // Some servers keep their tables' names in lower case.
    let (text, name) = (text.to_lowercase(), table.name.table.to_lowercase());
    let before = text.trim_end_matches(is_quote).strip_suffix(&*name);
    before.is_some_and(|before| before.ends_with(is_quote))
}

fn said_again(code: u16, state: [u8; 5], text: &str) -> Said {
    Said::Refused {
        server: "MySQL".to_owned(),
        code,
        state,
        text: text.to_owned(),
    }
}

/// Returns an error that is about no row, with what mends it.
pub(super) fn explained(said: Said) -> ConnectorError {
    let mend = match said.code() {
        Some(1044 | 1142 | 1143 | 1227 | 1370) => {
            "GRANT SELECT, INSERT, UPDATE, DELETE, CREATE, ALTER, REFERENCES, CREATE TEMPORARY TABLES ON the database.* TO the user"
        }
        Some(1045 | 1698) => "check `user` and `password`",
        Some(1049) => "create the database, or correct `dbname`",
        Some(1021 | 1114) => "make room on the server's disk; then it goes on by itself",
        Some(1290 | 1836) => "the server takes no writes: name the primary",
        Some(1040 | 1203) => {
            "end other connections, or raise `max_connections`; then it goes on by itself"
        }
        Some(1205) => "somebody else holds a lock; it goes on by itself",
        _ => return said.into(),
    };
    ConnectorError::from(said).with_mend(mend)
}

/// Says why a row is refused; the server's own words may hold a value of it.
fn reason(
    (code, state): (u16, [u8; 5]),
    text: &str,
    column: Option<&str>,
    table: Option<&Table>,
) -> String {
    let known = column.and_then(|name| {
        let columns = &table?.columns;
        columns.iter().find(|column| column.is.name == name)
    });
    if let (1366, Some(known), Some(table)) = (code, known, table)
        && let Some(narrow) = ["utf8mb3", "latin1", "ascii", "utf8"]
            .into_iter()
            .find(|set| known.type_name.contains(&format!("CHARACTER SET {set} ")))
        && text.contains("string value")
    {
        let name = &known.is.name;
        return format!(
            "the column `{name}` is {narrow}, and a character needs utf8mb4; to mend it: ALTER TABLE {} MODIFY `{name}` {} CHARACTER SET utf8mb4",
            table.sql, known.is.native
        );
    }
    let words = match code {
        1048 => "a column that must not be NULL is",
        1364 => "a column that must have a value has none",
        1062 | 1586 => "another row has a value that must be unique",
        1264 | 1690 => "a number is out of the range of its column",
        1406 => "a value is too long for its column",
        1216 | 1452 => "the row refers to one that is not there",
        1217 | 1451 => "other rows refer to the row",
        3819 | 4025 => "a check of the table refuses it",
        3140 | 3141 | 3156 => "a value is not valid JSON",
        3150 | 3151 | 3157 => "a document is too large, or nested too deep",
        1118 => "the row is too long for its table",
        1526 => "no partition takes the row",
        1644 => "a trigger of the table refuses it",
        1052 | 1054 | 1136 | 1142 | 1143 | 1146 | 1305 | 1370 | 1442 | 1449 | 1471 | 3105 => {
            "the table fails on it, and not on others"
        }
        _ if state.starts_with(b"23") => "a rule of the table refuses it",
        _ if state.starts_with(b"45") => "a trigger of the table refuses it",
        _ => "a value is not valid for the type of its column",
    };
    let place = match (column, text.rsplit_once("for key '")) {
        (Some(column), _) => format!("column `{column}`, "),
        (None, Some((_, key))) => format!("key `{}`, ", key.trim_end_matches('\'')),
        _ => String::new(),
    };
    format!("{words} ({place}error {code})")
}

/// Returns the column that an error names: `Data too long for column 'c' at row 1`, `… for column `d`.`t`.`c` at row 1`.
fn column(text: &str) -> Option<&str> {
    // A value may stand before it, and hold anything.
    let (_, rest) = text
        .rsplit_once("olumn ")
        .or_else(|| text.rsplit_once("Field "))?;
    let rest = rest.rsplit_once(" at row ").map_or(rest, |(rest, _)| rest);
    let ends = [" cannot be null", " doesn't have a default value"];
    let rest = ends
        .iter()
        .find_map(|end| rest.strip_suffix(end))
        .unwrap_or(rest);
    let name = rest.rsplit_once("`.`").map_or(rest, |(_, name)| name);
    let name = name.trim_matches(['\'', '`']);
    (!name.is_empty() && !name.contains(['\'', '`', ' '])).then_some(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_of_the_data_is_the_rows_and_none_of_the_server() {
        let said = |code, state: &[u8; 5]| said_again(code, *state, "words");
        for (code, state) in [
            (3150, b"22032"),
            (3151, b"22032"),
            (3157, b"22032"),
            (3903, b"22018"),
            (3957, b"23000"),
            (30_000, b"45000"),
        ] {
            let failure = failure(said(code, state), None);
            assert!(matches!(failure, Failure::Refused(_)), "{failure:?}");
        }
        for (code, state) in [
            (1205, b"HY000"),
            (1053, b"08S01"),
            (3024, b"HY000"),
            (1644, b"40001"),
        ] {
            let failure = failure(said(code, state), None);
            assert!(matches!(failure, Failure::Error(_)), "{failure:?}");
        }
    }

    #[test]
    fn columns_are_found_and_values_are_not_repeated() {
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
            assert_eq!(column(text), expected, "{text}");
        }
        let text = "Duplicate entry 'secret' for key 'users.email'";
        let reason = reason((1062, *b"23000"), text, None, None);
        assert!(
            reason.contains("`users.email`") && !reason.contains("secret"),
            "{reason}"
        );
    }
}
