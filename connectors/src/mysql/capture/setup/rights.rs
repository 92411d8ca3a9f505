//! What the account may do, and the statements that give it what it lacks.

use super::{Failure, Found, Session, quoted};
use crate::mysql::capture::prepared;

/// Errors of a SELECT that the account may not do, on a table or on a column.
const DENIED: [u16; 2] = [1142, 1143];

/// The account that we are logged in with.
pub(super) struct Account {
    /// As the server spells it: `user@host`.
    user: String,
    grants: Vec<Grant>,
    /// A role may have any right; nobody is told that it lacks what it has.
    has_role: bool,
}

/// Rights on something, as `SHOW GRANTS` lists them.
struct Grant {
    rights: Vec<String>,
    /// `*.*`, or a database and what stands in it, in quotes.
    place: String,
}

impl Grant {
    fn read(text: &str) -> Option<Self> {
        let (rights, rest) = text.strip_prefix("GRANT ")?.split_once(" ON ")?;
        let (place, _) = rest.split_once(" TO ")?;
        Some(Self {
            rights: rights
                .split(',')
                .map(|right| right.trim().to_uppercase())
                .collect(),
            place: place.to_owned(),
        })
    }
}

impl Account {
    pub(super) async fn load(session: &mut Session) -> Result<Self, Failure> {
        let user = session.row("SELECT CURRENT_USER()").await?;
        let rows = session.rows("SHOW GRANTS").await?;
        Ok(Self {
            user: user.map(|row| row.text(0)).unwrap_or_default(),
            grants: rows
                .iter()
                .filter_map(|row| Grant::read(&row.text(0)))
                .collect(),
            has_role: rows.iter().any(|row| !row.text(0).contains(" ON ")),
        })
    }

    /// Returns whether the account has one of some rights on the whole server.
    fn has(&self, rights: &[&str]) -> bool {
        let is_meant = |grant: &&Grant| grant.place == "*.*";
        let has = |right: &String| right == "ALL PRIVILEGES" || rights.contains(&&**right);
        let mut grants = self.grants.iter().filter(is_meant);
        self.has_role || grants.any(|grant| grant.rights.iter().any(has))
    }

    /// Writes the statement that gives a right.
    pub(super) fn grant(&self, right: &str, place: &str) -> String {
        let (name, host) = self.user.rsplit_once('@').unwrap_or((&self.user, "%"));
        format!(
            "GRANT {right} ON {place} TO {}@{}",
            quoted(name),
            quoted(host)
        )
    }

    /// Says which rights to read the log are missing.
    pub(super) fn about_log(&self, fault: &mut impl FnMut(String, String)) {
        // Names of MySQL, and those that MariaDB has for the same.
        for (right, other) in [
            ("REPLICATION SLAVE", "REPLICATION REPLICA"),
            ("REPLICATION CLIENT", "BINLOG MONITOR"),
        ] {
            if !self.has(&[right, other]) {
                let text = format!("the account `{}` lacks the right {right}", self.user);
                fault(text, self.grant(right, "*.*"));
            }
        }
    }

    /// Says which rights to copy tables are missing.
    pub(super) async fn about_copies(
        &self,
        session: &mut Session,
        tables: &[Found],
        fault: &mut impl FnMut(String, String),
    ) -> Result<(), Failure> {
        for table in tables {
            let sql = format!("SELECT {} FROM {} LIMIT 0", table.select(), table.sql());
            match session.run(&sql).await {
                Err(failure) if failure.code().is_some_and(|code| DENIED.contains(&code)) => {
                    let text = format!("the account `{}` may not read {}", self.user, table.sql());
                    fault(text, self.grant("SELECT", &table.sql()));
                }
                // Whatever else is wrong with a table is not about rights.
                Err(Failure::Refused { .. }) | Ok(()) => {}
                Err(failure) => return Err(failure),
            }
        }
        if prepared::list(session).await?.is_none() {
            let text = format!(
                "applications use XA transactions, and the account `{}` may not list the prepared ones, which a snapshot waits for",
                self.user
            );
            fault(text, self.grant("XA_RECOVER_ADMIN", "*.*"));
        }
        Ok(())
    }
}
