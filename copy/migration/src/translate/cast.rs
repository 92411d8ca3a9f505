//! The user's own choice of a column's type.

use std::str::FromStr;

use crate::{
    schema::{DatabaseSchema, SchemaColumn, SchemaTable},
    session::{MigrationError, SchemaSession, text},
};

/// `SOURCE_TYPE=TYPE` or `TABLE.COLUMN=TYPE`, where the table may be `*`.
#[derive(Clone, Debug)]
pub struct TypeCast {
    argument: String,
    subject: CastSubject,
    pub(super) data_type: String,
}

#[derive(Clone, Debug)]
enum CastSubject {
    /// In lower case and without spaces.
    Type(String),
    /// The table's and the column's name, with a dot between.
    Column(String),
}

impl FromStr for TypeCast {
    type Err = MigrationError;

    fn from_str(argument: &str) -> Result<Self, MigrationError> {
        // The type becomes part of a statement.
        let is_type_char = |c: char| c.is_alphanumeric() || " _.,()[]".contains(c);
        let (subject, data_type) = argument
            .rsplit_once('=')
            .map(|(subject, data_type)| (subject.trim(), data_type.trim()))
            .filter(|(subject, data_type)| {
                !subject.is_empty() && !data_type.is_empty() && data_type.chars().all(is_type_char)
            })
            .ok_or_else(|| MigrationError::CastSyntax(argument.to_owned()))?;

        Ok(Self {
            argument: argument.to_owned(),
            subject: if subject.contains('.') {
                CastSubject::Column(subject.to_owned())
            } else {
                CastSubject::Type(compact(subject))
            },
            data_type: data_type.to_owned(),
        })
    }
}

impl TypeCast {
    /// Returns how exactly the cast names a column. A higher rank wins.
    fn rank(&self, table: &SchemaTable, column: &SchemaColumn) -> Option<u8> {
        let declared = column.data_type.to_lowercase();
        let (base, rest) = declared.split_once('(').unwrap_or((&declared, ""));
        let without_size = compact(&format!(
            "{base}{}",
            rest.rsplit(')').next().unwrap_or_default()
        ));

        let is_named = |name: &str, table: &str| {
            name.strip_prefix(&format!("{table}."))
                .is_some_and(|name| name.eq_ignore_ascii_case(&column.name))
        };

        match &self.subject {
            CastSubject::Column(name) if is_named(name, &table.name.name) => Some(4),
            CastSubject::Column(name) if is_named(name, "*") => Some(3),
            CastSubject::Type(name) if *name == compact(&declared) => Some(2),
            CastSubject::Type(name) if *name == without_size => Some(1),
            CastSubject::Type(name) if Some(&**name) == base.split(' ').next() => Some(0),
            _ => None,
        }
    }
}

fn compact(text: &str) -> String {
    text.to_lowercase().replace(' ', "")
}

/// Returns the cast that applies to a column. Of two that rank the same, the later wins.
pub(super) fn find<'a>(
    casts: &'a [TypeCast],
    table: &SchemaTable,
    column: &SchemaColumn,
) -> Option<&'a TypeCast> {
    casts
        .iter()
        .filter(|cast| cast.rank(table, column).is_some())
        .max_by_key(|cast| cast.rank(table, column))
}

/// Checks each cast, and spells its type as the target's catalog does.
pub(super) async fn resolve(
    casts: &[TypeCast],
    source: &DatabaseSchema,
    target: &mut dyn SchemaSession,
) -> Result<Vec<TypeCast>, MigrationError> {
    let mut resolved = casts.to_vec();
    for cast in &mut resolved {
        let is_used = source.tables.iter().any(|table| {
            table
                .columns
                .iter()
                .any(|column| cast.rank(table, column).is_some())
        });
        if !is_used {
            return Err(MigrationError::CastUnused(cast.argument.clone()));
        }

        // Before version 17, only a column reveals a type's modifier.
        let data_type = &cast.data_type;
        let query = format!(
            "SELECT '{data_type}'::regtype; CREATE TEMP TABLE hermod_cast (c {data_type}) ON COMMIT DROP; \
             SET LOCAL search_path = ''; SELECT format_type(atttypid, atttypmod) FROM pg_attribute \
             WHERE attrelid = 'pg_temp.hermod_cast'::regclass AND attname = 'c'"
        );
        let rows = target
            .run(&query)
            .await
            .map_err(|source| MigrationError::CastType {
                cast: cast.argument.clone(),
                source,
            })?;
        cast.data_type = rows.last().map_or_default(|row| text(row, 0).to_owned());
    }
    Ok(resolved)
}
