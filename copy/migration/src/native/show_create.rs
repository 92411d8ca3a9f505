//! Plans a migration within MySQL or MariaDB from `SHOW CREATE`.

use super::{
    database_rename::DatabaseRename,
    plain_table::as_plain_table,
    privileges,
    stored_program::{StoredProgram, mark_dynamic_programs},
    vocabulary::TargetVocabulary,
};
use crate::{
    plan::{MigrationPlan, MigrationStage, MigrationStep, ObjectName, StepNeed},
    schema::{DatabaseEngine, DatabaseSchema, SchemaObject, SchemaTable},
    session::{MigrationError, SchemaSession, first_text},
    token::{SqlToken, backquote, split_group, split_list, text_of, tokenize},
};

const ENGINE: DatabaseEngine = DatabaseEngine::Mysql;

/// In the order in which they are created.
const PROGRAM_KINDS: [&str; 7] = [
    "function",
    "procedure",
    "package",
    "package body",
    "view",
    "trigger",
    "event",
];

/// Plans the selected tables of `source`, and its views, routines, triggers and events.
pub async fn plan_mysql(
    session: &mut dyn SchemaSession,
    source: DatabaseSchema,
    target_session: &mut dyn SchemaSession,
    target: &DatabaseSchema,
    has_grants: bool,
) -> Result<MigrationPlan, MigrationError> {
    let mut plan = MigrationPlan {
        engine: ENGINE,
        ..MigrationPlan::default()
    };
    let source = plan.leave_out_links(source);
    let case_setting = session.run("SELECT @@lower_case_table_names").await?;
    let rename = DatabaseRename {
        source: source.default_schema.as_deref().unwrap_or_default(),
        target: target.default_schema.as_deref().unwrap_or_default(),
        ignores_case: first_text(&case_setting, 0) != "0",
    };
    let mut planner = MysqlPlanner {
        rename,
        session,
        source: &source,
        vocabulary: TargetVocabulary::new(target_session),
        plan,
    };
    for sequence in source
        .objects
        .iter()
        .filter(|object| object.kind == "sequence")
    {
        planner.add_sequence(sequence).await?;
    }
    let mut tables = source.tables.clone();
    for table in &mut tables {
        planner.add_table(table).await?;
        planner.vocabulary.table(table, target.is_mariadb).await?;
    }
    // A foreign key may reference a unique key of a later table.
    planner
        .plan
        .steps
        .sort_by_key(|step| step.object.kind() == "foreign key");

    planner.add_programs().await?;

    let mut database = source.database.clone();
    database.collation = planner.vocabulary.collation(&database.collation).await?;
    let mut plan = planner.plan;
    plan.changed.extend(planner.vocabulary.into_remarks());
    if has_grants && database.collation != target.database.collation {
        let sql = format!("ALTER DATABASE COLLATE {}", backquote(&database.collation));
        plan.push(
            MigrationStage::Tables,
            ObjectName::new("database collation", &database.collation),
            StepNeed::Privileged,
            sql,
        );
    } else {
        privileges::list_collation(
            &mut plan,
            &database,
            &target.database,
            "new tables and the parameters of routines get that. Add `--grants`",
        );
    }
    privileges::add_mysql_grants(session, &mut plan, target, has_grants).await?;

    plan.list_hidden(&source);
    plan.expected = DatabaseSchema { tables, ..source };
    Ok(plan)
}

struct MysqlPlanner<'a> {
    session: &'a mut dyn SchemaSession,
    source: &'a DatabaseSchema,
    rename: DatabaseRename<'a>,
    vocabulary: TargetVocabulary<'a>,
    plan: MigrationPlan,
}

impl MysqlPlanner<'_> {
    async fn add_programs(&mut self) -> Result<(), MigrationError> {
        let mut programs = Vec::new();
        for kind in PROGRAM_KINDS {
            for object in self
                .source
                .objects
                .iter()
                .filter(|object| object.kind == kind)
            {
                programs.extend(self.read_program(object).await?);
            }
        }
        mark_dynamic_programs(&mut programs);

        for kind in PROGRAM_KINDS {
            let start = self.plan.steps.len();
            let mut names = Vec::new();
            for program in &programs {
                if program.object.kind == kind && self.add_program(program).await? {
                    names.push(&*program.object.name.name);
                }
            }
            if kind == "view" {
                let views = self.plan.steps.split_off(start);
                self.plan.steps.extend(in_dependency_order(
                    names.into_iter().zip(views).collect(),
                    self.rename.target,
                ));
            }
        }
        Ok(())
    }

    async fn add_sequence(&mut self, sequence: &SchemaObject) -> Result<(), MigrationError> {
        let name = backquote(&sequence.name.name);
        let definition = self
            .session
            .run(&format!("SHOW CREATE SEQUENCE {name}"))
            .await?;
        let state = self
            .session
            .run(&format!("SELECT next_not_cached_value FROM {name}"))
            .await?;

        let object = ObjectName::of(sequence);
        let sql = first_text(&definition, 1).to_owned();
        self.plan.push(
            MigrationStage::Tables,
            object.clone(),
            StepNeed::Essential,
            sql,
        );
        let sql = format!("SELECT SETVAL({name}, {}, 0)", first_text(&state, 0));
        self.plan.push(
            MigrationStage::Constraints,
            object,
            StepNeed::Essential,
            sql,
        );
        Ok(())
    }

    /// A table is created with its indexes, which keeps their order, but without its foreign keys.
    async fn add_table(&mut self, table: &mut SchemaTable) -> Result<(), MigrationError> {
        let name = backquote(&table.name.name);
        let rows = self
            .session
            .run(&format!("SHOW CREATE TABLE {name}"))
            .await?;
        let printed = self.rename.apply(first_text(&rows, 1), ENGINE.into());
        let mut sql = as_plain_table(
            &self.vocabulary.statement(&printed).await?,
            table,
            &mut self.plan,
        );

        let tokens = tokenize(&sql, ENGINE);
        let open = tokens.iter().position(|token| token.is("(")).unwrap_or(0);
        let items = split_group(&tokens[open..]).map(|(inner, _)| split_list(inner));
        let mut removed = Vec::new();
        for item in items.unwrap_or_default() {
            if self.defer_clause(table, item, text_of(&sql, item)) {
                let start = item[0].start;
                let comma = sql[..start].rfind(',').unwrap_or(start);
                removed.push(comma..start + text_of(&sql, item).len());
            }
        }
        for range in removed.into_iter().rev() {
            sql.replace_range(range, "");
        }

        let object = ObjectName::new("table", &table.name);
        self.push(
            MigrationStage::Tables,
            object,
            StepNeed::Essential,
            "NO_ENGINE_SUBSTITUTION",
            sql,
        );
        Ok(())
    }

    /// Moves a clause of `CREATE TABLE` to the last stage if it could refuse rows before that.
    /// Returns whether it did.
    fn defer_clause(&mut self, table: &SchemaTable, tokens: &[SqlToken], clause: &str) -> bool {
        let object = match tokens {
            [first, name, kind, ..] if first.is("CONSTRAINT") && kind.is("FOREIGN") => {
                let object = ObjectName::within(&table.name, "foreign key", &name.value);
                let mut keys = table.foreign_keys.iter();
                if !keys
                    .any(|key| key.name == name.value && self.source.table(&key.parent).is_some())
                {
                    let reason = "the table that it references is not migrated";
                    self.plan.left_out.push(object.remark(reason));
                    return true;
                }
                object
            }
            [first, _, name, ..]
                if first.is("UNIQUE") && may_meet_stale_rows(table, &name.value) =>
            {
                ObjectName::within(&table.name, "unique key", &name.value)
            }
            _ => return false,
        };

        let sql = format!("ALTER TABLE {} ADD {clause}", backquote(&table.name.name));
        self.push(
            MigrationStage::Constraints,
            object,
            StepNeed::Essential,
            "",
            sql,
        );
        true
    }

    /// Reads a view, routine, trigger or event, or lists it as left out if the server refuses.
    async fn read_program<'a>(
        &mut self,
        object: &'a SchemaObject,
    ) -> Result<Option<StoredProgram<'a>>, MigrationError> {
        let query = format!(
            "SHOW CREATE {} {}",
            object.kind.to_uppercase(),
            backquote(&object.name.name)
        );
        match self.session.run(&query).await {
            Err(error) if error.code.is_some() => {
                let remark = ObjectName::of(object).remark(error.message);
                self.plan.left_out.push(remark);
                Ok(None)
            }
            result => Ok(Some(StoredProgram::parse(object, &result?))),
        }
    }

    /// Returns whether the program can be migrated.
    async fn add_program(&mut self, program: &StoredProgram<'_>) -> Result<bool, MigrationError> {
        let object = ObjectName::of(program.object);
        let sql = match program.statement(&self.rename) {
            Ok(sql) => self.vocabulary.statement(&sql).await?,
            Err(reason) => {
                self.plan.left_out.push(object.remark(reason.to_string()));
                return Ok(false);
            }
        };

        let mut settings = vec![
            format!(
                "sql_mode = '{}'",
                self.vocabulary.sql_mode(&program.sql_mode).await?
            ),
            format!(
                "collation_connection = '{}'",
                self.vocabulary.collation(&program.collation).await?
            ),
        ];
        settings.extend(
            program
                .time_zone
                .iter()
                .map(|zone| format!("time_zone = '{}'", zone.replace('\'', "''"))),
        );
        self.plan.steps.push(MigrationStep {
            stage: MigrationStage::Constraints,
            object,
            need: StepNeed::Privileged,
            settings,
            existence_query: None,
            sql,
        });
        Ok(true)
    }

    fn push(
        &mut self,
        stage: MigrationStage,
        object: ObjectName,
        need: StepNeed,
        mode: &str,
        sql: String,
    ) {
        self.plan.steps.push(MigrationStep {
            stage,
            object,
            need,
            settings: vec![
                format!("sql_mode = '{mode}'"),
                "foreign_key_checks = 1".to_owned(),
            ],
            existence_query: None,
            sql,
        });
    }
}

/// Returns whether a unique key can wait, and has to: until the cutover, the target keeps the rows
/// that a cascade has deleted at the source, and with them their unique values.
fn may_meet_stale_rows(table: &SchemaTable, key: &str) -> bool {
    let has_cascade = table
        .foreign_keys
        .iter()
        .any(|key| key.on_delete != "NO ACTION" || key.on_update != "NO ACTION");
    // An automatic column cannot exist without an index.
    let has_counter = table
        .indexes
        .iter()
        .filter(|index| index.name == key)
        .flat_map(|index| &index.parts)
        .any(|part| {
            table
                .column(&part.text)
                .is_some_and(|column| column.counter.is_some())
        });
    has_cascade && !has_counter && table.primary_key().is_some()
}

/// Puts each view after those that it reads.
fn in_dependency_order(
    mut views: Vec<(&str, MigrationStep)>,
    database: &str,
) -> Vec<MigrationStep> {
    let mut ordered = Vec::new();
    while !views.is_empty() {
        let is_ready = |(name, step): &(&str, MigrationStep)| {
            let tokens = tokenize(&step.sql, ENGINE);
            !tokens
                .split(|token| token.is_any(&["from", "join", "straight_join", "("]))
                .skip(1)
                .filter_map(|clause| match clause {
                    [qualifier, dot, table, ..] if dot.is(".") && qualifier.value == database => {
                        Some(table)
                    }
                    _ => clause.first(),
                })
                .any(|table| {
                    views
                        .iter()
                        .any(|(other, _)| other != name && *other == table.value)
                })
        };
        let next = views.iter().position(is_ready).unwrap_or(0);
        ordered.push(views.remove(next).1);
    }
    ordered
}
