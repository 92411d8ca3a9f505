//! Names what `hermod copy` leaves out of a schema. It carries columns, primary keys, plain indexes,
//! and simple defaults.

use std::collections::BTreeSet;

use crate::{
    plan::{ObjectName, ObjectRemark},
    schema::{
        ClockPart, ColumnDefault, DatabaseEngine, DatabaseSchema, IndexMethod, IndexRole,
        SchemaColumn, SchemaIndex, SchemaTable,
    },
};

/// Returns what a copy does not carry from `source`, except for what `target` has been given before.
pub fn copy_omissions(
    source: &DatabaseSchema,
    engine: DatabaseEngine,
    target: Option<&DatabaseSchema>,
) -> Vec<ObjectRemark> {
    let mut omissions = list(source, engine);
    let Some(target) = target else {
        return omissions;
    };

    // What a copy would leave out of the target is there by other means.
    let target = as_named_by(source, target);
    let prepared: BTreeSet<_> = list(&target, engine)
        .into_iter()
        .map(|it| it.object)
        .collect();
    omissions.retain(|omission| !prepared.contains(&omission.object));
    omissions
}

/// Gives the target's tables and foreign keys the names that they have in the source.
fn as_named_by(source: &DatabaseSchema, target: &DatabaseSchema) -> DatabaseSchema {
    let mut target = target.clone();
    for table in &mut target.tables {
        let is_counterpart = |it: &&SchemaTable| {
            it.name == table.name
                || (source.engine != target.engine && it.name.name == table.name.name)
        };
        let Some(original) = source.tables.iter().find(is_counterpart) else {
            continue;
        };

        table.name = original.name.clone();
        for key in &mut table.foreign_keys {
            let mut keys = original.foreign_keys.iter();
            if let Some(same) =
                keys.find(|it| it.columns == key.columns && it.parent.name == key.parent.name)
            {
                key.name.clone_from(&same.name);
            }
        }
    }
    target
}

fn list(schema: &DatabaseSchema, target: DatabaseEngine) -> Vec<ObjectRemark> {
    let mut omissions = Vec::new();
    for table in &schema.tables {
        let mut add = |kind: &str, name: &str, reason: String| {
            omissions.push(ObjectName::within(&table.name, kind, name).remark(reason));
        };
        for property in &table.traits {
            add(property, "", String::new());
        }
        // A partition's rows go to the table of its root.
        if !table.partition_of.is_empty() {
            continue;
        }

        list_columns(table, schema.engine, target, &mut add);
        for index in &table.indexes {
            if let Some(reason) = index_loss(index) {
                add(index.role.noun(), &index.name, reason);
            }
        }
        for key in &table.foreign_keys {
            let reason = format!("({}) references `{}`", key.columns.join(", "), key.parent);
            add("foreign key", &key.name, reason);
        }
        for check in &table.checks {
            add("check", &check.name, check.expression.clone());
        }
        if table.comment.is_some() || table.columns.iter().any(|it| it.comment.is_some()) {
            add("comments", "", String::new());
        }
    }

    let is_whole = schema.unselected.is_empty();
    for sequence in &schema.sequences {
        let reason = match (sequence.uses, sequence.increment) {
            (0, _) if is_whole => "",
            (0, _) | (1, 1) => continue,
            (1, _) => "its column does not keep the increment",
            _ => "the columns that share it get one each",
        };
        omissions.push(ObjectName::new("sequence", &sequence.name).remark(reason));
    }
    for object in &schema.objects {
        let reads_selected = object.reads.iter().any(|name| schema.table(name).is_some());
        if object.reads.is_empty() || is_whole || reads_selected {
            omissions.push(ObjectName::of(object).remark(""));
        }
    }
    omissions
}

fn list_columns(
    table: &SchemaTable,
    source: DatabaseEngine,
    target: DatabaseEngine,
    add: &mut impl FnMut(&str, &str, String),
) {
    let key = table.primary_key().map_or(&[][..], |key| &key.parts);
    let required: Vec<_> = table
        .columns
        .iter()
        .filter(|column| column.is_not_null && !key.iter().any(|part| part.text == column.name))
        .map(|column| &*column.name)
        .collect();
    if !required.is_empty() {
        add("NOT NULL", &required.join("`, `"), String::new());
    }

    for column in &table.columns {
        let name = &column.name;
        if let Some(default) = &column.default
            && (target == DatabaseEngine::Sqlite || !is_simple(default, source))
        {
            add("default for", name, default.to_string());
        }
        if let Some(expression) = &column.generated {
            add("expression for", name, expression.clone());
        }
        if column.tracks_updates {
            add("ON UPDATE CURRENT_TIMESTAMP for", name, String::new());
        }
        if column
            .counter
            .as_ref()
            .is_some_and(|counter| counter.is_always)
        {
            add("GENERATED ALWAYS for", name, String::new());
        }
        if has_labels(column) && source == DatabaseEngine::Mysql && target != source {
            add("enum labels for", name, column.data_type.clone());
        }
        if let Some(collation) = column
            .collation
            .as_ref()
            .filter(|_| source != DatabaseEngine::Mysql)
        {
            add("collation for", name, collation.clone());
        }
    }
}

fn has_labels(column: &SchemaColumn) -> bool {
    column.data_type.starts_with("enum(") || column.data_type.starts_with("set(")
}

/// Returns whether a default is a constant, the current time, a random UUID or a sequence.
fn is_simple(default: &ColumnDefault, engine: DatabaseEngine) -> bool {
    const SIMPLE: [&str; 11] = [
        "now()",
        "transaction_timestamp()",
        "CURRENT_TIMESTAMP",
        "LOCALTIMESTAMP",
        "CURRENT_DATE",
        "CURRENT_TIME",
        "LOCALTIME",
        "gen_random_uuid()",
        "uuidv4()",
        "true",
        "false",
    ];

    if let ColumnDefault::Now { part, is_utc: true } = default {
        return *part == ClockPart::Timestamp || engine == DatabaseEngine::Sqlite;
    }
    let ColumnDefault::Expression(text) = default else {
        return !matches!(default, ColumnDefault::Hex(_));
    };
    // PostgreSQL parenthesizes every operator expression.
    engine == DatabaseEngine::Postgres
        && (SIMPLE.contains(&&**text)
            || text.starts_with('\'')
            || text.starts_with("NULL::")
            || text.parse::<f64>().is_ok()
            || text.ends_with(".uuid_generate_v4()")
            || (text.starts_with("nextval('") && text.ends_with("'::regclass)")))
}

/// Says what is lost of an index, if anything.
fn index_loss(index: &SchemaIndex) -> Option<String> {
    let is_key = index.role == IndexRole::PrimaryKey;
    let has_prefix = index.parts.iter().any(|part| part.prefix.is_some());
    match &index.method {
        IndexMethod::Other(method) => return Some(format!("it is a {method} index")),
        IndexMethod::FullText => return Some("it is a full-text index".to_owned()),
        IndexMethod::Btree => {}
    }
    if index.predicate.is_some() {
        return Some("it is partial".to_owned());
    }
    if index.parts.iter().any(|part| part.is_expression) {
        return Some("it is on an expression".to_owned());
    }
    if has_prefix && !is_key {
        return Some("it is on a column's prefix".to_owned());
    }

    let mut lost: Vec<_> = index.clauses.iter().map(String::as_str).collect();
    for (applies, clause) in [
        (index.parts.iter().any(|part| part.is_descending), "DESC"),
        (has_prefix, "its prefix"),
        (index.role == IndexRole::Exclusion, "EXCLUDE"),
        (!is_key && lost.contains(&"DEFERRABLE"), "UNIQUE"),
    ] {
        if applies {
            lost.push(clause);
        }
    }
    (!lost.is_empty()).then(|| format!("it is copied without {}", lost.join(", ")))
}
