//! The roles that a connector's options state in its schema, such as `"x-role": ["destination"]`.

use serde::Deserialize;
use serde_json::Value;

use crate::{compat::roles::CONVENTIONAL_ROLES, option_schema::OptionSchema, schema};

/// What an option means to the code that does not know the connector.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum OptionRole {
    /// It decides where a connector connects, or as whom. A connector that uses a named connection
    /// cannot set it, even if the connection omits it (I10).
    Connection,
    /// Either a named connection or its users can set it.
    Shared,
    /// It decides who receives the connector's secrets, so changing it needs them again (I10).
    Destination,
    /// A sink's option that affects neither where rows are stored nor the rows that were written.
    Operational,
    /// A source's option that shapes the rows of every table.
    RowSelection,
    /// A source's option that lists columns as `[schema.]table.column`.
    ColumnSelection,
    /// The path of a TLS certificate or key.
    TlsFile,
    /// A local path that is read.
    InputPath,
    /// A local path that is written.
    OutputPath,
    /// A URL or connection string that names servers.
    ServerUrl,
    /// A web service's URL, which may be a reference to a secret.
    SecretUrl,
    /// A part of a URL's path or query, which Viewers do not see (I10).
    UrlPath,
    /// Text, or a map of texts, whose placeholders are filled from each message.
    Template,
}

/// The roles of one connector's options.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OptionRoles(Vec<(String, OptionRole)>);

impl OptionRoles {
    /// Reads the roles from a configuration's schema.
    pub fn of(schema: &Value) -> Self {
        Self::of_all([schema])
    }

    /// Reads the roles from several schemas, such as those of a source and a sink of one type.
    /// Schemas that state none get the [default](Self::default).
    pub fn of_all<'a>(schemas: impl IntoIterator<Item = &'a Value>) -> Self {
        let mut roles = Self(Vec::new());
        for schema in schemas {
            roles.collect(schema, "");
        }

        if roles.0.is_empty() {
            return Self::default();
        }
        roles
    }

    /// Returns the JSON pointers of the options with a role, at any depth.
    pub fn pointers(&self, role: OptionRole) -> impl Iterator<Item = &str> {
        self.0
            .iter()
            .filter(move |(_, stated)| *stated == role)
            .map(|(pointer, _)| pointer.as_str())
    }

    /// Returns whether a top-level option has a role.
    pub fn has(&self, key: &str, role: OptionRole) -> bool {
        self.pointers(role)
            .any(|pointer| pointer.strip_prefix('/') == Some(key))
    }

    fn collect(&mut self, schema: &Value, pointer: &str) {
        let first_new = self.0.len();
        for variant in schema::union_variants(schema) {
            for (key, option) in OptionSchema::from(variant)
                .property_schemas()
                .into_iter()
                .flatten()
            {
                let pointer = format!("{pointer}/{key}");
                let stated = OptionSchema::from(option)
                    .roles()
                    .as_array()
                    .into_iter()
                    .flatten();
                for role in stated.filter_map(|role| OptionRole::deserialize(role).ok()) {
                    self.add(&pointer, role);
                }
                self.collect(option, &pointer);
            }
        }

        // A union's tag decides which of its destinations apply.
        let has_destination = self.0[first_new..]
            .iter()
            .any(|(_, role)| *role == OptionRole::Destination);
        if has_destination && let Some((tag, _)) = schema::tag(schema::non_null(schema)) {
            self.add(&format!("{pointer}/{tag}"), OptionRole::Destination);
        }
    }

    fn add(&mut self, pointer: &str, role: OptionRole) {
        if !self.pointers(role).any(|known| known == pointer) {
            self.0.push((pointer.to_owned(), role));
        }
    }
}

/// The roles that options have by their names alone, for connectors that state none.
impl Default for OptionRoles {
    fn default() -> Self {
        let roles = CONVENTIONAL_ROLES.iter().flat_map(|(role, names)| {
            names
                .split_whitespace()
                .map(|name| (format!("/{name}"), *role))
        });
        Self(roles.collect())
    }
}
