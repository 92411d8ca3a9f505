//! Plans a load into tables that an application has created itself.

use crate::{
    plan::{MigrationPlan, MigrationStage, ObjectName, StepNeed},
    schema::{DatabaseEngine, DatabaseSchema, SchemaTable, TableName},
    token::{quote_name, quote_string},
};

/// Checks that the target has each table and column. The plan changes no definition.
/// `target_of` names a table's target, where an empty schema stands for the default one.
pub fn plan_data_only(
    source: &DatabaseSchema,
    target: &DatabaseSchema,
    target_of: &dyn Fn(&TableName) -> TableName,
) -> MigrationPlan {
    let mut plan = MigrationPlan {
        engine: target.engine,
        ..MigrationPlan::default()
    };
    let is_postgres = target.engine == DatabaseEngine::Postgres;

    for table in source
        .tables
        .iter()
        .filter(|table| !table.is_foreign && table.partition_of.is_empty())
    {
        let mut name = target_of(&table.name);
        if is_postgres && name.schema.is_empty() {
            name.schema = target.default_schema.clone().unwrap_or_default();
        }

        let Some(copy) = target.table(&name) else {
            let is_folded = target.tables.iter().any(|it| {
                it.name.name == name.name.to_ascii_lowercase() && it.name.schema == name.schema
            });
            let reason = if is_folded {
                "the target has it in lower case. Add `--lowercase`"
            } else {
                "the target lacks it; have the application create it, or leave it out with `--from-option exclude_tables=…`"
            };
            plan.obstacles
                .push(ObjectName::new("table", &name).remark(reason));
            continue;
        };
        check_columns(&mut plan, table, copy);
        if is_postgres {
            finish_table(&mut plan, copy);
        }
    }

    for (schema, kind, advice) in [
        (
            source,
            "large objects",
            "copy them with `pg_dump --large-objects`",
        ),
        (
            target,
            "materialized view",
            "it has its old rows. Run `REFRESH MATERIALIZED VIEW`",
        ),
    ] {
        let objects = schema.objects.iter().filter(|object| object.kind == kind);
        plan.left_out
            .extend(objects.map(|object| ObjectName::of(object).remark(advice)));
    }

    plan
}

fn check_columns(plan: &mut MigrationPlan, table: &SchemaTable, copy: &SchemaTable) {
    const REMEDY: &str = "Run the same version of the application on both sides";

    for column in table
        .columns
        .iter()
        .filter(|column| copy.column(&column.name).is_none())
    {
        plan.obstacles.push(
            ObjectName::within(&copy.name, "column", &column.name)
                .remark(format!("the target lacks it. {REMEDY}")),
        );
    }
    for column in &copy.columns {
        let is_number = table
            .column(&column.name)
            .is_some_and(|source| source.data_type.to_lowercase().starts_with("bigint"));
        if is_number && column.data_type.starts_with("interval") {
            plan.obstacles.push(ObjectName::within(&copy.name, "column", &column.name).remark("it is an interval, but the source has numbers of an unknown unit. Change it to `bigint USING 0` for the load, and convert it back afterward"));
        }

        let is_required = column.is_not_null
            && column.default.is_none()
            && column.counter.is_none()
            && column.generated.is_none();
        if is_required && table.column(&column.name).is_none() {
            plan.obstacles.push(
                ObjectName::within(&copy.name, "column", &column.name).remark(format!(
                    "it needs a value, but the source lacks it. {REMEDY}"
                )),
            );
        }
    }
}

/// Analyzes a table, and moves its sequences past its rows. The source may not count that column.
fn finish_table(plan: &mut MigrationPlan, table: &SchemaTable) {
    let name = table.name.quoted();
    plan.push(
        MigrationStage::Final,
        ObjectName::within(&table.name, "statistics", ""),
        StepNeed::Required,
        format!("ANALYZE {name}"),
    );

    for column in table
        .columns
        .iter()
        .filter(|column| matches!(&*column.data_type, "smallint" | "integer" | "bigint"))
    {
        let default = column.default.as_ref().map_or_default(ToString::to_string);
        let sequence = match default
            .strip_prefix("nextval(")
            .and_then(|rest| rest.strip_suffix("::regclass)"))
        {
            Some(literal) => literal.to_owned(),
            None if column.counter.is_some() => format!(
                "pg_get_serial_sequence({}, {})",
                quote_string(&name),
                quote_string(&column.name)
            ),
            None => continue,
        };
        let sql = format!(
            "SELECT setval(seqrelid, greatest(used + seqincrement, nextval(seqrelid)), false) \
             FROM pg_sequence, (SELECT max({}) AS used FROM {name}) loaded \
             WHERE seqrelid = {sequence}::regclass AND seqincrement > 0 AND used < seqmax",
            quote_name(&column.name)
        );
        plan.push(
            MigrationStage::Final,
            ObjectName::within(&table.name, "automatic key", &column.name),
            StepNeed::Essential,
            sql,
        );
    }
}
