//! `hermod init [TEMPLATE] [FILE]`: creates a workflow document from a template.

mod edition;

use std::{
    fs::{self, File},
    io::{self, Write as _},
    path::{Path, PathBuf},
};

use clap::Args;
use hermod_api::ErrorCode;
use hermod_engine::internal::{Edition, workflow_schema};
use hermod_host::{
    bundle,
    console::output,
    error::{CommandError, ProcessExit},
};
use serde_json::json;

/// The template that runs without any setup.
const DEFAULT_TEMPLATE: &str = "starter";

/// The JSON Schema next to a new document. It is hidden, or a node would load it as a workflow.
const SCHEMA_FILE: &str = ".hermod.schema.json";

macro_rules! templates {
    ($($name:literal),* $(,)?) => {
        &[$(WorkflowTemplate {
            name: $name,
            text: include_str!(concat!("../../../examples/templates/", $name, ".yaml")),
        }),*]
    };
}

const TEMPLATES: &[WorkflowTemplate] = templates![
    "starter",
    "csv-to-postgres",
    "database-to-cache",
    "database-to-database",
    "database-to-files",
    "database-to-kafka",
    "database-to-mongodb",
    "database-to-rest-index",
    "database-to-search",
    "database-to-webhook",
    "database-to-workers",
    "enrich-with-post",
    "generator-to-browser",
    "generator-to-stdout",
    "http-to-postgres",
    "kafka-to-clickhouse",
    "kafka-to-postgres",
    "mqtt-to-file",
    "mysql-to-clickhouse",
    "order-paid-to-slack",
    "outbox-to-nats",
    "postgres-to-clickhouse",
    "redis-to-postgres",
    "signed-webhooks",
    "webhook-route",
    "webhook-to-clickhouse",
    "webhook-to-nats",
    "webhook-to-postgres",
    "webhook-to-rabbitmq",
    "webhook-to-redis",
    "webhook-to-s3",
    "webhook-with-fallback",
];

const AFTER_HELP: &str = "The workflow is named after FILE, which is never overwritten. A JSON Schema, \
 `.hermod.schema.json`, is written next to\n\
 it, so that editors with YAML support complete and check its keys.\n\n\
 It uses the latest edition. If you are logged in or HERMOD_SERVER is set, it uses your cluster's latest.\n\n\
 Examples:\n  \
 hermod init                                  a workflow that runs without any setup\n  \
 hermod init --list\n  \
 hermod init database-to-database shop.yaml";

/// Create a workflow document from a template
#[derive(Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct InitArgs {
    /// The template to start from
    #[arg(value_name = "TEMPLATE", default_value = DEFAULT_TEMPLATE)]
    template: String,
    /// The file to create (*.yaml, *.yml), or `-` for standard output [default: TEMPLATE.yaml]
    #[arg(value_name = "FILE")]
    file: Option<PathBuf>,
    /// List the templates
    #[arg(long, conflicts_with_all = ["template", "file"])]
    list: bool,
}

pub(super) fn run(arguments: &InitArgs) -> Result<ProcessExit, CommandError> {
    if arguments.list {
        let rows = TEMPLATES
            .iter()
            .map(|template| [template.name.to_owned(), template.summary()]);
        output::table(["TEMPLATE", "DESCRIPTION"], rows);
        return Ok(ProcessExit::Success);
    }

    let first = arguments.template.as_str();
    let (name, file) = match &arguments.file {
        Some(file) => (first, file.clone()),
        None if bundle::has_document_extension(Path::new(first)) => {
            (DEFAULT_TEMPLATE, first.into())
        }
        None => (first, format!("{first}.yaml").into()),
    };
    let template = WorkflowTemplate::find(name)?;
    let edition = edition::for_usual_server();
    if file == Path::new("-") {
        output::line(template.in_edition(edition).trim_end());
        return Ok(ProcessExit::Success);
    }

    let text = template.render(workflow_id(&file)?, edition);
    let path = file.display();
    create(&file, &text).map_err(|error| {
        CommandError::new(
            ErrorCode::Document,
            format!("cannot create `{path}`: {error}"),
        )
        .with_hint("choose another file, as in `hermod init starter orders.yaml`")
    })?;

    output::line(format!("created {path} from the template `{name}`\n"));
    output::line(template.comment().join("\n"));
    output::line(format!(
        "\nEdit it, then:\n  hermod validate {path}\n  hermod run {path}"
    ));
    if name == DEFAULT_TEMPLATE {
        output::line("\n`hermod init --list` shows the other templates.");
    }
    Ok(ProcessExit::Success)
}

/// Returns the file's name without its extension, if that is a valid ID.
fn workflow_id(file: &Path) -> Result<&str, CommandError> {
    let is_yaml = matches!(bundle::extension(file).as_deref(), Some("yaml" | "yml"));
    let id = file
        .file_stem()
        .and_then(|stem| stem.to_str())
        .unwrap_or_default();
    let is_valid = id.starts_with(|c: char| c.is_ascii_alphanumeric())
        && id
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.'));
    if is_yaml && is_valid {
        return Ok(id);
    }

    let message = format!("cannot name a workflow after `{}`", file.display());
    Err(CommandError::new(ErrorCode::Document, message)
        .with_hint("use letters, digits, `-`, `_` and `.`, and end the name in `.yaml`"))
}

fn create(file: &Path, text: &str) -> io::Result<()> {
    if let Some(directory) = file.parent() {
        fs::create_dir_all(directory)?;
    }
    File::create_new(file)?.write_all(text.as_bytes())?;

    let schema = workflow_schema(&bundle::catalog());
    fs::write(file.with_file_name(SCHEMA_FILE), schema.to_string())
}

/// A YAML document that starts with a comment, and whose workflow ID is the template's name.
struct WorkflowTemplate {
    name: &'static str,
    text: &'static str,
}

impl WorkflowTemplate {
    fn find(name: &str) -> Result<&'static Self, CommandError> {
        if let Some(template) = TEMPLATES.iter().find(|template| template.name == name) {
            return Ok(template);
        }

        let suggestion = hermod_sdk::nearest(name, TEMPLATES.iter().map(|template| template.name))
            .map_or_default(|similar| format!(". Did you mean `{similar}`?"));
        Err(CommandError::new(
            ErrorCode::Document,
            format!("unknown template `{name}`{suggestion}"),
        )
        .with_hint("`hermod init --list` shows the templates; a file's name must end in `.yaml`"))
    }

    fn comment(&self) -> Vec<&'static str> {
        self.text
            .lines()
            .map_while(|line| line.strip_prefix("# "))
            .collect()
    }

    /// Returns the first sentence of the comment.
    fn summary(&self) -> String {
        let comment = self.comment().join(" ");
        comment.split(". ").next().unwrap_or_default().to_owned()
    }

    /// Releases that know only the first edition reject the key.
    fn in_edition(&self, edition: Edition) -> String {
        let line = if edition == Edition::FIRST {
            String::new()
        } else {
            format!("edition: {edition}\n")
        };
        self.text
            .replacen(&format!("edition: {}\n", Edition::LATEST), &line, 1)
    }

    fn render(&self, id: &str, edition: Edition) -> String {
        let id_line = bundle::yaml(&json!({"id": id}));
        let body = self
            .in_edition(edition)
            .replacen(&format!("id: {}\n", self.name), &id_line, 1);
        format!("# yaml-language-server: $schema=./{SCHEMA_FILE}\n{body}")
    }
}
