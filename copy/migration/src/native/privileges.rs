//! Privileges, and the settings of the database.
//!
//! What the source has revoked from everybody is always carried over, so that the copy is not more
//! open. The rest depends on the roles of the target's server, and is carried over on request.

use super::dump_script::DumpEntry;
use crate::{
    plan::{MigrationPlan, MigrationStage, MigrationStep, ObjectName, StepNeed},
    schema::{DatabaseProperties, DatabaseSchema, TableName},
    session::{MigrationError, SchemaSession, text},
    token::{backquote, quote_name, quote_string},
};

const NOT_GRANTED: &str = "add `--grants`, or grant them to the target's roles";

/// The server only warns a user who may not change the database's privileges.
const OWNER_CHECK: &str = "DO $$BEGIN IF NOT has_database_privilege(current_database(), 'CONNECT WITH GRANT OPTION') \
    THEN RAISE insufficient_privilege USING MESSAGE = 'run it as the owner of the database'; END IF; END$$;";

/// The user sees only its own, unless it may read the `mysql` database.
const MYSQL_GRANTS: &str = "SELECT GRANTEE, PRIVILEGE_TYPE, IS_GRANTABLE, NULL, NULL \
    FROM information_schema.SCHEMA_PRIVILEGES WHERE replace(TABLE_SCHEMA, char(92 USING utf8), '') = database() \
    UNION ALL SELECT GRANTEE, PRIVILEGE_TYPE, IS_GRANTABLE, TABLE_NAME, NULL \
    FROM information_schema.TABLE_PRIVILEGES WHERE TABLE_SCHEMA = database() \
    UNION ALL SELECT GRANTEE, PRIVILEGE_TYPE, IS_GRANTABLE, TABLE_NAME, COLUMN_NAME \
    FROM information_schema.COLUMN_PRIVILEGES WHERE TABLE_SCHEMA = database() ORDER BY 1";

/// Plans the `GRANT` and `REVOKE` statements of one object in PostgreSQL.
pub(super) fn add_postgres_acl(plan: &mut MigrationPlan, entry: &DumpEntry, has_grants: bool) {
    let statements: Vec<&str> = entry
        .sql
        .split_terminator(";\n")
        .filter(|statement| !statement.starts_with("RESET "))
        .collect();
    let is_public =
        |statement: &str| statement.ends_with(" PUBLIC") && !statement.starts_with("ALTER ");
    // A dump also revokes a default privilege in order to grant more.
    let restricts = statements
        .iter()
        .any(|it| is_public(it) && it.starts_with("REVOKE "))
        && !statements
            .iter()
            .any(|it| is_public(it) && it.starts_with("GRANT ALL "));
    let (revocations, grants): (Vec<&str>, Vec<&str>) = statements
        .into_iter()
        .partition(|it| restricts && is_public(it));

    let (kind, name) = entry.name.split_once(' ').unwrap_or_default();
    let name = TableName::from((entry.schema.clone(), name.to_owned()));
    if restricts {
        let object = ObjectName::new("revocation", format!("{kind} {name}"));
        plan.push(
            MigrationStage::Tables,
            object,
            StepNeed::Privileged,
            revocations.join(";\n"),
        );
    }

    if has_grants {
        for grant in grants {
            plan.push(
                MigrationStage::Final,
                ObjectName::new("privileges", grant),
                StepNeed::NamesRoles,
                grant.to_owned(),
            );
        }
    } else if !grants.is_empty() {
        let object = match kind {
            "TABLE" | "SEQUENCE" => ObjectName::within(&name, "privileges", ""),
            "DEFAULT" => ObjectName::new("privileges", &entry.name),
            _ => ObjectName::new("privileges", &name),
        };
        plan.left_out.push(object.remark(NOT_GRANTED));
    }
}

/// Lists the revocations on schemas instead of running them, for a target that others may use too.
pub(super) fn list_schema_revocations(plan: &mut MigrationPlan) {
    let steps = plan.steps.extract_if(.., |step| {
        step.object.kind() == "revocation" && step.object.name().starts_with("SCHEMA ")
    });
    plan.left_out
        .extend(steps.map(|step| step.object.remark("add `--grants`, or run it yourself")));
}

pub(super) fn list_owners(plan: &mut MigrationPlan, source: &DatabaseSchema) {
    const REASON: &str =
        "it now runs as the tables' owner, and may expose more rows. Use `ALTER … OWNER TO`";

    for (kind, name) in &source.owner_dependent {
        plan.left_out
            .push(ObjectName::new(&format!("owner of {kind}"), name).remark(REASON));
    }
}

/// Plans or lists what differs between two PostgreSQL databases themselves.
pub(super) fn add_postgres_database(
    plan: &mut MigrationPlan,
    source: &DatabaseProperties,
    target: &DatabaseProperties,
    has_grants: bool,
) {
    let database = quote_name(&target.name);
    list_collation(
        plan,
        source,
        target,
        "text may sort differently. Create the target database with the source's locale",
    );

    for setting in source
        .settings
        .iter()
        .filter(|it| !target.settings.contains(it))
    {
        let (name, value) = setting.split_once('=').unwrap_or_default();
        let object = ObjectName::new("database setting", name);
        if name == "default_transaction_read_only" {
            plan.left_out
                .push(object.remark("it is taken to be meant for the cutover"));
        } else if has_grants {
            // A list such as `search_path` cannot be set as one string.
            let sql = format!(
                "SELECT set_config({}, {}, true);\nALTER DATABASE {database} SET {} FROM CURRENT",
                quote_string(name),
                quote_string(value),
                quote_name(name)
            );
            plan.push(MigrationStage::Final, object, StepNeed::NamesRoles, sql);
        } else {
            plan.left_out
                .push(object.remark("add `--grants`, or set it with `ALTER DATABASE`"));
        }
    }

    // Revoking `CONNECT` unasked would lock out those who already use the target.
    let revocations = target
        .privileges
        .iter()
        .filter(|it| it.1 == "PUBLIC" && !source.privileges.contains(it))
        .map(|(privilege, role)| format!("REVOKE {privilege} ON DATABASE {database} FROM {role}"));
    let grants = source
        .privileges
        .iter()
        .filter(|it| !target.privileges.contains(it))
        .map(|(privilege, role)| format!("GRANT {privilege} ON DATABASE {database} TO {role}"));
    for sql in revocations.chain(grants) {
        let object = ObjectName::new("privileges", &sql);
        if has_grants {
            plan.push(
                MigrationStage::Final,
                object,
                StepNeed::NamesRoles,
                format!("{OWNER_CHECK}\n{sql}"),
            );
        } else {
            plan.left_out
                .push(object.remark("add `--grants`, or run it yourself"));
        }
    }
}

pub(super) fn list_collation(
    plan: &mut MigrationPlan,
    source: &DatabaseProperties,
    target: &DatabaseProperties,
    advice: &str,
) {
    // `en_US.UTF-8` and `en_US.utf8` are one locale.
    let locale = |collation: &str| collation.to_lowercase().replace('-', "");
    if locale(&source.collation) != locale(&target.collation) {
        let reason = format!("the target has `{}`, so {advice}", target.collation);
        plan.left_out
            .push(ObjectName::new("database collation", &source.collation).remark(reason));
    }
}

/// Plans or lists the privileges on a MySQL database, its tables and its columns.
pub(super) async fn add_mysql_grants(
    session: &mut dyn SchemaSession,
    plan: &mut MigrationPlan,
    target: &DatabaseSchema,
    has_grants: bool,
) -> Result<(), MigrationError> {
    let database = &target.database.name;
    // MariaDB would otherwise create a missing account, without a password.
    let mode = if target.is_mariadb {
        "NO_AUTO_CREATE_USER"
    } else {
        ""
    };

    let rows = session.run(MYSQL_GRANTS).await?;
    for rows in rows.chunk_by(|one, other| one[0] == other[0]) {
        let grantee = text(&rows[0], 0);
        let (user, host) = grantee
            .trim_matches('\'')
            .rsplit_once("'@'")
            .unwrap_or_default();
        if !has_grants || user.is_empty() {
            plan.left_out
                .push(ObjectName::new("privileges", grantee).remark(NOT_GRANTED));
            continue;
        }

        for row in rows {
            let scope = match &row[3] {
                Some(table) => format!("{}.{}", backquote(database), backquote(table)),
                None => format!(
                    "{}.*",
                    backquote(&database.replace('_', "\\_").replace('%', "\\%"))
                ),
            };
            let column = row[4]
                .as_ref()
                .map_or_default(|column| format!(" ({})", backquote(column)));
            let option = if text(row, 2) == "YES" {
                " WITH GRANT OPTION"
            } else {
                ""
            };
            let sql = format!(
                "GRANT {}{column} ON {scope} TO {}@{}{option}",
                text(row, 1),
                backquote(user),
                backquote(host)
            );
            plan.steps.push(MigrationStep {
                stage: MigrationStage::Final,
                object: ObjectName::new("privileges", sql.replace('`', "")),
                need: StepNeed::NamesRoles,
                settings: vec![format!("sql_mode = '{mode}'")],
                existence_query: None,
                sql,
            });
        }
    }
    Ok(())
}
