//! Recognizes managed PostgreSQL services and words the advice that can be followed on each.

use hermod_connectors_sql::managed::ManagedService;

use crate::quote::name;

/// An expression for the hosting service, or NULL. Each service creates roles of its own, which any
/// user can see.
pub(crate) const SERVICE_EXPRESSION: &str = "(SELECT CASE \
    WHEN to_regproc('aurora_version') IS NOT NULL THEN 'aurora' \
    WHEN bool_or(rolname IN ('rds_superuser', 'rds_replication')) THEN 'rds' \
    WHEN bool_or(rolname = 'cloudsqlsuperuser') THEN 'cloud_sql' \
    WHEN bool_or(rolname = 'azure_pg_admin') THEN 'azure' \
    WHEN bool_or(rolname = 'neon_superuser') THEN 'neon' \
    WHEN bool_or(rolname = 'supabase_admin') THEN 'supabase' END FROM pg_roles)";

/// How a server is hosted: by a managed service, or by its users.
#[derive(Clone, Copy)]
pub(crate) struct PgHosting(pub(crate) Option<ManagedService>);

impl PgHosting {
    /// Parses the value of [`SERVICE_EXPRESSION`].
    pub(crate) fn parse(value: Option<&str>) -> Self {
        Self(match value {
            Some("aurora") => Some(ManagedService::Aurora),
            Some("rds") => Some(ManagedService::Rds),
            Some("cloud_sql") => Some(ManagedService::CloudSql),
            Some("azure") => Some(ManagedService::Azure),
            Some("neon") => Some(ManagedService::Neon),
            Some("supabase") => Some(ManagedService::Supabase),
            _ => None,
        })
    }

    pub(crate) fn change_setting(self, setting: &str, value: &str) -> String {
        match self.0 {
            Some(service) => service.setting_advice(setting, value),
            None => format!("ALTER SYSTEM SET {setting} = '{value}'"),
        }
    }

    pub(crate) fn enable_logical_decoding(self) -> String {
        match self.0 {
            Some(service @ (ManagedService::Rds | ManagedService::Aurora)) => {
                service.setting_advice("rds.logical_replication", "1")
            }
            Some(service @ ManagedService::CloudSql) => {
                service.setting_advice("cloudsql.logical_decoding", "on")
            }
            Some(ManagedService::Neon) => {
                "on Neon, enable Logical Replication in the project's settings".to_owned()
            }
            _ => self.change_setting("wal_level", "logical"),
        }
    }

    pub(crate) fn grant_replication(self, user: &str) -> String {
        match self.0 {
            Some(ManagedService::Rds | ManagedService::Aurora) => {
                format!("GRANT rds_replication TO {}", name(user))
            }
            Some(ManagedService::Neon) => {
                "on Neon, use a role created in the console, CLI or API; roles created with SQL cannot replicate".to_owned()
            }
            _ => format!("ALTER ROLE {} REPLICATION", name(user)),
        }
    }

    /// Returns `None` where the service does not let users limit the WAL that slots retain.
    pub(crate) fn limit_retained_wal(self) -> Option<String> {
        match self.0 {
            Some(ManagedService::Neon) => None,
            // The services take the value in megabytes, without a unit.
            Some(service) => Some(service.setting_advice("max_slot_wal_keep_size", "51200")),
            None => Some(
                "ALTER SYSTEM SET max_slot_wal_keep_size = '50GB'; SELECT pg_reload_conf()"
                    .to_owned(),
            ),
        }
    }
}
