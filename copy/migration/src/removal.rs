//! Drops what an earlier migration created, so that another can start over.

use crate::{
    plan::{MigrationPlan, MigrationStage, ObjectName, StepNeed},
    schema::{
        DatabaseEngine, DatabaseSchema, ObjectDefinition, SchemaObject, SchemaTable, TableName,
    },
    session::{MigrationError, SchemaSession, text},
    token::{backquote, quote_string},
};

/// Returns the plan that drops from `target` what `plan` creates. If that has only some of the
/// source's tables, the views and routines that do not depend on them stay. Its statements are in
/// [`MigrationStage::Tables`].
///
/// # Errors
/// Fails if that would take something else with it.
pub async fn removal_plan(
    session: &mut dyn SchemaSession,
    plan: &MigrationPlan,
    target: &DatabaseSchema,
) -> Result<MigrationPlan, MigrationError> {
    let tables: Vec<_> = plan
        .expected
        .tables
        .iter()
        .filter_map(|table| target.table(&table.name))
        .collect();

    // A type is dropped only if nothing uses it, and is created again with the tables.
    let is_partial = plan.is_partial();
    let objects: Vec<_> = target
        .objects
        .iter()
        .filter(|object| !is_partial || TYPE_KINDS.contains(&&*object.kind))
        .filter(|it| creates(plan, &it.kind, &it.name, None))
        .collect();
    let routines: Vec<_> = target
        .routines
        .iter()
        .filter(|routine| !is_partial && plan.expected.routines.contains(routine))
        .collect();

    let mut removal = MigrationPlan {
        engine: plan.engine,
        ..MigrationPlan::default()
    };
    if plan.engine == DatabaseEngine::Mysql {
        drop_from_mysql(&mut removal, &tables, &objects);
    } else {
        let relations = relations_of(&tables, &objects);
        ensure_no_dependents(session, plan, &relations).await?;
        drop_from_postgres(&mut removal, &relations, &routines, &objects);
    }
    Ok(removal)
}

/// Each kind comes before those that it is likely to use.
const TYPE_KINDS: [&str; 3] = ["type", "domain", "enum type"];

fn creates(plan: &MigrationPlan, kind: &str, name: &TableName, arguments: Option<&str>) -> bool {
    if matches!(kind, "table" | "foreign table") {
        return plan.expected.table(name).is_some();
    }
    if let Some(arguments) = arguments {
        let mut routines = plan.expected.routines.iter();
        return routines.any(|it| it.name == *name && it.definition == arguments);
    }
    let mut objects = plan.expected.objects.iter();
    objects.any(|it| it.kind == kind && it.name == *name)
}

/// Returns the kind and the name of each table and view.
fn relations_of<'a>(
    tables: &[&'a SchemaTable],
    objects: &[&'a SchemaObject],
) -> Vec<(&'a str, &'a TableName)> {
    let mut relations = Vec::new();
    for table in tables {
        let kind = if table.is_foreign {
            "foreign table"
        } else {
            "table"
        };
        relations.push((kind, &table.name));
    }
    for view in objects.iter().filter(|it| it.kind.ends_with("view")) {
        relations.push((&*view.kind, &view.name));
    }
    relations
}

/// I11: fails unless `plan` creates again all that PostgreSQL would drop with the relations.
async fn ensure_no_dependents(
    session: &mut dyn SchemaSession,
    plan: &MigrationPlan,
    relations: &[(&str, &TableName)],
) -> Result<(), MigrationError> {
    let names: Vec<_> = relations
        .iter()
        .map(|(_, name)| quote_string(&name.quoted()))
        .collect();
    let query = format!(
        "SET LOCAL search_path = ''; SET LOCAL jit = off;\n\
         WITH RECURSIVE dropped (relations) AS (SELECT ARRAY[{}]::regclass[]),\n{}",
        names.join(", "),
        include_str!("removal/dependents.sql")
    );

    let mut dependents = Vec::new();
    for row in session.run(&query).await? {
        let name = TableName::from((text(&row, 2).to_owned(), text(&row, 3).to_owned()));
        if !creates(plan, text(&row, 0), &name, row[4].as_deref()) {
            dependents.push(ObjectName::new(text(&row, 0), text(&row, 1)).to_string());
        }
    }
    if dependents.is_empty() {
        return Ok(());
    }
    Err(MigrationError::Dependent(dependents.join(", ")))
}

fn drop_from_postgres(
    removal: &mut MigrationPlan,
    relations: &[(&str, &TableName)],
    routines: &[&ObjectDefinition],
    objects: &[&SchemaObject],
) {
    let statements: Vec<_> = relations
        .iter()
        .map(|(kind, name)| {
            format!(
                "DROP {} IF EXISTS {} CASCADE;",
                kind.to_uppercase(),
                name.quoted()
            )
        })
        .collect();
    removal.push(
        MigrationStage::Tables,
        ObjectName::new("the earlier tables", ""),
        StepNeed::Essential,
        statements.join("\n"),
    );

    // One that something else uses is kept.
    let mut drop_if_unused = |keyword: &str, name: String| {
        removal.push(
            MigrationStage::Tables,
            ObjectName::new(keyword, &name),
            StepNeed::Portable,
            format!("DROP {keyword} IF EXISTS {name}"),
        );
    };
    for routine in routines {
        drop_if_unused(
            "ROUTINE",
            format!("{}({})", routine.name.quoted(), routine.definition),
        );
    }
    for kind in TYPE_KINDS {
        for object in objects.iter().filter(|object| object.kind == kind) {
            drop_if_unused("TYPE", object.name.quoted());
        }
    }
}

fn drop_from_mysql(
    removal: &mut MigrationPlan,
    tables: &[&SchemaTable],
    objects: &[&SchemaObject],
) {
    let objects = objects.iter().map(|object| (&*object.kind, &object.name));
    for (kind, name) in objects.chain(tables.iter().map(|table| ("table", &table.name))) {
        let sql = format!(
            "DROP {} IF EXISTS {}",
            kind.to_uppercase(),
            backquote(&name.name)
        );
        removal.push(
            MigrationStage::Tables,
            ObjectName::new(kind, name),
            StepNeed::Essential,
            sql,
        );
    }
    for step in &mut removal.steps {
        step.settings = vec!["foreign_key_checks = 0".to_owned()];
    }
}
