//! Table names and table name templates.

use std::fmt;

use hermod_sdk::{
    Message,
    internal::{Release, StringSyntax},
};

/// A case-preserving table name with an optional schema, which MySQL calls a database.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct SqlTableName {
    /// The schema, if the name is qualified.
    pub schema: Option<String>,
    /// The table's name, unquoted.
    pub table: String,
}

/// Formats the name for display, without quoting.
impl fmt::Display for SqlTableName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.schema {
            Some(schema) => write!(f, "{schema}.{}", self.table),
            None => f.write_str(&self.table),
        }
    }
}

impl SqlTableName {
    /// Returns the name quoted for use in SQL.
    pub fn quoted(&self, quote: impl Fn(&str) -> String) -> String {
        match &self.schema {
            Some(schema) => format!("{}.{}", quote(schema), quote(&self.table)),
            None => quote(&self.table),
        }
    }
}

/// The name of a target table, optionally with placeholders that are filled from the message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TableNameTemplate {
    schema: Option<String>,
    table: String,
}

impl TableNameTemplate {
    /// The placeholders that are filled from the message.
    pub const SYNTAX: [StringSyntax; 4] = [
        StringSyntax::literal("{database}", Release::V0_2),
        StringSyntax::literal("{schema}", Release::V0_2),
        StringSyntax::literal("{table}", Release::V0_2),
        StringSyntax::literal("{table:lower}", Release::V0_5),
    ];

    /// Parses `table` or `schema.table`. Parts that contain dots must be double-quoted.
    pub fn parse(text: &str) -> Result<Self, String> {
        let invalid_name = || {
            format!(
                "`{text}` is not a valid table name. Use `table` or `schema.table`, and \
                 double-quote parts that contain dots. `{{schema}}` and `{{table}}` are replaced \
                 with values from the message"
            )
        };
        let (first, rest) = split_identifier(text).ok_or_else(invalid_name)?;
        let template = match rest.strip_prefix('.').map(split_identifier) {
            None if rest.is_empty() => Self {
                schema: None,
                table: first,
            },
            Some(Some((table, ""))) => Self {
                schema: Some(first),
                table,
            },
            _ => return Err(invalid_name()),
        };
        let parts = template.schema.iter().chain([&template.table]);
        for part in parts {
            let rest = Self::SYNTAX.iter().fold(part.clone(), |rest, placeholder| {
                rest.replace(&*placeholder.name, "")
            });
            if rest.contains(['{', '}']) {
                return Err(format!(
                    "`{part}` contains an unknown placeholder; the supported ones are `{}`",
                    Self::SYNTAX
                        .map(|placeholder| placeholder.name)
                        .join("`, `")
                ));
            }
        }
        Ok(template)
    }

    /// Returns whether all messages go to the same table.
    pub fn is_fixed(&self) -> bool {
        let mut parts = self.schema.iter().chain([&self.table]);
        !parts.any(|part| part.contains('{'))
    }

    /// Returns the table name if it has no placeholders.
    pub fn fixed(&self) -> Option<SqlTableName> {
        self.is_fixed().then(|| SqlTableName {
            schema: self.schema.clone(),
            table: self.table.clone(),
        })
    }

    /// Returns whether differently named source tables map to different target tables.
    pub(crate) fn has_table(&self) -> bool {
        let mut parts = self.schema.iter().chain([&self.table]);
        parts.any(|part| part.contains("{table"))
    }

    /// Returns whether tables of different source schemas map to different target tables.
    pub(crate) fn has_source_schema(&self) -> bool {
        let mut parts = self.schema.iter().chain([&self.table]);
        parts.any(|part| part.contains("{schema}"))
    }

    /// Returns whether the name has a schema.
    pub fn has_schema(&self) -> bool {
        self.schema.is_some()
    }

    /// Returns the schema of all target tables, if it is fixed.
    pub fn schema(&self) -> Option<&str> {
        self.schema
            .as_deref()
            .filter(|schema| !schema.contains('{'))
    }

    /// Returns whether some message could be written to a table, ignoring text between placeholders.
    pub fn may_name(&self, name: &SqlTableName) -> bool {
        let schemas = self.schema.as_deref().zip(name.schema.as_deref());
        may_render(&self.table, &name.table)
            && schemas.is_none_or(|(part, schema)| may_render(part, schema))
    }

    /// Renders the table name for a message.
    pub fn render(&self, message: &Message) -> Result<SqlTableName, String> {
        let render = |part: &String| {
            let values = [
                &*message.database,
                &*message.schema,
                &*message.table,
                &message.table.to_ascii_lowercase(),
            ];
            let substitutions = Self::SYNTAX.into_iter().zip(values);
            substitutions.fold(part.clone(), |part, (placeholder, value)| {
                part.replace(&*placeholder.name, value)
            })
        };
        let table = render(&self.table);
        if table.is_empty() {
            return Err(
                "the message has no source table name. Set `table` to a fixed name".to_owned(),
            );
        }
        // Sources without schemas use the database's default schema.
        let schema = self
            .schema
            .as_ref()
            .map(render)
            .filter(|schema| !schema.is_empty());
        Ok(SqlTableName { schema, table })
    }
}

fn may_render(part: &str, name: &str) -> bool {
    match (part.split_once('{'), part.rsplit_once('}')) {
        (Some((prefix, _)), Some((_, suffix))) => {
            name.starts_with(prefix) && name.ends_with(suffix)
        }
        _ => part == name,
    }
}

/// Splits the first identifier off a dotted name.
pub fn split_identifier(text: &str) -> Option<(String, &str)> {
    let Some(quoted) = text.strip_prefix('"') else {
        let end = text.find('.').unwrap_or(text.len());
        let name = &text[..end];
        let is_plain = !name.is_empty() && !name.contains(['"', '\0']) && name.trim() == name;
        return is_plain.then(|| (name.to_owned(), &text[end..]));
    };
    let mut name = String::new();
    let mut rest = quoted;
    loop {
        let end = rest.find('"')?;
        name.push_str(&rest[..end]);
        rest = &rest[end + 1..];
        match rest.strip_prefix('"') {
            Some(after_quote) => {
                name.push('"');
                rest = after_quote;
            }
            None => return (!name.is_empty() && !name.contains('\0')).then_some((name, rest)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn message(schema: &str, table: &str) -> Message {
        let mut message = Message::new("1", "").with_table(table.to_owned());
        message.schema = schema.to_owned().into();
        message
    }

    #[test]
    fn fills_placeholders_from_message() {
        for (template, schema, table, expected) in [
            ("{schema}.{table}", "shop", "orders", "shop.orders"),
            ("{schema}.{table}", "", "orders", "orders"),
            ("copy.{schema}_{table}", "shop", "a.b", "copy.shop_a.b"),
            ("public.orders", "shop", "lines", "public.orders"),
        ] {
            let template = TableNameTemplate::parse(template).unwrap();
            let name = template.render(&message(schema, table)).unwrap();
            assert_eq!(name.to_string(), expected);
        }
        let template = TableNameTemplate::parse("{table}").unwrap();
        assert!(template.render(&message("shop", "")).is_err());
    }

    #[test]
    fn rejects_invalid_names_and_unknown_placeholders() {
        for text in ["", "a.b.c", "{tabel}", "a.{schema", "a."] {
            assert!(TableNameTemplate::parse(text).is_err(), "{text}");
        }
        assert!(TableNameTemplate::parse("a.b").unwrap().is_fixed());
        assert!(!TableNameTemplate::parse("{schema}.b").unwrap().is_fixed());
    }
}
