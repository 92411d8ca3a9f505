//! Shows Viewers which tables and columns a schema change concerns.
//!
//! The description of a change may go on to quote a default value or a database's error. Only its
//! beginning is shown, as far as it consists of known phrases, so no quoted text is reached (I10).

/// Phrases in which `*` stands for a name. A phrase precedes those that it begins with.
const PHRASES: &[&str] = &[
    "column `*` was added with a default",
    "column `*` was added",
    "column `*` was altered",
    "column `*` was dropped",
    "column `*` was redefined",
    "column `*` was renamed to `*`",
    "column `*` was rewritten",
    "column `*` was widened",
    "column `*` became `NOT NULL`",
    "column `*` became nullable",
    "column `*` changed",
    "the character set of column `*` changed",
    "the type of column `*` changed",
    "the type or expression of column `*` was altered",
    "table `*` was altered to add column `*`",
    "table `*` was altered to change the type of column `*`",
    "table `*` was altered to rename column `*` to `*`",
    "table `*` was altered to widen column `*`",
    "table `*` was altered",
    "the table was added",
    "the table was created",
    "the table was dropped",
    "the table was renamed to `*`",
    "the table is snapshotted again",
    "it is snapshotted",
    "the source no longer lists the table",
];

/// Returns the beginning of a description that holds only names, or `None` if there is none.
pub(super) fn names_only(description: &str) -> Option<String> {
    let mut rest = strip_phrase(description, "sink `*`: ").unwrap_or(description);
    let mut shown = None;
    while let Some(after) = PHRASES.iter().find_map(|phrase| strip_phrase(rest, phrase)) {
        shown = description.strip_suffix(after);
        match after
            .strip_prefix(", ")
            .or_else(|| after.strip_prefix("; "))
        {
            Some(next) => rest = next,
            None => break,
        }
    }
    shown.map(str::to_owned)
}

fn strip_phrase<'a>(text: &'a str, phrase: &str) -> Option<&'a str> {
    let mut literals = phrase.split('*');
    let mut rest = text.strip_prefix(literals.next()?)?;
    for literal in literals {
        rest = rest[rest.find('`')?..].strip_prefix(literal)?;
    }
    Some(rest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn i10_names_are_shown_and_values_are_not() {
        let names = "column `a` was renamed to `b`, column `c` was dropped";
        for (description, expected) in [
            (names, Some(names)),
            (
                "column `a` changed from `enum('PRIVATE')` to `text`",
                Some("column `a` changed"),
            ),
            (
                "sink `s`: column `a` was added as 'x, column `PRIVATE` was added'",
                Some("sink `s`: column `a` was added"),
            ),
            ("sink `s`: invalid value: column `PRIVATE` was added", None),
        ] {
            assert_eq!(names_only(description).as_deref(), expected);
        }
    }
}
