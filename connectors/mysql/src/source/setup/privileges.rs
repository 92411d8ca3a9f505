//! Checks the account's privileges and suggests GRANT statements for missing ones.

use super::{MysqlCatalogTable, MysqlSession, MysqlSessionError, quote_literal};
use crate::source::snapshot::xa;

/// Error codes for a SELECT that is denied on a table or a column.
const ACCESS_DENIED: [u16; 2] = [1142, 1143];

/// The account that the session is logged in as.
pub(crate) struct MysqlAccount {
    /// The account name as reported by the server: `user@host`.
    user: String,
    grants: Vec<MysqlGrant>,
    /// A role may confer any privilege, so accounts with one are never reported as lacking a
    /// privilege.
    has_role: bool,
}

/// One line of `SHOW GRANTS` output.
struct MysqlGrant {
    privileges: Vec<String>,
    /// `*.*`, or a quoted database and object name.
    target: String,
}

impl MysqlGrant {
    fn parse(text: &str) -> Option<Self> {
        let (privileges, rest) = text.strip_prefix("GRANT ")?.split_once(" ON ")?;
        let (target, _) = rest.split_once(" TO ")?;
        Some(Self {
            privileges: privileges
                .split(',')
                .map(|privilege| privilege.trim().to_uppercase())
                .collect(),
            target: target.to_owned(),
        })
    }
}

impl MysqlAccount {
    pub(crate) async fn load(session: &mut MysqlSession) -> Result<Self, MysqlSessionError> {
        let user = session.text("SELECT CURRENT_USER()").await?;
        let rows = session.rows("SHOW GRANTS").await?;
        Ok(Self {
            user,
            grants: rows
                .iter()
                .filter_map(|row| MysqlGrant::parse(&row.text(0)))
                .collect(),
            has_role: rows.iter().any(|row| !row.text(0).contains(" ON ")),
        })
    }

    /// Returns whether the account has any of the given privileges globally.
    fn has_any(&self, privileges: &[&str]) -> bool {
        let is_global = |grant: &&MysqlGrant| grant.target == "*.*";
        let has = |privilege: &String| {
            privilege == "ALL PRIVILEGES" || privileges.contains(&&**privilege)
        };
        let mut grants = self.grants.iter().filter(is_global);
        self.has_role || grants.any(|grant| grant.privileges.iter().any(has))
    }

    /// Returns the statement that grants a privilege.
    pub(crate) fn grant_statement(&self, privilege: &str, target: &str) -> String {
        let (name, host) = self.user.rsplit_once('@').unwrap_or((&self.user, "%"));
        format!(
            "GRANT {privilege} ON {target} TO {}@{}",
            quote_literal(name),
            quote_literal(host)
        )
    }

    /// Reports missing privileges for reading the binlog.
    pub(crate) fn check_binlog_privileges(&self, report_fault: &mut impl FnMut(String, String)) {
        // MySQL privilege names and their MariaDB equivalents.
        for (privilege, alias) in [
            ("REPLICATION SLAVE", "REPLICATION REPLICA"),
            ("REPLICATION CLIENT", "BINLOG MONITOR"),
        ] {
            if !self.has_any(&[privilege, alias]) {
                let text = format!("account `{}` lacks the {privilege} privilege", self.user);
                report_fault(text, self.grant_statement(privilege, "*.*"));
            }
        }
    }

    /// Reports missing privileges for taking snapshots.
    pub(crate) async fn check_snapshot_privileges(
        &self,
        session: &mut MysqlSession,
        tables: &[MysqlCatalogTable],
        report_fault: &mut impl FnMut(String, String),
    ) -> Result<(), MysqlSessionError> {
        let probes: Vec<_> = tables
            .iter()
            .map(|table| format!("{} LIMIT 0", table.select_all()))
            .collect();
        for (table, result) in tables.iter().zip(session.rows_of_each(&probes).await?) {
            // Other errors are unrelated to privileges.
            let code = result.err().and_then(|error| error.code());
            if code.is_some_and(|code| ACCESS_DENIED.contains(&code)) {
                let text = format!(
                    "account `{}` is not allowed to read {}",
                    self.user,
                    table.quoted_name()
                );
                report_fault(text, self.grant_statement("SELECT", &table.quoted_name()));
            }
        }

        if xa::list(session).await?.is_none() {
            let text = format!(
                "applications use XA transactions, and account `{}` is not allowed to list the \
                 prepared ones, which a snapshot must wait for",
                self.user
            );
            report_fault(text, self.grant_statement("XA_RECOVER_ADMIN", "*.*"));
        }
        Ok(())
    }
}
