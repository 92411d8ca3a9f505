//! `hermod connectors discover TYPE [KEY=VALUE …]`: lists the datasets that a source or sink can
//! access.

use std::path::PathBuf;

use clap::Args;
use hermod_api::{
    ErrorCode,
    platform::{DatasetSampleRequest, DiscoveryResponse},
};
use hermod_connectors::{sink, source};
use hermod_host::{
    admin::discovery::{self, DiscoveryTarget},
    console::output::{self, CliOutputFormat, cell},
    error::{CommandError, ProcessExit},
};
use serde_json::{Map, Value, json};

use super::{OutputArgs, document};

const AFTER_HELP: &str = "KEY=VALUE sets a connector option, as listed by `hermod connectors TYPE`. No workflow or \
 Hermod server is required.\n\n\
 Examples:\n  \
 hermod connectors discover postgres_cdc \
 connection_string='postgres://hermod@db.example.com/shop'\n  \
 hermod connectors discover postgres_cdc -f source.yaml --sample public.orders\n  \
 hermod connectors discover postgres --sink host=db.example.com dbname=warehouse table=x \
 --output json";

/// List the tables and columns, topics or files that a source or sink can access
#[derive(Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct DiscoverArgs {
    /// Connector type, as given by `type` in a document
    #[arg(value_name = "TYPE")]
    kind: String,
    /// Connector options
    #[arg(value_name = "KEY=VALUE")]
    settings: Vec<String>,
    /// A document {type, config} that supplies options not given on the command line
    #[arg(short, long, value_name = "FILE")]
    file: Option<PathBuf>,
    /// Use the sink of this type if there is also a source
    #[arg(long)]
    sink: bool,
    /// Show sample messages from this dataset
    #[arg(long, value_name = "NAME")]
    sample: Option<String>,
    #[command(flatten)]
    output: OutputArgs,
}

pub(super) fn run(arguments: &DiscoverArgs) -> Result<ProcessExit, CommandError> {
    let configured = load_config(arguments).map_err(|failure| {
        if failure.code != ErrorCode::Configuration || failure.hint.is_some() {
            return failure;
        }
        let kind = &arguments.kind;
        failure.with_hint(format!(
            "run `hermod connectors {kind}` to list its options"
        ))
    })?;
    let sample = arguments
        .sample
        .clone()
        .map(|dataset| DatasetSampleRequest::new(dataset, 5));
    let runtime = tokio::runtime::Runtime::new()
        .map_err(|error| CommandError::new(ErrorCode::Configuration, error.to_string()))?;
    let discovery = runtime.block_on(discovery::discover(configured, sample));
    let discovery = discovery.map_err(|message| {
        CommandError::new(ErrorCode::Configuration, message)
            .with_hint("check the connector options, and that the server or path is accessible")
    })?;
    if arguments.output.output == CliOutputFormat::Json {
        output::json(&discovery);
    } else {
        print(&discovery);
    }
    Ok(ProcessExit::Success)
}

/// Reads the configuration from the arguments and the file.
fn load_config(arguments: &DiscoverArgs) -> Result<DiscoveryTarget, CommandError> {
    let mut config = match &arguments.file {
        Some(file) => {
            let document = document::read(file)?;
            let config = document.value.get("config").cloned();
            let Value::Object(config) = config.unwrap_or(document.value) else {
                let message = format!("`{}` contains no configuration object", file.display());
                return Err(CommandError::new(ErrorCode::Configuration, message));
            };
            config
        }
        None => Map::new(),
    };
    for setting in &arguments.settings {
        let (key, value) = setting.split_once('=').ok_or_else(|| {
            let message = format!("`{setting}` is not of the form KEY=VALUE");
            CommandError::new(ErrorCode::Configuration, message)
        })?;
        // Arrays and objects are given as JSON. Anything else is a string, which is coerced to the
        // key's type.
        let parsed = value
            .starts_with(['[', '{'])
            .then(|| serde_json::from_str(value).ok());
        let value = parsed.flatten().unwrap_or_else(|| value.into());
        config.insert(key.to_owned(), value);
    }
    // This source requires `tables`, but discovery lists all tables regardless of its value.
    if arguments.kind == "postgres_cdc" && !config.contains_key("tables") {
        config.insert("tables".to_owned(), json!(["unused"]));
    }
    let config = Value::Object(config);
    let invalid = |problems: hermod_sdk::ConfigProblems| {
        let messages: Vec<String> = problems.iter().map(ToString::to_string).collect();
        CommandError::new(ErrorCode::Configuration, messages.join("\n"))
    };
    let kind = arguments.kind.as_str();
    match (source(kind).filter(|_| !arguments.sink), sink(kind)) {
        (Some(entry), _) => entry.configure(&config).map(DiscoveryTarget::Source),
        (None, Some(entry)) => entry.configure(&config).map(DiscoveryTarget::Sink),
        (None, None) => return Err(super::connectors::unknown_connector(kind)),
    }
    .map_err(invalid)
}

fn print(discovery: &DiscoveryResponse) {
    if !discovery.sample.is_empty() {
        return discovery.sample.iter().for_each(output::json);
    }
    let rows: Vec<_> = discovery
        .datasets
        .iter()
        .map(|dataset| {
            let is_key = |column: &&Value| column["key"] == true;
            let key: Vec<String> = dataset
                .columns
                .iter()
                .filter(is_key)
                .map(|column| cell(&column["name"]))
                .collect();
            let name = match dataset.schema.as_str() {
                "" => dataset.name.clone(),
                schema => format!("{schema}.{}", dataset.name),
            };
            [
                name,
                dataset.kind.clone(),
                cell(&json!(dataset.rows)),
                cell(&json!(dataset.bytes)),
                dataset.columns.len().to_string(),
                key.join(", "),
            ]
        })
        .collect();
    output::table(["NAME", "KIND", "ROWS", "BYTES", "COLUMNS", "KEY"], rows);
    for dataset in &discovery.datasets {
        for finding in &dataset.findings {
            let fix = finding.mend.as_ref().map(|fix| format!(". Fix: {fix}"));
            output::line(format!(
                "{} for {}: {}{}",
                finding.weight,
                dataset.name,
                finding.text,
                fix.unwrap_or_default()
            ));
        }
    }
}
