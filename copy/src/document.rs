//! Builds the workflow of a copy.

use std::{path::Path, sync::Arc};

use hermod_connectors::{
    LocalFilesConfig,
    internal::{COPY_SINK_ID, OFFSET_TABLE},
};
use hermod_engine::{
    WorkflowPlan,
    internal::{DEFAULTS_VERSION, Edition},
};
use hermod_host::{bundle, error::CommandError};
use hermod_sdk::{
    ConnectorError, ErrorKind, SourceContext, SourceFactory, SourceOpener, internal::OptionSchema,
    schema_of, validate,
};
use serde::Serialize;
use serde_json::{Value, json};

use super::{
    endpoint::{CopyEndpoint, CopySide, FileLayout, partial_path},
    error::{details, failed, refused},
    folder::split_pattern,
    request::CopyRequest,
    url::{DatabaseUrl, ServerKind},
};

/// The options with which one table of a SQLite file is read by the `sql_query` source.
const QUERY_OPTIONS: [&str; 3] = ["query=", "key=", "incremental_column="];

/// The largest record that the `file` source can read.
const RECORD_BYTES_MAX: usize = 16 << 20;

/// Keeps a source that is faster than the target from filling the local disk (I9).
const BUFFER_BYTES: u64 = 1 << 30;

/// The workflow of a copy, in the short form.
#[derive(Serialize)]
struct CopyWorkflow {
    #[serde(skip_serializing_if = "Option::is_none")]
    edition: Option<Edition>,
    id: String,
    source: Value,
    sink: Value,
    buffer: Value,
    #[serde(skip_serializing_if = "Option::is_none")]
    acknowledge: Option<&'static str>,
}

/// Returns the workflow for the user to read and save. Secrets become references (I10).
pub fn workflow_document(request: &CopyRequest) -> Result<Value, CommandError> {
    plan(request, "copy", request.arguments.follow)?;

    let mut document = workflow(request, &request.name(), request.arguments.follow)?;
    for (options, side, endpoint) in [
        (&mut document.source, CopySide::From, &request.from),
        (&mut document.sink, CopySide::To, &request.to),
    ] {
        if let CopyEndpoint::Server(url) = endpoint
            && url.has_password()
        {
            let (key, variable) = match url.kind {
                ServerKind::ClickHouse => ("password", "PASSWORD"),
                _ => (url_key(url), "URL"),
            };
            options[key] = format!("${{env:{}_{variable}}}", side.name()).into();
        }
    }
    Ok(json!(document))
}

/// Returns the plan to run.
pub(crate) fn plan(
    request: &CopyRequest,
    id: &str,
    follow: bool,
) -> Result<WorkflowPlan, CommandError> {
    let mut document = workflow(request, id, follow)?;
    if request.to.server_kind() != Some(ServerKind::Mongodb) {
        document.sink["id"] = COPY_SINK_ID.into();
    }
    if request.loads_file() && !follow {
        // With `delivered`, every row needs its own position, which is larger than most rows.
        document.acknowledge = Some("durable");
    }
    // A header alone gives no types, and a table of text columns would keep them for later rows.
    let knows_types = request.from.layout() == Some(FileLayout::Json);
    let takes_event = matches!(request.to, CopyEndpoint::Export(_))
        || (request.to.is_database() && knows_types && !request.has_target_table);
    if takes_event
        && document.source["infer_types"] == true
        && document.source["create_empty"].is_null()
    {
        document.source["create_empty"] = true.into();
    }
    if let CopyEndpoint::File(path, _) = &request.to {
        document.sink["filename"] = json!(partial_path(path));
    }

    match bundle::validate_value(Path::new("copy"), json!(document)) {
        Ok(valid) => Ok(valid.plan_with_defaults(DEFAULTS_VERSION)),
        Err(error) => {
            let problems = error
                .details
                .iter()
                .map(|detail| detail.text.replacen("copy: ", "", 1));
            let hint = "`hermod connectors TYPE` lists the options of a source or sink";
            Err(refused("a URL or an option is invalid", hint).with_details(details(problems)))
        }
    }
}

/// Returns a plan's source, and the context in which it runs.
pub(crate) fn source_of(plan: &WorkflowPlan) -> (Arc<dyn SourceFactory>, SourceContext) {
    let SourceOpener::Pull(source) = &plan.source.opener else {
        unreachable!("a copy has no push source")
    };
    let cx = SourceContext {
        workflow: plan.id.clone(),
        source: plan.source.id.clone(),
        generation: 0,
    };
    (source.clone(), cx)
}

/// Returns the settings of a source that reads files.
pub(crate) fn file_source_config(request: &CopyRequest) -> Result<LocalFilesConfig, CommandError> {
    let mut source = workflow(request, "copy", request.arguments.follow)?.source;
    let schema = schema_of::<LocalFilesConfig>();
    if let Some(options) = source.as_object_mut() {
        // The others, such as `type`, are the engine's.
        options.retain(|key, _| OptionSchema::from(&schema).declared(key).is_some());
    }
    validate(&schema, &source).map_err(failed)
}

/// Configures a source that is not part of the workflow.
pub(crate) fn standalone_source(
    kind: &str,
    config: &Value,
) -> Result<Arc<dyn SourceFactory>, ConnectorError> {
    match hermod_connectors::source(kind).map(|entry| entry.configure(config)) {
        Some(Ok(SourceOpener::Pull(source))) => Ok(source),
        Some(Err(problems)) => Err(ConnectorError::new(
            ErrorKind::Invalid,
            problems.to_string(),
        )),
        _ => unreachable!("`{kind}` is a pull source of every build"),
    }
}

/// Returns the options with which the `file` source reads a file.
pub(crate) fn file_options(path: &Path, layout: FileLayout) -> Value {
    let format = match layout {
        FileLayout::Cells => "csv",
        FileLayout::Json => "ndjson",
    };
    let mut options =
        json!({"local_path": path, "format": format, "line_bytes_max": RECORD_BYTES_MAX});
    if let Some((folder, pattern)) = split_pattern(path) {
        options["local_path"] = json!(folder);
        options["pattern"] = pattern.into();
    }
    options
}

/// Returns those of a side's `KEY=VALUE` arguments that any connection to it needs.
pub(crate) fn login_options(options: &[String]) -> Vec<String> {
    let mut options = options.to_vec();
    options.retain(|option| {
        ["identity", "proxy", "ssl", "tls", "user"]
            .iter()
            .any(|key| option.starts_with(key))
    });
    options
}

/// Applies `KEY=VALUE` arguments to a source or sink.
pub(crate) fn with_options(
    mut connector: Value,
    options: &[String],
) -> Result<Value, CommandError> {
    for option in options {
        let Some((key, text)) = option.split_once('=') else {
            return Err(refused(
                "an option is not of the form KEY=VALUE",
                "write it like `encoding=utf-8`",
            ));
        };
        // The checks that protect the target rely on these.
        if matches!(
            key,
            "type"
                | "id"
                | "config"
                | "connection_string"
                | "uri"
                | "url"
                | "host"
                | "port"
                | "dbname"
                | "database"
                | "password"
                | "path"
                | "local_path"
                | "filename"
                | "mode"
                | "snapshot"
                | "table"
                | "tables"
                | "collection"
                | "collections"
        ) {
            return Err(refused(
                format!("option `{key}` follows from the other arguments"),
                "use FROM, TO, `--tables`, `--into` or `--follow`, or edit the output of `--print`",
            ));
        }

        if key == "exclude_tables"
            && let Some(Value::Array(excluded)) = connector.get_mut(key)
        {
            let listed: Option<Vec<Value>> = serde_json::from_str(text).ok();
            excluded.extend(
                listed.unwrap_or_else(|| text.split(',').map(|name| name.trim().into()).collect()),
            );
            continue;
        }

        // Validation converts a string to the option's type.
        let nested = serde_json::from_str(text)
            .ok()
            .filter(|_| text.starts_with(['[', '{']));
        connector[key] = nested.unwrap_or_else(|| Value::from(text));
    }
    Ok(connector)
}

/// Adds to a `file` source's `text_columns`, except for the columns that the user has given a type.
fn with_text_columns(mut source: Value, names: &[String]) -> Value {
    for name in names {
        if source["column_types"].get(name).is_some() {
            continue;
        }

        let mut listed = match source["text_columns"].take() {
            Value::Array(listed) => listed,
            Value::String(listed) => listed.split(',').map(|name| name.trim().into()).collect(),
            _ => Vec::new(),
        };
        listed.push(name.as_str().into());
        source["text_columns"] = listed.into();
    }
    source
}

fn workflow(request: &CopyRequest, id: &str, follow: bool) -> Result<CopyWorkflow, CommandError> {
    let arguments = &request.arguments;
    let source = match &request.from {
        CopyEndpoint::Server(url) => server_source(request, url, follow),
        CopyEndpoint::Sqlite(path) => sqlite_source(request, path),
        CopyEndpoint::File(path, layout) => file_source(request, path, *layout, follow),
        CopyEndpoint::Export(_) | CopyEndpoint::Stdout => {
            unreachable!("a request never has it as its source")
        }
    };
    let mut source = with_options(source, &arguments.from_option)?;
    if !request.not_null_columns.is_empty() {
        source["not_null_columns"] = json!(request.not_null_columns);
    }

    // With `delivered`, every row needs its own position, which rules out blocks.
    let is_durable = !follow && request.from.server_kind() == Some(ServerKind::Postgres);
    Ok(CopyWorkflow {
        edition: arguments.edition,
        id: id.to_owned(),
        source: with_text_columns(source, &request.text_columns),
        sink: with_options(sink(request)?, &arguments.to_option)?,
        buffer: json!({"type": "file", "bytes": BUFFER_BYTES}),
        acknowledge: is_durable.then_some("durable"),
    })
}

fn url_key(url: &DatabaseUrl) -> &'static str {
    match url.kind {
        ServerKind::Postgres | ServerKind::Mysql => "connection_string",
        ServerKind::Mongodb => "uri",
        ServerKind::ClickHouse => "url",
    }
}

fn server_connector(kind: &str, url: &DatabaseUrl) -> Value {
    let mut connector = json!({"type": kind, url_key(url): url.reveal()});
    if url.kind == ServerKind::Mongodb {
        connector["database"] = url.database().into();
    }
    connector
}

fn server_source(request: &CopyRequest, url: &DatabaseUrl, follow: bool) -> Value {
    let (kind, selection_key, everything) = match url.kind {
        ServerKind::Postgres => ("postgres_cdc", "tables", "*.*"),
        ServerKind::Mysql => ("mysql_cdc", "tables", "*"),
        ServerKind::Mongodb => ("mongodb", "collections", "*"),
        ServerKind::ClickHouse => unreachable!("a request never has it as its source"),
    };

    let mut source = server_connector(kind, url);
    source[selection_key] = match &request.arguments.tables[..] {
        [] => json!([everything]),
        tables => json!(tables),
    };
    if !follow {
        source["snapshot"] = "only".into();
    }
    if url.kind == ServerKind::Mongodb {
        return source;
    }

    with_sql_options(source, request)
}

fn sqlite_source(request: &CopyRequest, path: &Path) -> Value {
    let arguments = &request.arguments;
    let mut options = arguments.from_option.iter();
    if options.any(|option| QUERY_OPTIONS.iter().any(|key| option.starts_with(key)))
        && let [table] = &arguments.tables[..]
    {
        return json!({"type": "sql_query", "path": path, "table": table, "once": true});
    }

    let mut source = json!({"type": "sqlite", "path": path});
    if !arguments.tables.is_empty() {
        source["tables"] = json!(arguments.tables);
    }
    // Files and SQLite store a timestamp as text, whose notation must then stay. MongoDB would round it.
    let is_parquet =
        matches!(&request.to, CopyEndpoint::Export(target) if target.layout().is_none());
    if !is_parquet && matches!(request.to.server_kind(), None | Some(ServerKind::Mongodb)) {
        source["declared_types"] = false.into();
    }
    with_sql_options(source, request)
}

/// Adds the options that the sources of all SQL databases have.
fn with_sql_options(mut source: Value, request: &CopyRequest) -> Value {
    // The source may itself be the target of a copy.
    let mut excluded = vec![OFFSET_TABLE];
    excluded.extend(request.excluded_tables.iter().map(String::as_str));
    source["exclude_tables"] = json!(excluded);

    match &request.to {
        _ if request.is_migration() => {}
        CopyEndpoint::Server(target) if target.kind == ServerKind::ClickHouse => {}
        CopyEndpoint::Server(_) => source["copy"] = json!(["indexes", "defaults", "sequences"]),
        CopyEndpoint::Sqlite(_) => source["copy"] = json!(["indexes"]),
        CopyEndpoint::File(..) | CopyEndpoint::Export(_) | CopyEndpoint::Stdout => {}
    }
    source
}

fn file_source(request: &CopyRequest, path: &Path, layout: FileLayout, follow: bool) -> Value {
    let mut source = file_options(path, layout);
    if let Some(options) = source.as_object_mut() {
        options.shift_insert(0, "type".to_owned(), "file".into());
    }
    if !follow {
        source["mode"] = "once".into();
    }
    if layout == FileLayout::Cells {
        source["null_if_empty"] = true.into();
    }
    if request.to.layout() != Some(layout) || request.to.takes_tables() || request.unites_files {
        source["infer_types"] = true.into();
    }
    if matches!(request.to, CopyEndpoint::Sqlite(_)) {
        source["float_decimals"] = true.into();
    }
    source
}

fn sink(request: &CopyRequest) -> Result<Value, CommandError> {
    let mut sink = match &request.to {
        CopyEndpoint::Server(url) => match url.kind {
            ServerKind::Postgres => server_connector("postgres", url),
            ServerKind::Mysql => server_connector("mysql", url),
            ServerKind::Mongodb => server_connector("mongodb", url),
            ServerKind::ClickHouse => url.clickhouse_sink()?,
        },
        CopyEndpoint::Sqlite(path) => json!({"type": "sqlite", "path": path}),
        CopyEndpoint::File(path, FileLayout::Json) => json!({"type": "file", "filename": path}),
        CopyEndpoint::File(path, FileLayout::Cells) => {
            json!({"type": "file", "filename": path, "format": "csv", "delimiter": target_delimiter(request, path)})
        }
        // The attempt replaces this sink with its export.
        CopyEndpoint::Export(target) => json!({"type": "file", "filename": target.identity()}),
        CopyEndpoint::Stdout => json!({"type": "stdout"}),
    };

    match (&request.target_name, request.to.server_kind()) {
        (Some(name), Some(ServerKind::Mongodb)) => sink["collection"] = json!(name),
        (Some(name), _) => {
            sink["table"] = json!(name);
            sink["mapping"] = "auto".into();
        }
        (None, _) => {}
    }
    if request.flags().lowercase {
        sink["table"] = request
            .target_template()
            .replace("{table}", "{table:lower}")
            .into();
        sink["mapping"] = "auto".into();
    }
    if request.flags().data_only {
        sink["on_schema_change"] = "ignore".into();
    }
    if request.applies_as_client {
        sink["apply_as"] = "client".into();
    }
    Ok(sink)
}

/// Returns the delimiter with which a target file is written.
pub(crate) fn target_delimiter<'a>(request: &'a CopyRequest, path: &Path) -> &'a str {
    let is_tsv = bundle::extension(path).is_some_and(|extension| extension == "tsv");
    let mut options = request.arguments.to_option.iter().rev();
    options
        .find_map(|option| option.strip_prefix("delimiter="))
        .unwrap_or(if is_tsv { "\t" } else { "," })
}
