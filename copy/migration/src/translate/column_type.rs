//! Chooses the PostgreSQL type of a column.
//!
//! I12: a declaration does not always bound a column's values. SQLite enforces none, and MySQL's
//! `BOOLEAN` is a small integer. Such a column gets the first type that holds all its values.

use super::{
    Translation,
    cast::{self, TypeCast},
    name::NAME_BYTES_MAX,
};
use crate::{
    plan::ObjectName,
    schema::{DatabaseEngine, DatabaseSchema, SchemaColumn, SchemaTable},
    session::{MigrationError, SchemaSession, first_text},
    token::{TokenKind, backquote, tokenize},
};

/// SQLite allows 2,000 columns in a result.
const PROBES_MAX: usize = 500;

const NOT_INTEGER: &str = "typeof($) NOT IN ('integer', 'null')";
const NOT_NUMBER: &str = "typeof($) IN ('text', 'blob')";
const NOT_BOOLEAN: &str = "$ NOT IN (0, 1)";
const BLOB: &str = "typeof($) = 'blob'";

/// A column's type in PostgreSQL.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum TargetType {
    /// Spelled as `format_type` does.
    Named(String),
    /// The same, but the user's choice.
    Cast(String),
    Enum(Vec<String>),
}

/// A possible type, and the condition for a value that it cannot hold. `$` stands for the column.
type Candidate = (TargetType, Option<String>);

fn always(name: impl Into<String>) -> Candidate {
    (TargetType::Named(name.into()), None)
}

fn unless(name: impl Into<String>, misfit: impl Into<String>) -> Candidate {
    (TargetType::Named(name.into()), Some(misfit.into()))
}

/// A declaration such as `decimal(8,2) unsigned`.
struct DeclaredType {
    /// In lower case.
    text: String,
    base: String,
    sizes: Vec<u32>,
    labels: Vec<String>,
}

impl DeclaredType {
    fn parse(text: &str, engine: DatabaseEngine) -> Self {
        let tokens = tokenize(text, engine);
        let of_kind = |kind| {
            tokens
                .iter()
                .filter(move |it| it.kind == kind)
                .map(|it| &it.value)
        };
        Self {
            text: text.to_lowercase(),
            base: tokens.first().map_or_default(|it| it.value.to_lowercase()),
            sizes: of_kind(TokenKind::Number)
                .filter_map(|it| it.parse().ok())
                .collect(),
            labels: of_kind(TokenKind::String).cloned().collect(),
        }
    }

    /// Returns whether the text of such a column would become a JSON string, and not a document.
    /// MariaDB's `json` is another name for `longtext`.
    fn is_never_parsed(&self, engine: DatabaseEngine) -> bool {
        let is_string = ["char", "text", "binary", "blob"]
            .iter()
            .any(|suffix| self.base.ends_with(suffix));
        engine == DatabaseEngine::Mysql && is_string && self.base != "longtext"
    }

    /// Spells a type that has fractional seconds. MySQL has none unless they are declared.
    fn with_precision(&self, name: &str, zone: &str) -> String {
        match self.sizes.first() {
            Some(6..) => format!("{name} {zone} time zone"),
            digits => format!("{name}({}) {zone} time zone", digits.unwrap_or(&0)),
        }
    }
}

impl Translation<'_> {
    /// Returns the types of a table's columns.
    pub(super) async fn choose_types(
        &mut self,
        session: &mut dyn SchemaSession,
        table: &SchemaTable,
        casts: &[TypeCast],
    ) -> Result<Vec<TargetType>, MigrationError> {
        let mut candidates = Vec::new();
        let mut probes = Vec::new();
        for column in &table.columns {
            let options = match cast::find(casts, table, column) {
                Some(cast) => self.cast_candidates(table, column, &cast.data_type),
                None => self.candidates(table, column),
            };
            for misfit in options.iter().filter_map(|(_, misfit)| misfit.as_ref()) {
                probes.push(format!(
                    "max({})",
                    misfit.replace('$', &backquote(&column.name))
                ));
            }
            candidates.push(options);
        }

        let mut has_misfit = probe(session, table, &probes).await?.into_iter();
        let mut types = Vec::new();
        for (column, mut options) in table.columns.iter().zip(candidates) {
            let usual = options[0].0.clone();
            let offered = options.len();
            options.retain(|(_, misfit)| misfit.is_none() || has_misfit.next() != Some(true));

            if let TargetType::Cast(name) = &usual
                && options.len() < offered
            {
                let reason = format!(
                    "not all its values fit `{name}`, and `--cast` never rounds or trims one. Choose a wider type"
                );
                let object = ObjectName::within(&table.name, "column", &column.name);
                self.plan.obstacles.push(object.remark(reason));
            }

            let chosen = options.swap_remove(0).0;
            if let TargetType::Named(name) = &chosen
                && chosen != usual
                && !column.data_type.is_empty()
            {
                let reason = format!(
                    "it is `{name}`, because not all its values fit `{}`",
                    column.data_type
                );
                self.note_change(
                    ObjectName::within(&table.name, "column", &column.name),
                    reason,
                );
            }
            types.push(chosen);
        }
        Ok(types)
    }

    /// Returns the user's type, and before it the same with a condition if it may be too narrow.
    fn cast_candidates(
        &mut self,
        table: &SchemaTable,
        column: &SchemaColumn,
        name: &str,
    ) -> Vec<Candidate> {
        let engine = self.source.engine;
        if matches!(name, "json" | "jsonb")
            && DeclaredType::parse(&column.data_type, engine).is_never_parsed(engine)
        {
            let reason = format!(
                "`--cast` would store its text as JSON strings. Migrate it as text, and then run \
                 `ALTER TABLE … ALTER … TYPE {name} USING …::{name}`"
            );
            let object = ObjectName::within(&table.name, "column", &column.name);
            self.plan.obstacles.push(object.remark(reason));
        }

        let wanted = DeclaredType::parse(name, DatabaseEngine::Postgres);
        // SQLite rounds through a double, which holds only smaller numbers exactly.
        let number = |scale: u32, bounds: &str| {
            format!("(round($ + 0, {scale}) <> $ + 0 AND abs($ + 0.0) < 1e15) OR {bounds}")
        };
        let misfit = match (&*wanted.base, &wanted.sizes[..]) {
            // MySQL computes with more digits of a `float` than it prints.
            _ if column.data_type.starts_with("float") => None,
            ("numeric", [digits @ 1..=300, scale]) if scale <= digits => Some(number(
                *scale,
                &format!("abs($ + 0.0) >= 1e{}", digits - scale),
            )),
            ("smallint", _) => Some(number(0, "$ + 0 NOT BETWEEN -32768 AND 32767")),
            ("integer", _) => Some(number(0, "$ + 0 NOT BETWEEN -2147483648 AND 2147483647")),
            ("character", [length]) if engine == DatabaseEngine::Sqlite => {
                Some(format!("length($) > {length}"))
            }
            ("character", [length]) => Some(format!("char_length($) > {length}")),
            _ => None,
        };

        let cast = TargetType::Cast(name.to_owned());
        match misfit.filter(|_| !name.ends_with("[]")) {
            Some(misfit) => vec![(cast.clone(), Some(misfit)), (cast, None)],
            None => vec![(cast, None)],
        }
    }

    /// The last candidate has no condition.
    fn candidates(&self, table: &SchemaTable, column: &SchemaColumn) -> Vec<Candidate> {
        let engine = self.source.engine;
        let declared = DeclaredType::parse(&column.data_type, engine);
        let is_json = table.checks.iter().any(|check| {
            json_column(&check.expression, engine) == Some(column.name.to_lowercase())
        });

        let mut candidates = match &*declared.text {
            _ if (is_json && !declared.is_never_parsed(engine))
                || matches!(&*declared.base, "json" | "jsonb") =>
            {
                let invalid = match engine {
                    DatabaseEngine::Sqlite => {
                        "$ IS NOT NULL AND (typeof($) = 'blob' OR NOT json_valid($))"
                    }
                    _ => "$ IS NOT NULL AND NOT json_valid($)",
                };
                vec![unless("jsonb", invalid)]
            }
            // Django declares only its `UUIDField` and `GenericIPAddressField` as `char`.
            "char(32)" if self.is_django => vec![unless("uuid", "length($) <> 32")],
            "char(39)" if self.is_django => vec![unless("inet", "$ = ''")],
            _ => Vec::new(),
        };

        let zone = if self.is_django { "with" } else { "without" };
        if engine == DatabaseEngine::Mysql {
            candidates.extend(from_mysql(&declared, column.counter.is_some(), zone));
        } else if column.counter.is_some() {
            candidates.push(always("bigint"));
        } else {
            candidates.extend(from_sqlite(&declared, zone));
            candidates.extend([unless("text", BLOB), always("bytea")]);
        }
        candidates
    }
}

/// Returns whether each aggregate over a table is 1.
pub(super) async fn probe(
    session: &mut dyn SchemaSession,
    table: &SchemaTable,
    probes: &[String],
) -> Result<Vec<bool>, MigrationError> {
    let mut results = Vec::new();
    for probes in probes.chunks(PROBES_MAX) {
        let rows = session
            .run(&format!(
                "SELECT {} FROM {}",
                probes.join(", "),
                backquote(&table.name.name)
            ))
            .await?;
        results.extend((0..probes.len()).map(|at| first_text(&rows, at) == "1"));
    }
    Ok(results)
}

/// Returns the column of a check that only asks for valid JSON, which is how MariaDB and Django
/// declare a JSON column. The name is in lower case.
pub(super) fn json_column(check: &str, engine: DatabaseEngine) -> Option<String> {
    let mut tokens = tokenize(check, engine);
    tokens.retain(|token| !token.is_any(&["(", ")"]));
    let words: Vec<_> = tokens
        .iter()
        .map(|token| token.value.to_lowercase())
        .collect();
    let words: Vec<_> = words.iter().map(String::as_str).collect();
    match words[..] {
        ["json_valid", column] => Some(column.to_owned()),
        ["json_valid", column, "or", same, "is", "null"]
        | [same, "is", "null", "or", "json_valid", column]
            if column == same =>
        {
            Some(column.to_owned())
        }
        _ => None,
    }
}

fn from_mysql(declared: &DeclaredType, is_counter: bool, zone: &str) -> Vec<Candidate> {
    let is_unsigned = declared.text.contains("unsigned");
    let name = match (&*declared.base, &declared.sizes[..]) {
        ("tinyint", [1]) if !is_counter => {
            return vec![unless("boolean", NOT_BOOLEAN), always("smallint")];
        }
        ("time", _) => {
            let time = declared.with_precision("time", "without");
            return vec![
                unless(time, "$ < '00:00:00' OR $ > '24:00:00'"),
                always("interval"),
            ];
        }
        ("enum", _)
            if declared
                .labels
                .iter()
                .all(|label| label.len() <= NAME_BYTES_MAX) =>
        {
            // Without strict mode, MySQL stores an invalid label as number 0.
            let labels = TargetType::Enum(declared.labels.clone());
            return vec![(labels, Some("$ + 0 = 0".to_owned())), always("text")];
        }
        ("bit", [1]) => "boolean".to_owned(),
        ("bigint", _) if is_unsigned && !is_counter => "numeric(20,0)".to_owned(),
        ("bit", [64]) => "numeric(20,0)".to_owned(),
        ("smallint", _) if is_unsigned => "integer".to_owned(),
        ("int", _) if is_unsigned => "bigint".to_owned(),
        ("tinyint" | "smallint" | "year", _) => "smallint".to_owned(),
        ("mediumint" | "int", _) => "integer".to_owned(),
        ("bigint" | "bit", _) => "bigint".to_owned(),
        ("decimal", [digits, scale]) => format!("numeric({digits},{scale})"),
        ("float", _) => "real".to_owned(),
        ("double", _) => "double precision".to_owned(),
        // PostgreSQL's `char` would return the padding that MySQL removes.
        ("char" | "varchar", [length]) if *length > 0 => format!("character varying({length})"),
        ("char" | "varchar" | "enum" | "set" | "json", _) => "text".to_owned(),
        (base, _) if base.ends_with("text") => "text".to_owned(),
        ("datetime", _) => declared.with_precision("timestamp", zone),
        ("timestamp", _) => declared.with_precision("timestamp", "with"),
        ("date" | "uuid", _) => declared.base.clone(),
        ("inet4" | "inet6", _) => "inet".to_owned(),
        _ => "bytea".to_owned(),
    };
    vec![always(name)]
}

/// Source: SQLite manual, "Determination Of Column Affinity".
fn from_sqlite(declared: &DeclaredType, zone: &str) -> Vec<Candidate> {
    let has = |parts: &[&str]| parts.iter().any(|part| declared.text.contains(part));
    let not_time = "$ IS NOT NULL AND (typeof($) <> 'text' OR julianday($) IS NULL)";
    let number = unless("numeric", NOT_NUMBER);

    match (&*declared.base, &declared.sizes[..]) {
        ("bool" | "boolean", _) | ("tinyint", [1]) => {
            let misfit = "$ NOT IN (0, 1, 't', 'f', 'true', 'false')";
            vec![unless("boolean", misfit), unless("bigint", NOT_INTEGER)]
        }
        ("datetime" | "timestamp" | "timestamptz", _) => {
            let zoned = unless("timestamp with time zone", not_time);
            if zone == "with" || has(&["tz", "with time zone"]) {
                return vec![zoned, unless("bigint", NOT_INTEGER), number];
            }
            let has_offset = "$ GLOB '*:*Z' OR $ GLOB '*:*[+-][0-9][0-9]*'";
            let misfit = format!("{not_time} OR {has_offset}");
            vec![
                unless("timestamp without time zone", misfit),
                zoned,
                unless("bigint", NOT_INTEGER),
                number,
            ]
        }
        ("date", _) => vec![
            unless("date", "$ IS NOT date($)"),
            unless("timestamp without time zone", not_time),
            unless("bigint", NOT_INTEGER),
        ],
        ("time", _) => vec![unless(
            "time without time zone",
            "replace($, '2000-01-01 ', '') NOT GLOB '[0-2][0-9]:[0-5][0-9]*'",
        )],
        ("uuid", _) => vec![unless(
            "uuid",
            "$ IS NOT NULL AND (length(unhex($, '-')) IS NOT 16 OR $ NOT LIKE '________-____-____-____-%' OR $ <> lower($))",
        )],
        _ if has(&["int"]) => vec![unless("bigint", NOT_INTEGER), number],
        (_, [length @ 1..=10_485_760]) if has(&["char"]) => {
            let misfit = format!("{BLOB} OR length($) > {length}");
            vec![unless(format!("character varying({length})"), misfit)]
        }
        _ if has(&["char", "clob", "text"]) => Vec::new(),
        _ if has(&["blob", "binary"]) => vec![unless("bytea", "typeof($) NOT IN ('blob', 'null')")],
        _ if has(&["real", "floa", "doub"]) => vec![unless("double precision", NOT_NUMBER)],
        ("decimal" | "numeric", [digits @ 1..=1000, scale]) if scale <= digits => {
            let misfit = format!(
                "{NOT_NUMBER} OR round($, {scale}) <> $ OR abs($) >= 1e{}",
                digits - scale
            );
            vec![unless(format!("numeric({digits},{scale})"), misfit), number]
        }
        ("decimal" | "numeric" | "number" | "money", _) => vec![number],
        _ => vec![
            unless("text", "typeof($) NOT IN ('text', 'null')"),
            unless("bigint", NOT_INTEGER),
            number,
        ],
    }
}

/// Gives a referencing column its parent's type where PostgreSQL could not compare the two. `types`
/// has those of the source's tables.
pub(super) fn align_with_parents(source: &DatabaseSchema, types: &mut [Vec<TargetType>]) {
    let locate = |table: usize, name: &str| {
        let columns = &source.tables[table].columns;
        Some((
            table,
            columns
                .iter()
                .position(|it| it.name.eq_ignore_ascii_case(name))?,
        ))
    };
    let mut pairs = Vec::new();
    for (child, table) in source.tables.iter().enumerate() {
        for key in &table.foreign_keys {
            let parent = source.tables.iter().position(|it| it.name == key.parent);
            for (column, referenced) in key.columns.iter().zip(&key.parent_columns) {
                pairs.extend(
                    locate(child, column).zip(parent.and_then(|it| locate(it, referenced))),
                );
            }
        }
    }

    // A type passes along one key of a chain in each round.
    for _ in 0..pairs.len() {
        let mut has_changed = false;
        for (child, parent) in &pairs {
            let wanted = types[parent.0][parent.1].clone();
            let own = &mut types[child.0][child.1];
            if *own != wanted
                && follows(
                    own,
                    &wanted,
                    source.tables[child.0].columns[child.1].data_type.is_empty(),
                )
            {
                *own = wanted;
                has_changed = true;
            }
        }
        if !has_changed {
            break;
        }
    }
}

fn follows(own: &TargetType, parent: &TargetType, is_undeclared: bool) -> bool {
    match (own, parent) {
        (TargetType::Cast(_), _) => false,
        (_, TargetType::Cast(_)) => true,
        (TargetType::Named(own), TargetType::Named(parent)) => {
            is_undeclared || (parent == "bigint" && own.starts_with("numeric"))
        }
        _ => false,
    }
}
