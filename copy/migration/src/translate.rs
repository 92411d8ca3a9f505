//! Plans a migration from MySQL or SQLite to PostgreSQL.
//!
//! The source's schema becomes the PostgreSQL schema that the target should have. Both the DDL and
//! the final comparison follow from that.

mod cast;
mod column;
mod column_type;
mod constraint;
mod ddl;
mod expression;
mod generated;
mod letter_case;
mod name;
mod nullable_key;
mod unfit_values;
mod zero_date;

use std::collections::BTreeSet;

use crate::{
    plan::{MigrationPlan, ObjectName},
    schema::{DatabaseEngine, DatabaseSchema, SchemaTable, TableName},
    session::{MigrationError, SchemaSession},
};
pub use cast::TypeCast;
use name::NameRegistry;

/// The user's choices for a translation.
#[expect(clippy::struct_excessive_bools, reason = "independent choices")]
pub struct TranslationOptions<'a> {
    /// The types that replace the usual ones.
    pub casts: &'a [TypeCast],
    /// Whether the rows get NULL for a value that PostgreSQL cannot hold.
    pub replaces_values: bool,
    /// Whether to search the source for such values first.
    pub checks_values: bool,
    /// Whether keys that ignore case go on doing so.
    pub ignores_case: bool,
    /// Whether the names of columns, indexes and constraints become lower case.
    pub folds_names: bool,
    /// Returns the target of a table. An empty schema stands for the default one.
    pub target_of: &'a (dyn Fn(&str) -> TableName + Sync),
}

/// The state of one translation.
struct Translation<'a> {
    source: &'a DatabaseSchema,
    options: &'a TranslationOptions<'a>,
    default_schema: Option<&'a str>,
    /// Django's columns have other types in PostgreSQL than their declarations suggest.
    is_django: bool,
    names: NameRegistry,
    plan: MigrationPlan,
}

/// Plans the selected tables of `source`. Its values are read where they decide a column's type.
pub async fn translate(
    (source_session, source): (&mut dyn SchemaSession, &DatabaseSchema),
    (target_session, target): (&mut dyn SchemaSession, &DatabaseSchema),
    options: &TranslationOptions<'_>,
) -> Result<MigrationPlan, MigrationError> {
    let mut plan = MigrationPlan::default();
    let mut loadable = plan.leave_out_links(source.clone());
    if options.folds_names {
        letter_case::fold_names(&mut loadable);
    }
    nullable_key::make_unique_keys(source_session, &mut loadable, &mut plan).await?;
    let source = &loadable;

    let casts = cast::resolve(options.casts, source, target_session).await?;
    let mut all_names = source
        .tables
        .iter()
        .map(|table| &table.name)
        .chain(&source.unselected);
    let mut translation = Translation {
        source,
        options,
        default_schema: target.default_schema.as_deref(),
        is_django: all_names.any(|table| table.name == "django_migrations"),
        names: NameRegistry::default(),
        plan,
    };

    let mut tables = translation.name_tables()?;
    translation.create_schemas(&tables);

    let mut types = Vec::new();
    for table in &source.tables {
        types.push(
            translation
                .choose_types(source_session, table, &casts)
                .await?,
        );
    }
    column_type::align_with_parents(source, &mut types);
    let lengths = if options.ignores_case {
        translation.use_citext(target_session, &mut types).await?
    } else {
        Vec::new()
    };

    for ((original, table), types) in source.tables.iter().zip(&mut tables).zip(types) {
        let replaces_values = options.replaces_values && source.engine == DatabaseEngine::Mysql;
        let nullable =
            zero_date::columns_needing_null(source_session, original, replaces_values).await?;
        translation.add_columns(original, table, types, &nullable)?;
        translation.add_indexes(original, table);
        translation.add_checks(original, table);
        translation.add_generated_columns(original, table);
        translation.list_case_sensitive_keys(original, table);
        if options.checks_values && !options.replaces_values {
            translation
                .find_unfit_values(source_session, original, table)
                .await?;
        }
    }
    for (table, column, length) in lengths {
        translation.limit_length(&mut tables[table], &column, &length);
    }
    for (original, table) in source.tables.iter().zip(&mut tables) {
        translation.add_foreign_keys(original, table)?;
        translation.finish_table(original, table);
    }
    translation.list_remarks();

    let mut plan = translation.plan;
    plan.list_hidden(source);
    plan.expected.tables = tables;
    plan.is_translated = true;
    Ok(plan)
}

impl Translation<'_> {
    /// Returns the target's tables, which have no columns yet.
    fn name_tables(&mut self) -> Result<Vec<SchemaTable>, MigrationError> {
        let mut taken = BTreeSet::new();
        let mut tables = Vec::new();
        for table in &self.source.tables {
            let name = self.target_of(&table.name)?;
            self.names.reserve(&name.name)?;
            if !taken.insert(name.clone()) {
                self.plan
                    .obstacles
                    .push(ObjectName::new("table", &table.name).remark(format!(
                        "another table also becomes `{name}`. Rename one, or leave it out"
                    )));
            }
            tables.push(SchemaTable {
                name,
                comment: table.comment.clone(),
                ..SchemaTable::default()
            });
        }
        Ok(tables)
    }

    fn target_of(&self, table: &TableName) -> Result<TableName, MigrationError> {
        let mut name = (self.options.target_of)(&table.name);
        if name.schema.is_empty() {
            self.default_schema
                .ok_or(MigrationError::NoTargetSchema)?
                .clone_into(&mut name.schema);
        }
        Ok(name)
    }

    fn leave_out(&mut self, object: ObjectName, reason: impl Into<String>) {
        self.plan.left_out.push(object.remark(reason));
    }

    fn note_change(&mut self, object: ObjectName, reason: impl Into<String>) {
        self.plan.changed.push(object.remark(reason));
    }

    fn list_remarks(&mut self) {
        let source = self.source;
        for table in &source.tables {
            for property in &table.traits {
                self.leave_out(ObjectName::within(&table.name, property, ""), "");
            }
        }
        for object in &source.objects {
            let reason = match &*object.kind {
                "virtual table" => "only its rows are copied, to a plain table",
                _ => "rewrite it for PostgreSQL",
            };
            self.leave_out(ObjectName::of(object), reason);
        }

        if source.engine == DatabaseEngine::Mysql {
            let collations: BTreeSet<_> = source
                .tables
                .iter()
                .flat_map(|table| &table.columns)
                .filter_map(|column| column.collation.as_ref())
                .filter(|collation| collation.ends_with("_ci"))
                .collect();
            for collation in collations {
                let reason = if self.options.ignores_case {
                    "only the columns of keys and indexes ignore case, and none ignores accents"
                } else {
                    "PostgreSQL tells upper from lower case, also in unique keys"
                };
                self.leave_out(ObjectName::new("collation", collation), reason);
            }
        }
        if self.is_django {
            self.note_change(
                ObjectName::new("Django's columns", ""),
                "they get the types that Django uses in PostgreSQL, except that a `DurationField` stays \
                 a number; times are read as UTC",
            );
        }
    }
}
