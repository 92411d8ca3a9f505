//! Managed database services, where server settings cannot be changed with SQL.

/// A service that hosts PostgreSQL or MySQL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ManagedService {
    /// Amazon RDS.
    Rds,
    /// Amazon Aurora.
    Aurora,
    /// Google Cloud SQL.
    CloudSql,
    /// Azure Database for PostgreSQL or MySQL.
    Azure,
    /// Neon.
    Neon,
    /// Supabase.
    Supabase,
}

impl ManagedService {
    /// Returns the service's name.
    pub fn title(self) -> &'static str {
        match self {
            Self::Rds => "Amazon RDS",
            Self::Aurora => "Amazon Aurora",
            Self::CloudSql => "Cloud SQL",
            Self::Azure => "Azure Database",
            Self::Neon => "Neon",
            Self::Supabase => "Supabase",
        }
    }

    /// Explains how to change a server setting on this service.
    pub fn setting_advice(self, name: &str, value: &str) -> String {
        let change = if value.is_empty() {
            format!("clear `{name}`")
        } else {
            format!("set `{name}` to `{value}`")
        };
        let title = self.title();
        match self {
            Self::Rds => format!("on {title}, {change} in the instance's DB parameter group"),
            Self::Aurora => format!("on {title}, {change} in the DB cluster parameter group"),
            Self::CloudSql => format!("on {title}, {change} in the instance's database flags"),
            Self::Azure => format!("on {title}, {change} under Server parameters"),
            Self::Neon => format!("{title} manages `{name}`. Ask its support to change it"),
            Self::Supabase => {
                format!(
                    "on {title}, run `supabase --experimental postgres-config update --config {name}={value}`"
                )
            }
        }
    }
}
