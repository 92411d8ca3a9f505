//! `hermod connectors [TYPE]`: describes the available source and sink connectors.

use clap::{Args, Subcommand};
use hermod_api::ErrorCode;
use hermod_connectors::{SINKS, SOURCES};
use hermod_host::{
    console::output::{self, CliOutputFormat},
    error::{CommandError, ProcessExit},
};
use hermod_sdk::{ConnectorSpec, ConnectorStability};
use serde::Serialize;
use serde_json::{Value, json};

use super::{OutputArgs, discover};

const AFTER_HELP: &str = "\
Examples:
  hermod connectors
  hermod connectors file
  hermod connectors webhook --output json
  hermod connectors --markdown > reference.md
  hermod connectors discover --help";

/// Options whose keys are the same in every connector. The manual explains those keys once, so the
/// Markdown pages link there. The terminal has no links, and lists every key.
const SHARED_OPTIONS: [&str; 3] = ["identity", "proxy", "tls"];

#[derive(Subcommand)]
enum ConnectorsCommand {
    Discover(discover::DiscoverArgs),
}

/// List connectors, or show the schema and an example for one
#[derive(Args)]
#[command(after_help = AFTER_HELP, args_conflicts_with_subcommands = true)]
pub(super) struct ConnectorsArgs {
    #[command(subcommand)]
    action: Option<ConnectorsCommand>,
    /// Connector type, as given by `type` in a document
    #[arg(value_name = "TYPE")]
    kind: Option<String>,
    #[command(flatten)]
    output: OutputArgs,
    /// Print reference pages as Markdown
    #[arg(long, conflicts_with = "output")]
    markdown: bool,
}

/// A source or sink connector.
#[derive(Serialize)]
struct ConnectorListing {
    side: &'static str,
    #[serde(flatten)]
    spec: ConnectorSpec,
    #[serde(skip)]
    is_pushed: bool,
    /// The servers that its tests run against.
    #[serde(skip_serializing_if = "Option::is_none")]
    verified_with: Option<&'static str>,
    schema: Value,
    example: Value,
}

pub(super) fn run(arguments: &ConnectorsArgs) -> Result<ProcessExit, CommandError> {
    if let Some(ConnectorsCommand::Discover(arguments)) = &arguments.action {
        return discover::run(arguments);
    }
    let mut connectors = all_connectors();
    if let Some(kind) = &arguments.kind {
        connectors.retain(|connector| connector.spec.kind == kind);
        if connectors.is_empty() {
            return Err(unknown_connector(kind));
        }
    }
    if arguments.markdown {
        connectors.iter().for_each(print_markdown);
    } else if arguments.output.output == CliOutputFormat::Json {
        output::json(
            &connectors
                .iter()
                .map(ConnectorListing::to_json)
                .collect::<Vec<_>>(),
        );
    } else if arguments.kind.is_some() {
        connectors.iter().for_each(print_details);
    } else {
        print_table(&connectors);
    }
    Ok(ProcessExit::Success)
}

pub(super) fn unknown_connector(kind: &str) -> CommandError {
    let mut kinds: Vec<_> = all_connectors()
        .iter()
        .map(|connector| connector.spec.kind)
        .collect();
    kinds.sort_unstable();
    kinds.dedup();
    let suggestion = hermod_engine::nearest(kind, kinds.iter().copied())
        .map_or_else(String::new, |nearest_kind| {
            format!(" (did you mean `{nearest_kind}`?)")
        });
    let kinds = kinds.join("`, `");
    let message =
        format!("unknown connector `{kind}`{suggestion}; available connectors: `{kinds}`");
    CommandError::new(ErrorCode::Configuration, message)
        .with_hint("`hermod connectors` lists all connectors, and `hermod connectors TYPE` shows the options of one")
}

fn all_connectors() -> Vec<ConnectorListing> {
    let sources = SOURCES.iter().map(|entry| ConnectorListing {
        side: "source",
        spec: entry.spec,
        is_pushed: entry.push.is_some(),
        verified_with: entry.verified(),
        schema: entry.schema(),
        example: entry.example(),
    });
    let sinks = SINKS.iter().map(|entry| ConnectorListing {
        side: "sink",
        spec: entry.spec,
        is_pushed: false,
        verified_with: entry.verified(),
        schema: entry.schema(),
        example: entry.example(),
    });
    sources.chain(sinks).collect()
}

impl ConnectorListing {
    /// Summarizes the connector's delivery guarantees.
    fn guarantees(&self) -> String {
        let name = |value: Value| value.as_str().unwrap_or_default().replace('_', " ");
        let mut parts = if self.side == "sink" {
            let (confirms, repeats) = (json!(self.spec.confirms), json!(self.spec.repeats));
            let acknowledgment = match name(confirms).as_str() {
                "durable" => "ack: on disk".to_owned(),
                "accepted" => "ack: on receipt".to_owned(),
                other => format!("ack: {other}"),
            };
            vec![acknowledgment, name(repeats)]
        } else if self.spec.rereadable {
            vec!["replayable".to_owned()]
        } else if self.is_pushed {
            vec!["push-based".to_owned()]
        } else {
            vec!["not replayable".to_owned()]
        };
        if self.spec.stability == ConnectorStability::Experimental {
            parts.push("experimental".to_owned());
        }
        parts.join(", ")
    }

    /// Summarizes the guarantees and the servers that the connector was tested against.
    fn guarantees_and_verification(&self) -> String {
        let verified = self
            .verified_with
            .map(|servers| format!("; tested against {servers}"));
        self.guarantees() + &verified.unwrap_or_default()
    }

    /// Returns the connector as JSON, omitting fields that do not apply to its side.
    fn to_json(&self) -> Value {
        let mut value = json!(self);
        let inapplicable: &[&str] = if self.side == "sink" {
            &["rereadable"]
        } else {
            &["confirms", "repeats", "partial"]
        };
        if let Some(fields) = value.as_object_mut() {
            fields.retain(|name, _| !inapplicable.contains(&name.as_str()));
        }
        value
    }

    /// Returns an example entry for a document.
    fn example_document(&self) -> Value {
        json!({"id": format!("my-{}", self.spec.kind), "type": self.spec.kind, "config": self.example})
    }
}

fn print_table(connectors: &[ConnectorListing]) {
    let rows = connectors.iter().map(|connector| {
        let spec = connector.spec;
        [
            connector.side.to_owned(),
            spec.kind.to_owned(),
            connector.guarantees(),
            connector.verified_with.unwrap_or("-").to_owned(),
            spec.summary.to_owned(),
        ]
    });
    output::table(
        ["SIDE", "TYPE", "GUARANTEES", "TESTED AGAINST", "SUMMARY"],
        rows,
    );
}

fn print_details(connector: &ConnectorListing) {
    let spec = connector.spec;
    output::line(format!(
        "{} `{}`: {}",
        connector.side, spec.kind, spec.title
    ));
    output::line(format!(
        "{}\n{}\n\n`config` keys:",
        spec.summary,
        connector.guarantees_and_verification()
    ));
    output::table(
        ["KEY", "TYPE", "DEFAULT", "DESCRIPTION"],
        rows(&connector.schema, 60),
    );
    output::line("\nExample:");
    output::json(&connector.example_document());
    output::line("\nSchema:");
    output::json(&connector.schema);
    output::line("");
}

fn print_markdown(connector: &ConnectorListing) {
    let spec = connector.spec;
    output::line(format!(
        "## {} `{}`: {}\n",
        connector.side, spec.kind, spec.title
    ));
    let guarantees = connector.guarantees_and_verification();
    output::line(format!("{}\n\n*{guarantees}*\n", spec.summary));
    output::line("| key | type | default | description |\n|---|---|---|---|");
    for [key, kind, default, description] in rows(&connector.schema, usize::MAX) {
        let parent = key.split_once('.').map(|(parent, _)| parent);
        if parent.is_some_and(|parent| SHARED_OPTIONS.contains(&parent)) {
            continue;
        }

        let description = description.replace('|', "\\|");
        let link = if kind == "object" && SHARED_OPTIONS.contains(&key.as_str()) {
            format!(" See [its keys](shared-options.md#{key}).")
        } else {
            String::new()
        };
        output::line(format!(
            "| `{key}` | {kind} | {default} | {description}{link} |"
        ));
    }
    output::line("\n```json");
    output::json(&connector.example_document());
    output::line("```\n");
}

/// Returns one row for each key of a schema.
fn rows(schema: &Value, width: usize) -> Vec<[String; 4]> {
    let keys = hermod_sdk::reference_keys(schema).into_iter();
    let rows = keys.map(|key| {
        let description = if width == usize::MAX {
            key.what
        } else {
            output::truncate(&key.what, width)
        };
        [key.path, key.kind, key.default, description]
    });
    rows.collect()
}
