//! Recognizes managed MySQL services, and checks how long a server keeps its binlog.

use std::collections::HashMap;

use hermod_connectors_sql::managed::ManagedService;
use hermod_sdk::{FindingSeverity, PreflightFinding};

use crate::{client::MysqlSession, error::MysqlSessionError};

/// With less retention, an outage over one night already requires a new snapshot.
const RETENTION_HOURS_MIN: f64 = 24.0;

const VARIABLES_QUERY: &str = "SHOW GLOBAL VARIABLES WHERE Variable_name IN ('aurora_version', 'basedir', 'version', \
    'cloudsql_iam_authentication', 'aad_auth_only', 'binlog_expire_logs_seconds', 'expire_logs_days')";

const RDS_OBJECTS_QUERY: &str = "SELECT 1 FROM information_schema.tables WHERE table_schema = 'mysql' \
    AND table_name IN ('rds_configuration', 'rds_heartbeat2')";

const RDS_RETENTION_FIX: &str = "CALL mysql.rds_set_configuration('binlog retention hours', 168)";

/// How a server is hosted: by a managed service, or by its users.
pub(crate) struct MysqlHosting {
    pub(crate) service: Option<ManagedService>,
    variables: HashMap<String, String>,
}

impl MysqlHosting {
    pub(crate) async fn detect(session: &mut MysqlSession) -> Result<Self, MysqlSessionError> {
        let rows = session.rows(VARIABLES_QUERY).await?;
        let variables: HashMap<_, _> = rows.iter().map(|row| (row.text(0), row.text(1))).collect();
        let has = |name: &str, part: &str| {
            variables
                .get(name)
                .is_some_and(|value| value.contains(part))
        };
        let service = if has("aurora_version", "") {
            Some(ManagedService::Aurora)
        } else if has("basedir", "/rdsdbbin/") || session.row(RDS_OBJECTS_QUERY).await?.is_some() {
            Some(ManagedService::Rds)
        } else if has("version", "-google") || has("cloudsql_iam_authentication", "") {
            Some(ManagedService::CloudSql)
        } else if has("version", "-azure") || has("aad_auth_only", "") {
            Some(ManagedService::Azure)
        } else {
            None
        };
        Ok(Self { service, variables })
    }

    pub(crate) fn change_setting(&self, name: &str, value: &str) -> String {
        match self.service {
            Some(service) => service.setting_advice(name, value),
            None if value.parse::<u64>().is_ok() => format!("SET GLOBAL {name} = {value}"),
            None => format!("SET GLOBAL {name} = '{value}'"),
        }
    }

    pub(crate) fn enable_binlog(&self) -> String {
        match self.service {
            Some(ManagedService::Rds) => {
                "on Amazon RDS, enable automated backups with a retention period of at least one day".to_owned()
            }
            Some(service @ ManagedService::Aurora) => {
                format!("{}, then reboot the writer", service.setting_advice("binlog_format", "ROW"))
            }
            Some(ManagedService::CloudSql) => "on Cloud SQL, enable point-in-time recovery".to_owned(),
            Some(service) => service.setting_advice("log_bin", "ON"),
            None => "set log_bin = binlog in the server's option file, then restart the server".to_owned(),
        }
    }

    /// Warns if the server purges its binlog soon after writing it.
    pub(crate) async fn check_retention(
        &self,
        session: &mut MysqlSession,
    ) -> Result<Option<PreflightFinding>, MysqlSessionError> {
        let (hours, fix) = if matches!(
            self.service,
            Some(ManagedService::Rds | ManagedService::Aurora)
        ) {
            let query =
                "SELECT value FROM mysql.rds_configuration WHERE name = 'binlog retention hours'";
            match session.row(query).await {
                // NULL, the default, means no retention.
                Ok(row) => {
                    let hours = row.and_then(|row| row.text(0).parse().ok());
                    (hours.unwrap_or(0.0), RDS_RETENTION_FIX.to_owned())
                }
                Err(MysqlSessionError::Server { .. }) => {
                    let text = "this user cannot read `binlog retention hours`; by default, Amazon RDS and Aurora \
                                purge the binlog as soon as possible, so even a short stop can require a new snapshot";
                    let finding = PreflightFinding::new(FindingSeverity::Warning, text);
                    let fix = format!(
                        "{RDS_RETENTION_FIX}; GRANT SELECT ON mysql.rds_configuration TO …"
                    );
                    return Ok(Some(finding.with_remedy(fix)));
                }
                Err(error) => return Err(error),
            }
        } else {
            let number = |name: &str| {
                self.variables
                    .get(name)?
                    .parse::<f64>()
                    .ok()
                    .filter(|value| *value > 0.0)
            };
            let hours = number("binlog_expire_logs_seconds").map(|seconds| seconds / 3600.0);
            let hours = hours.or_else(|| Some(number("expire_logs_days")? * 24.0));
            // Zero means forever, except on Azure.
            let unlimited = if self.service == Some(ManagedService::Azure) {
                0.0
            } else {
                f64::INFINITY
            };
            (
                hours.unwrap_or(unlimited),
                self.change_setting("binlog_expire_logs_seconds", "604800"),
            )
        };
        if hours >= RETENTION_HOURS_MIN {
            return Ok(None);
        }
        let text = match (hours * 60.0).ceil() as u64 {
            0 => "binlog retention is off: the server purges the binlog as soon as possible, so even a short stop \
                  can require a new snapshot".to_owned(),
            minutes => format!("binlog retention is only {minutes} minutes, so a longer stop requires a new snapshot"),
        };
        Ok(Some(
            PreflightFinding::new(FindingSeverity::Warning, text).with_remedy(fix),
        ))
    }
}
