//! Runs the statements of a stage.

use std::fmt;

use crate::{
    plan::{MigrationPlan, MigrationStage, MigrationStep, ObjectName, ObjectRemark, StepNeed},
    schema::DatabaseEngine,
    session::{SchemaSession, StatementError},
    token::is_word,
};

/// Makes a statement wait for one that a killed run has left behind. The number is `hermod` in ASCII.
const POSTGRES_LOCK: &str = "SELECT pg_catalog.pg_advisory_xact_lock(114784920760164);";

/// What has become of the objects of a stage.
#[derive(Debug, Default)]
pub struct StageOutcome {
    /// The objects that the target already had.
    pub existing: Vec<ObjectName>,
    /// The objects whose statements have run.
    pub created: Vec<ObjectName>,
    /// The objects that it could not create.
    pub failures: Vec<StepFailure>,
}

/// An object that the target refused.
#[derive(Debug)]
pub struct StepFailure {
    object: ObjectName,
    error: StatementError,
}

/// Why a server refused a statement.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Refusal {
    Exists,
    Denied,
    Undefined,
    /// The definition is not valid there.
    Invalid,
    /// Rows do not meet a check.
    CheckViolated,
    Other,
    /// The server or the connection failed.
    Outage,
}

/// Runs a stage, and adds to `left_out` what the target may not or cannot have. After the tables are
/// created, an object that fails holds up no other (I13).
pub async fn apply_stage(
    session: &mut dyn SchemaSession,
    plan: &MigrationPlan,
    stage: MigrationStage,
    left_out: &mut Vec<ObjectRemark>,
    on_step: &mut (dyn FnMut(&ObjectName) + Send),
) -> StageOutcome {
    let mut outcome = StageOutcome::default();
    let mut abandoned: Option<&ObjectName> = None;
    for step in plan.steps_of(stage) {
        if abandoned == Some(&step.object) {
            continue;
        }
        on_step(&step.object);
        let result = match is_present(session, step).await {
            Ok(true) => {
                outcome.existing.push(step.object.clone());
                Ok(())
            }
            Ok(false) => run(session, plan, step)
                .await
                .inspect(|()| outcome.created.push(step.object.clone())),
            Err(error) => Err(error),
        };
        let Err(error) = result else {
            // A privilege may have been granted since an earlier run.
            left_out.retain(|remark| remark.object != step.object);
            continue;
        };

        let object = step.object.clone();
        let refusal = classify(plan.engine, &object, &error);
        if refusal == Refusal::Exists {
            left_out.retain(|remark| remark.object != object);
            outcome.existing.push(object);
            continue;
        }

        abandoned = Some(&step.object);
        let lacks_objects = match step.need {
            StepNeed::Required => names_omission(step, plan, left_out),
            _ => !left_out.is_empty() || !plan.expected.unselected.is_empty(),
        };
        if may_leave_out(step.need, refusal, lacks_objects) {
            left_out.retain(|remark| remark.object != object);
            let remedy = if plan.is_translated && step.need == StepNeed::Portable {
                ". Rewrite it for PostgreSQL"
            } else {
                ""
            };
            left_out.push(object.remark(error.message + remedy));
            continue;
        }
        outcome.failures.push(StepFailure { object, error });
        if stage == MigrationStage::Tables || refusal == Refusal::Outage {
            break;
        }
    }
    outcome
}

async fn is_present(
    session: &mut dyn SchemaSession,
    step: &MigrationStep,
) -> Result<bool, StatementError> {
    match &step.existence_query {
        Some(query) => Ok(!session.run(query).await?.is_empty()),
        None => Ok(false),
    }
}

async fn run(
    session: &mut dyn SchemaSession,
    plan: &MigrationPlan,
    step: &MigrationStep,
) -> Result<(), StatementError> {
    if plan.engine == DatabaseEngine::Postgres {
        let search_path = &plan.expected.search_path;
        return match run_in_postgres(session, &step.settings, &step.sql).await {
            // A dump qualifies its own names, but not those in the functions that it makes run.
            Err(error)
                if classify(plan.engine, &step.object, &error) == Refusal::Undefined
                    && !search_path.is_empty() =>
            {
                let settings = [
                    &step.settings[..],
                    &[format!("search_path = {search_path}")],
                ]
                .concat();
                run_in_postgres(session, &settings, &step.sql).await
            }
            result => result,
        };
    }

    if !step.settings.is_empty() {
        session
            .run(&format!("SET {}", step.settings.join(", ")))
            .await?;
    }
    session.run(&step.sql).await.map(drop)
}

/// I11: no setting outlasts the transaction, which matters behind a connection pooler.
async fn run_in_postgres(
    session: &mut dyn SchemaSession,
    settings: &[String],
    sql: &str,
) -> Result<(), StatementError> {
    let mut prelude = POSTGRES_LOCK.to_owned();
    for setting in settings {
        prelude += &format!(" SET LOCAL {setting};");
    }
    if !sql.contains('\\') {
        return session.run(&format!("{prelude}\n{sql}")).await.map(drop);
    }

    // The server reads all strings of a query before it runs any of its statements.
    let mut result = session.run(&format!("BEGIN; {prelude}")).await;
    if result.is_ok() {
        result = session.run(sql).await;
    }
    // After a failure, this rolls back.
    let end = session.run("COMMIT").await;
    result.and(end).map(drop)
}

/// Returns whether a statement names an object that the target is known to lack.
fn names_omission(step: &MigrationStep, plan: &MigrationPlan, left_out: &[ObjectRemark]) -> bool {
    let source = &plan.expected;
    let mut names: Vec<String> = source.unselected.iter().map(ToString::to_string).collect();
    for ObjectRemark { object, .. } in left_out {
        if object.kind() == "extension" {
            let members = source
                .extension_members
                .iter()
                .filter(|(extension, _)| extension == object.name());
            names.extend(members.map(|(_, member)| member.replace('"', "")));
        } else if *object != step.object {
            names.extend(object.name().split('(').next().map(str::to_owned));
        }
    }

    let sql = step.sql.replace('"', "");
    names.iter().filter(|name| !name.is_empty()).any(|name| {
        sql.match_indices(name).any(|(at, _)| {
            !sql[..at].ends_with(is_word) && !sql[at + name.len()..].starts_with(is_word)
        })
    })
}

fn may_leave_out(need: StepNeed, refusal: Refusal, lacks_objects: bool) -> bool {
    match (need, refusal) {
        (StepNeed::Privileged | StepNeed::NamesRoles, Refusal::Denied)
        | (StepNeed::NamesRoles | StepNeed::Portable, Refusal::Undefined)
        | (StepNeed::NamesRoles, Refusal::Invalid)
        | (StepNeed::Portable, Refusal::Invalid | Refusal::CheckViolated) => true,
        (StepNeed::Required | StepNeed::Privileged, Refusal::Undefined) => lacks_objects,
        _ => false,
    }
}

/// Source: PostgreSQL manual, appendix A; the error references of MySQL 8.4 and MariaDB 10.11.
fn classify(engine: DatabaseEngine, object: &ObjectName, error: &StatementError) -> Refusal {
    let Some(code) = error.code.as_deref() else {
        return Refusal::Outage;
    };
    if engine == DatabaseEngine::Mysql {
        return match code {
            "1005" if error.message.contains("errno: 121") => Refusal::Exists,
            "1022" | "1050" | "1304" | "1359" | "1537" | "1826" => Refusal::Exists,
            "1044" | "1142" | "1227" | "1370" | "1418" | "1419" => Refusal::Denied,
            "1049" | "1133" | "1410" | "1146" | "1305" | "1356" | "1824" => Refusal::Undefined,
            "1064" if object.kind() == "privileges" => Refusal::Invalid,
            _ => Refusal::Other,
        };
    }

    match (code, code.get(..2).unwrap_or_default()) {
        ("42P06" | "42P07" | "42710" | "42723", _) => Refusal::Exists,
        ("42P16", _) if object.kind() == "primary key" => Refusal::Exists,
        ("42809", _) if object.kind() == "table attach" => Refusal::Exists,
        // The column is already an identity column.
        ("55000", _) if object.kind() == "sequence" => Refusal::Exists,
        ("42501", _) => Refusal::Denied,
        ("42P01" | "42704" | "42883" | "42703" | "3F000", _) => Refusal::Undefined,
        ("23514", _) => Refusal::CheckViolated,
        (_, "42" | "0A" | "22" | "2B" | "54") => Refusal::Invalid,
        (_, "08" | "53" | "57") => Refusal::Outage,
        _ => Refusal::Other,
    }
}

impl fmt::Display for StepFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.object, self.error)
    }
}
