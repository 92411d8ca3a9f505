//! Splits the script that `pg_dump` prints into its entries.

/// The settings of a script that affect what its statements mean.
const KEPT_SETTINGS: [&str; 5] = [
    "standard_conforming_strings",
    "check_function_bodies",
    "xmloption",
    "default_table_access_method",
    "row_security",
];

/// One object of a dump.
#[derive(Debug, Default)]
pub(super) struct DumpEntry {
    /// `pg_dump`'s name for the kind of object, such as `FK CONSTRAINT`.
    pub(super) kind: String,
    /// Empty if the object is in no schema.
    pub(super) schema: String,
    /// For a constraint or trigger, the table's name and its own, with a space between.
    pub(super) name: String,
    pub(super) tablespace: Option<String>,
    /// The assignments that are in effect.
    pub(super) settings: Vec<String>,
    pub(super) sql: String,
}

/// What is still open at the end of a line.
#[derive(Default)]
struct ScriptLexer {
    /// The text that closes the open quote.
    closer: Option<String>,
    /// Whether a backslash escapes in the open quote.
    has_escapes: bool,
    /// Whether it does so in every string.
    is_nonstandard: bool,
    is_in_statement: bool,
}

/// Returns the entries of a script. The body of a function may have lines that look like a header.
pub(super) fn split_entries(script: &str) -> Vec<DumpEntry> {
    let mut entries: Vec<DumpEntry> = Vec::new();
    let mut settings = vec!["search_path = ''".to_owned()];
    let mut lexer = ScriptLexer::default();

    for line in script.split_inclusive('\n') {
        if !lexer.is_in_statement {
            if let Some(mut entry) = parse_header(line.trim_end_matches('\n')) {
                entry.settings.clone_from(&settings);
                entries.push(entry);
            }
            if let Some(setting) = line.strip_prefix("SET ") {
                let setting = setting.trim_end().trim_end_matches(';');
                lexer.is_nonstandard |= setting == "standard_conforming_strings = off";
                if let Some(name) = KEPT_SETTINGS
                    .iter()
                    .find(|name| setting.starts_with(**name))
                {
                    settings.retain(|earlier| !earlier.starts_with(name));
                    settings.push(setting.to_owned());
                }
                continue;
            }
            // A backslash starts a command for `psql`.
            if line.starts_with("--") || line.starts_with('\\') || line.trim().is_empty() {
                continue;
            }
        }

        lexer.read(line);
        if let Some(entry) = entries.last_mut() {
            entry.sql.push_str(line);
        }
    }
    entries.retain(|entry| !entry.sql.is_empty());
    entries
}

fn parse_header(line: &str) -> Option<DumpEntry> {
    let (name, rest) = line.strip_prefix("-- Name: ")?.rsplit_once("; Type: ")?;
    let (kind, rest) = rest.split_once("; Schema: ")?;
    let (schema, rest) = rest.rsplit_once("; Owner: ")?;
    Some(DumpEntry {
        kind: kind.to_owned(),
        schema: if schema == "-" { "" } else { schema }.to_owned(),
        name: name.to_owned(),
        tablespace: rest
            .split_once("; Tablespace: ")
            .map(|(_, name)| name.to_owned()),
        ..DumpEntry::default()
    })
}

impl ScriptLexer {
    fn read(&mut self, line: &str) {
        let is_word = |c: char| c.is_alphanumeric() || c == '_' || c == '$';

        let mut rest = line;
        while let Some(first) = rest.chars().next() {
            let before = &line[..line.len() - rest.len()];
            let mut length = first.len_utf8();
            match &self.closer {
                Some(closer) if rest.starts_with(closer) => {
                    length = closer.len();
                    self.closer = None;
                }
                Some(_) if first == '\\' && self.has_escapes => {
                    length += rest[1..].chars().next().map_or(0, char::len_utf8);
                }
                None if rest.starts_with("--") => return,
                None if first == '\'' || first == '"' => {
                    // After a doubled quote, the same string continues.
                    if !before.ends_with('\'') {
                        self.has_escapes =
                            first == '\'' && (self.is_nonstandard || before.ends_with('E'));
                    }
                    self.closer = Some(first.to_string());
                }
                None if first == '$' && !before.ends_with(is_word) => {
                    let tag = rest[1..].split_once('$').map(|(tag, _)| tag);
                    if let Some(tag) = tag.filter(|tag| tag.chars().all(is_word)) {
                        length = tag.len() + 2;
                        self.has_escapes = false;
                        self.closer = Some(rest[..length].to_owned());
                    }
                }
                _ => {}
            }
            if !first.is_whitespace() {
                self.is_in_statement = self.closer.is_some() || first != ';';
            }
            rest = &rest[length..];
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quoted_text_is_never_taken_for_a_header_or_a_setting() {
        let body = "CREATE FUNCTION f() AS $_$ $$ a;\n\n-- Name: x; Type: TABLE; Schema: s; Owner: -\nSET xmloption = b;\n$_$;\n";
        let comment = "COMMENT ON t IS E'it''s \\';\n-- c\n';\n";
        let script = format!(
            "\\restrict a\nSET lock_timeout = 0;\nSET xmloption = content;\n\
             -- Name: f(); Type: FUNCTION; Schema: s; Owner: -\n--\n\n{body}\n\
             -- Name: t; Type: COMMENT; Schema: -; Owner: -; Tablespace: fast\n{comment}\\unrestrict a\n"
        );

        let entries = split_entries(&script);

        let statements: Vec<_> = entries.iter().map(|entry| &*entry.sql).collect();
        assert_eq!(statements, [body, comment]);
        assert_eq!(
            entries[1].settings,
            ["search_path = ''", "xmloption = content"]
        );
        assert_eq!(entries[1].tablespace.as_deref(), Some("fast"));
    }
}
