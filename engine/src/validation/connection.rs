//! Named connections: an address, credentials and TLS settings that sources and sinks share.
//!
//! A connection is `{id, type, config}`. Its type is that of a sink, whose schema describes its
//! options. A source or sink refers to it with `connection: ID`.

use std::borrow::Cow;

use hermod_model::document::{BundleRef, ConnectorRef};
use hermod_sdk::{
    ConfigProblems, OptionRole, OptionRoles, SinkEntry, SourceEntry, internal::OptionSchema,
    nearest,
};
use serde_json::{Map, Value, json};

use super::{connector::check_id, short_form::PointerMap};
use crate::plan::{ConnectorCatalog, ValidationReport, escape, is_empty};

/// The connection types, each with the connectors that can use it besides those of the same name.
const TYPES: &[(&str, &[&str])] = &[
    ("azure_blob", &[]),
    ("clickhouse", &[]),
    ("elasticsearch", &[]),
    ("gcs", &[]),
    ("http", &["sse"]),
    ("kafka", &[]),
    ("mongodb", &[]),
    ("mqtt", &[]),
    ("mysql", &["mysql_cdc", "sql_query"]),
    ("nats", &["nats_core"]),
    ("postgres", &["postgres_cdc", "sql_query", "yugabyte"]),
    ("rabbitmq", &["rabbitmq_queue"]),
    ("redis", &["redis_keys"]),
    ("s3", &[]),
    ("sqlite", &["sql_query"]),
    ("websocket", &[]),
];

/// Checks a connection's structure against the schema of the sink of the same type. The values of
/// its options are checked by the connectors that use it.
pub fn check_connection(connection: &Value, schema: Option<&Value>) -> ConfigProblems {
    let stated = ConnectorRef::from(connection);
    let mut report = ValidationReport::default();
    check_id(stated.id().unwrap_or_default(), "/id", &mut report);
    let mut problems = report.problems;

    for (key, value) in connection.as_object().into_iter().flatten() {
        let message = match key.as_str() {
            "name" | "description" if !value.is_string() => "must be a string",
            "allow_editors" if !value.is_boolean() => "must be `true` or `false`",
            "id" | "type" | "config" | "name" | "description" | "allow_editors" => continue,
            _ => "unknown key; a connection's options go under `config`",
        };
        problems.add(format!("/{}", escape(key)), message);
    }

    let kind = stated.kind();
    let kinds: Vec<_> = TYPES.iter().map(|(name, _)| *name).collect();
    let Some(schema) = schema.filter(|_| kinds.contains(&kind)) else {
        problems.add("/type", format!("must be one of `{}`", kinds.join("`, `")));
        return problems;
    };
    let Some(config) = stated.config().as_object() else {
        problems.add("/config", "must be an object with the connection's options");
        return problems;
    };

    let roles = OptionRoles::of(schema);
    let schema = OptionSchema::from(schema);
    let mut options: Vec<&str> = schema
        .properties()
        .map(|(key, _)| key)
        .filter(|key| roles.has(key, OptionRole::Connection) || roles.has(key, OptionRole::Shared))
        .collect();
    options.sort_unstable_by_key(|key| (roles.has(key, OptionRole::Shared), *key));

    for key in config.keys().filter(|key| !options.contains(&key.as_str())) {
        let advice = match nearest(key, options.iter().copied()) {
            _ if schema.declared(key).is_some() => "Set it in the source or sink".to_owned(),
            Some(option) => format!("Did you mean `{option}`?"),
            None => format!("Use `{}`", options.join("`, `")),
        };
        problems.add(
            format!("/config/{}", escape(key)),
            format!("a `{kind}` connection has no option `{key}`. {advice}"),
        );
    }
    problems
}

/// Replaces the `connection` of a source or sink with that connection's options. `roles` are those
/// of the source's or sink's options.
///
/// # Errors
/// Fails, and changes nothing, if the connector cannot use this type of connection or sets one of
/// its options.
pub fn apply_connection(
    connector: &mut Map<String, Value>,
    roles: &OptionRoles,
    connection: &Value,
) -> Result<(), ConfigProblems> {
    let connection = ConnectorRef::from(connection);
    let id = connection.id().unwrap_or_default();
    let kind = connection.kind();
    let stated = ConnectorRef::from(&*connector);
    let connector_kind = stated.kind();
    let mut problems = ConfigProblems::default();

    let fits = kind == connector_kind
        || TYPES
            .iter()
            .any(|(name, others)| *name == kind && others.contains(&connector_kind));
    if !fits {
        problems.add(
            "/connection",
            format!("`{connector_kind}` cannot use `{id}`, which is a `{kind}` connection"),
        );
    }

    let mut config = match stated.config() {
        Value::Object(config) => config.clone(),
        Value::Null => Map::new(),
        _ => {
            problems.add("/config", "must be an object");
            Map::new()
        }
    };
    for (key, value) in &config {
        // I10: adding a proxy or turning TLS off would redirect or expose the connection's secret.
        let is_reserved =
            roles.has(key, OptionRole::Connection) || connection.config().get(key).is_some();
        let is_implied = key == "driver" && value == kind;
        if is_reserved && !is_implied && !value.is_null() {
            problems.add(
                format!("/config/{}", escape(key)),
                format!(
                    "`{key}` belongs to connection `{id}`. Set it there, or remove `connection`"
                ),
            );
        }
    }
    if !problems.is_empty() {
        return Err(problems);
    }

    config.extend(connection.config().as_object().cloned().unwrap_or_default());
    if connector_kind == "sql_query" {
        config.insert("driver".to_owned(), json!(kind));
    }
    connector.insert("config".to_owned(), config.into());
    connector.shift_remove("connection");
    Ok(())
}

/// A bundle whose connections are inlined.
pub(super) struct InlinedBundle<'a> {
    pub(super) bundle: Cow<'a, Value>,
    /// Where the inlined options came from.
    pub(super) origins: PointerMap,
    /// Pointers to the `config` of the sources and sinks whose connection has an error.
    incomplete: Vec<String>,
}

impl InlinedBundle<'_> {
    /// Returns the problems with their original pointers, except those about options that are absent
    /// only because their connection has an error.
    pub(super) fn relocate(&self, problems: &ConfigProblems) -> ConfigProblems {
        let mut relocated = ConfigProblems::default();
        for problem in problems {
            let pointer = problem.pointer.as_str();
            let is_absent = self.incomplete.iter().any(|config| {
                pointer == config
                    || (pointer.starts_with(config) && self.bundle.pointer(pointer).is_none())
            });
            if !is_absent {
                relocated.add(self.origins.original(pointer), problem.message.as_str());
            }
        }
        relocated
    }
}

/// Inlines the valid connections of a bundle, and reports the others.
pub(super) fn inline<'a>(
    bundle: &'a Value,
    catalog: &ConnectorCatalog,
    problems: &mut ConfigProblems,
) -> InlinedBundle<'a> {
    let (connections, invalid) = read(bundle, catalog, problems);
    let mut inlined = InlinedBundle {
        bundle: Cow::Borrowed(bundle),
        origins: PointerMap::default(),
        incomplete: Vec::new(),
    };
    if BundleRef::from(bundle).connections_section().is_some()
        && let Value::Object(root) = inlined.bundle.to_mut()
    {
        root.shift_remove("connections");
    }

    for list in ["sources", "sinks"] {
        for (index, connector) in bundle[list].as_array().into_iter().flatten().enumerate() {
            let stated = ConnectorRef::from(connector);
            let Some(name) = stated.connection_value() else {
                continue;
            };
            let roles = option_roles(catalog, stated.kind());
            let Value::Object(connector) = &mut inlined.bundle.to_mut()[list][index] else {
                continue;
            };
            connector.shift_remove("connection");
            if is_empty(name) {
                continue;
            }

            let pointer = format!("/{list}/{index}");
            let position = connections
                .iter()
                .position(|found| ConnectorRef::from(found).id_value() == Some(name));
            if position.is_none() {
                let message = undefined(name, connections);
                problems.add(format!("{pointer}/connection"), message);
            }
            let Some(position) = position.filter(|position| !invalid.contains(position)) else {
                inlined.incomplete.push(format!("{pointer}/config"));
                continue;
            };

            let connection = &connections[position];
            if let Err(conflicts) = apply_connection(connector, &roles, connection) {
                problems.add_nested(&pointer, conflicts);
                inlined.incomplete.push(format!("{pointer}/config"));
                continue;
            }
            let options = ConnectorRef::from(connection).config().as_object();
            for key in options.into_iter().flat_map(Map::keys) {
                inlined.origins.insert(
                    format!("{pointer}/config/{key}"),
                    &format!("/connections/{position}/config/{key}"),
                );
            }
        }
    }
    inlined
}

/// Returns the roles of the options of the source and the sink of a type.
fn option_roles(catalog: &ConnectorCatalog, kind: &str) -> OptionRoles {
    let sources = catalog.sources.iter();
    let sinks = catalog.sinks.iter();
    let schemas: Vec<Value> = sources
        .filter(|entry| entry.spec.kind == kind)
        .map(SourceEntry::schema)
        .chain(
            sinks
                .filter(|entry| entry.spec.kind == kind)
                .map(SinkEntry::schema),
        )
        .collect();
    OptionRoles::of_all(&schemas)
}

/// Returns the connections that a bundle defines, and the indexes of those that have errors.
fn read<'a>(
    bundle: &'a Value,
    catalog: &ConnectorCatalog,
    problems: &mut ConfigProblems,
) -> (&'a [Value], Vec<usize>) {
    let mut invalid = Vec::new();
    let section = BundleRef::from(bundle)
        .connections_section()
        .unwrap_or(&Value::Null);
    if !section.is_array() && !section.is_null() {
        problems.add("/connections", "must be a list of `{id, type, config}`");
    }

    let connections = section.as_array().map_or(&[][..], Vec::as_slice);
    for (index, connection) in connections.iter().enumerate() {
        let pointer = format!("/connections/{index}");
        let stated = ConnectorRef::from(connection);
        let schema = catalog
            .sinks
            .iter()
            .find(|entry| stated.kind() == entry.spec.kind)
            .map(SinkEntry::schema);
        let errors = check_connection(connection, schema.as_ref());
        if !errors.is_empty() {
            invalid.push(index);
        }
        problems.add_nested(&pointer, errors);

        let id = stated.id().unwrap_or_default();
        if ConnectorRef::find(&connections[..index], id).is_some() {
            problems.add(
                pointer,
                format!("connection `{id}` is defined more than once"),
            );
        }
    }
    (connections, invalid)
}

/// Describes a reference to a connection that does not exist.
fn undefined(name: &Value, connections: &[Value]) -> String {
    let name = name.as_str().unwrap_or_default();
    let mut report = ValidationReport::default();
    check_id(name, "", &mut report);
    // I10: anything but an ID is probably a URL with a password, so it is not quoted.
    if !report.problems.is_empty() {
        return "must be the ID of a connection; a database URL goes in `connection_string`"
            .to_owned();
    }

    match nearest(
        name,
        connections
            .iter()
            .map(|known| ConnectorRef::from(known).id().unwrap_or_default()),
    ) {
        Some(id) => format!("there is no connection `{name}`. Did you mean `{id}`?"),
        None => format!("there is no connection `{name}`. Define it under `connections`"),
    }
}
