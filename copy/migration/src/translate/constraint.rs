//! Translates a table's keys, indexes and checks.

use super::{
    Translation, column_type::json_column, expression, letter_case::is_citext, name::NameRegistry,
};
use crate::{
    plan::{MigrationStage, ObjectName},
    schema::{
        CheckConstraint, DatabaseEngine, ForeignKey, IndexMethod, IndexPart, IndexRole,
        SchemaIndex, SchemaTable,
    },
    session::MigrationError,
    token::quote_name,
};

impl Translation<'_> {
    pub(super) fn add_indexes(&mut self, original: &SchemaTable, table: &mut SchemaTable) {
        for source in &original.indexes {
            let object = || ObjectName::within(&original.name, source.role.noun(), &source.name);
            let Some(mut index) = self.translate_index(source, table) else {
                let reason = match &source.method {
                    IndexMethod::Other(method) => format!("it is a {method} index"),
                    _ => "its expression or condition does not carry over".to_owned(),
                };
                self.leave_out(object(), reason);
                continue;
            };

            let has_prefix = source.parts.iter().any(|part| part.prefix.is_some());
            let is_shortened =
                !identifies_rows(original, source) && shorten_long_parts(&mut index, source, table);
            let is_folded = self.options.ignores_case
                && !identifies_rows(original, source)
                && fold_nocase_parts(&mut index, source);
            if source.method == IndexMethod::FullText {
                self.note_change(
                    object(),
                    "it is a GIN index. Rewrite the queries that use MATCH",
                );
            } else if is_shortened {
                self.note_change(object(), "it takes values of any length, but may not serve the same queries. Check their plans");
            } else if has_prefix {
                self.note_change(
                    object(),
                    "it covers whole values, of at most about 2,700 bytes",
                );
            } else if !source.clauses.is_empty() && !is_folded {
                self.note_change(object(), format!("it lacks {}", source.clauses.join(", ")));
            }

            let wanted = match source.role {
                IndexRole::PrimaryKey => &format!("{}_pkey", table.name.name),
                _ => &source.name,
            };
            index.name = self.names.take(&table.name.name, wanted);
            let stage = match index.role {
                IndexRole::Plain => MigrationStage::Indexes,
                _ if identifies_rows(original, source) => MigrationStage::Tables,
                _ => MigrationStage::Constraints,
            };
            self.create_index(table, index, stage);

            if has_prefix && source.role != IndexRole::Plain {
                self.add_unique_prefix(source, table);
            }
        }
    }

    fn translate_index(&self, source: &SchemaIndex, table: &SchemaTable) -> Option<SchemaIndex> {
        let translate = |sql: &str| expression::translate(sql, self.source.engine, table);
        let mut index = SchemaIndex {
            role: source.role,
            ..SchemaIndex::default()
        };

        match source.method {
            IndexMethod::Btree => {}
            IndexMethod::FullText => {
                let columns: Vec<_> = source
                    .parts
                    .iter()
                    .map(|part| format!("coalesce({}, '')", quote_name(&part.text)))
                    .collect();
                let vector = format!("to_tsvector('simple', {})", columns.join(" || ' ' || "));
                index.method = IndexMethod::Other("gin".to_owned());
                index.parts.push(IndexPart::expression(vector));
                return Some(index);
            }
            IndexMethod::Other(_) => return None,
        }

        for part in &source.parts {
            let mut copy = if part.is_expression {
                IndexPart::expression(translate(&part.text)?)
            } else {
                IndexPart::column(&part.text)
            };
            copy.is_descending = part.is_descending && source.role != IndexRole::PrimaryKey;
            // A constraint can have neither.
            if index.role == IndexRole::UniqueConstraint
                && (copy.is_expression || copy.is_descending)
            {
                index.role = IndexRole::UniqueIndex;
            }
            index.parts.push(copy);
        }
        if let Some(predicate) = &source.predicate {
            index.predicate = Some(translate(predicate)?);
        }
        Some(index)
    }

    /// The index on whole values serves lookups, and this one refuses what MySQL's refuses.
    fn add_unique_prefix(&mut self, source: &SchemaIndex, table: &mut SchemaTable) {
        let parts = source
            .parts
            .iter()
            .filter(|part| !part.is_expression)
            .map(|part| bounded_part(part, table));
        let index = SchemaIndex {
            name: self
                .names
                .take(&table.name.name, &format!("{}_prefix", source.name)),
            role: IndexRole::UniqueIndex,
            parts: parts.collect(),
            ..SchemaIndex::default()
        };
        self.create_index(table, index, MigrationStage::Constraints);
    }

    pub(super) fn add_checks(&mut self, original: &SchemaTable, table: &mut SchemaTable) {
        let engine = self.source.engine;
        for source in &original.checks {
            let json = json_column(&source.expression, engine);
            if json
                .and_then(|name| table.column(&name))
                .is_some_and(|it| it.data_type.starts_with("json"))
            {
                continue;
            }

            let translated = expression::translate(&source.expression, engine, table);
            let Some(expression) = translated.filter(|_| !source.is_not_valid) else {
                let object = ObjectName::within(&original.name, "check", &source.name);
                self.leave_out(object, &source.expression);
                continue;
            };
            if self.may_differ_later(&source.expression, original, table) {
                self.note_change(
                    ObjectName::within(&original.name, "check", &source.name),
                    "it may judge new rows differently, for example by their case. Review it",
                );
            }

            let check = CheckConstraint {
                name: constraint_name(table, &source.name),
                expression,
                is_not_valid: false,
            };
            self.create_check(table, check);
        }
    }

    pub(super) fn add_foreign_keys(
        &mut self,
        original: &SchemaTable,
        table: &mut SchemaTable,
    ) -> Result<(), MigrationError> {
        let spell = |table: &SchemaTable, names: &[String]| {
            names
                .iter()
                .map(|name| Some(table.column(name)?.name.clone()))
                .collect::<Option<Vec<_>>>()
        };

        for source in &original.foreign_keys {
            let parent_columns = self
                .source
                .table(&source.parent)
                .and_then(|parent| spell(parent, &source.parent_columns))
                .filter(|columns| !columns.is_empty());
            let Some((columns, parent_columns)) =
                spell(original, &source.columns).zip(parent_columns)
            else {
                let object = ObjectName::within(&original.name, "foreign key", &source.name);
                self.leave_out(
                    object,
                    format!(
                        "it references `{}`, whose key is not migrated",
                        source.parent
                    ),
                );
                continue;
            };

            // With PostgreSQL, Django writes and deletes related rows in any order.
            let is_deferred = source.is_deferred
                || (self.is_django && self.source.engine == DatabaseEngine::Mysql);
            let key = ForeignKey {
                name: constraint_name(table, &source.name),
                columns,
                parent: self.target_of(&source.parent)?,
                parent_columns,
                is_deferrable: is_deferred,
                is_deferred,
                ..source.clone()
            };
            self.create_foreign_key(table, key);
        }
        Ok(())
    }
}

/// An entry of a B-tree has at most about 2,700 bytes, and a character up to four.
const INDEXED_CHARS_MAX: u32 = 670;

/// Returns whether a part of a MySQL index can have values that are too long for a B-tree.
fn is_long(part: &IndexPart, table: &SchemaTable) -> bool {
    let data_type = table
        .column(&part.text)
        .map_or("", |column| &column.data_type);
    let length = data_type
        .strip_prefix("character varying(")
        .and_then(|rest| rest.trim_end_matches(')').parse().ok());
    let is_unlimited = matches!(data_type, "text" | "bytea") || is_citext(data_type);
    part.prefix.is_some() && (is_unlimited || length > Some(INDEXED_CHARS_MAX))
}

/// Returns what MySQL indexes of a column.
fn bounded_part(part: &IndexPart, table: &SchemaTable) -> IndexPart {
    let Some(length) = part.prefix else {
        return IndexPart::column(&part.text);
    };

    let prefix = format!("substr({}, 1, {length})", quote_name(&part.text));
    let ignores_case = table
        .column(&part.text)
        .is_some_and(|column| is_citext(&column.data_type));
    IndexPart::expression(if ignores_case {
        format!("lower({prefix})")
    } else {
        prefix
    })
}

/// Makes an index on a prefix take long values, and returns whether that was needed. It is then not unique.
fn shorten_long_parts(index: &mut SchemaIndex, source: &SchemaIndex, table: &SchemaTable) -> bool {
    if !source.parts.iter().any(|part| is_long(part, table)) {
        return false;
    }

    index.role = IndexRole::Plain;
    if let [only] = &mut index.parts[..]
        && let Some(method) = unlimited_method(only, source.role, table)
    {
        only.is_descending = false;
        index.method = IndexMethod::Other(method.to_owned());
        return true;
    }

    for (part, original) in index.parts.iter_mut().zip(&source.parts) {
        if is_long(original, table) {
            *part = bounded_part(original, table);
        }
    }
    true
}

/// Returns an index method for values of any length. A hash index is very slow with many equal ones.
fn unlimited_method(
    part: &IndexPart,
    role: IndexRole,
    table: &SchemaTable,
) -> Option<&'static str> {
    if role != IndexRole::Plain {
        return Some("hash");
    }

    let data_type = &table.column(&part.text)?.data_type;
    (data_type != "bytea" && !is_citext(data_type)).then_some("spgist")
}

/// Makes an index ignore case if SQLite's has `COLLATE NOCASE` for each part, and returns whether it has.
fn fold_nocase_parts(index: &mut SchemaIndex, source: &SchemaIndex) -> bool {
    let count = source
        .clauses
        .iter()
        .filter(|clause| clause.eq_ignore_ascii_case("COLLATE NOCASE"))
        .count();
    if count < source.parts.len() {
        return false;
    }

    for part in &mut index.parts {
        let value = if part.is_expression {
            part.text.clone()
        } else {
            quote_name(&part.text)
        };
        *part = IndexPart::expression(format!("lower({value})"));
    }
    if index.role == IndexRole::UniqueConstraint {
        index.role = IndexRole::UniqueIndex;
    }
    true
}

/// Without a primary key, a source identifies rows by a unique key whose columns are never NULL.
fn identifies_rows(table: &SchemaTable, index: &SchemaIndex) -> bool {
    let is_required = |part: &IndexPart| table.column(&part.text).is_some_and(|it| it.is_not_null);
    index.role == IndexRole::PrimaryKey
        || (table.primary_key().is_none()
            && index.is_candidate_key()
            && index.parts.iter().all(is_required))
}

/// Returns a name that no other constraint of the table has.
pub(super) fn constraint_name(table: &SchemaTable, wanted: &str) -> String {
    let mut names = NameRegistry::default();
    let indexes = table
        .indexes
        .iter()
        .filter(|index| index.role != IndexRole::Plain);
    let taken = (indexes.map(|index| &index.name))
        .chain(table.checks.iter().map(|check| &check.name))
        .chain(table.foreign_keys.iter().map(|key| &key.name));
    for name in taken {
        names.take("", name);
    }
    names.take(&table.name.name, wanted)
}
