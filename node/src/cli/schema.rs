//! `hermod schema`: manages schemas on a server.

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand, ValueEnum};
use hermod_api::ErrorCode;
use hermod_host::{
    client::{ApiClient, parse},
    console::output::{self, cell},
    error::{CommandError, ProcessExit},
};
use hermod_model::{
    document::SchemaRef,
    resources::{SchemaDraft, SchemaReference, SchemaView, UnpagedList, ValidationResponse},
};
use serde_json::{Value, json};

use super::ClientArgs;

const AFTER_HELP: &str = "FILE contains the schema: *.avsc is Avro, *.proto is Protobuf, and anything else is JSON \
 Schema unless `--type` is given.\n\
 A workflow references a schema as `schema: registry:NAME`, or as `registry:NAME@3` for a \
 specific version.\n\n\
 Examples:\n  \
 hermod schema register orders -f order.avsc --owner sales\n  \
 hermod schema check orders -f order.avsc\n  \
 hermod schema register orders -f order.proto --reference money.proto=types/money.proto \
 --message shop.Order\n  \
 hermod schema show orders --version 2 > order.avsc\n  \
 hermod schema list";

/// List, show, register, check and delete schemas on a server
#[derive(Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct SchemaArgs {
    #[command(flatten)]
    client: ClientArgs,
    #[command(subcommand)]
    action: SchemaCommand,
}

#[derive(Subcommand)]
enum SchemaCommand {
    /// List schemas
    List {
        /// Only schemas whose name contains this text
        #[arg(long, value_name = "TEXT")]
        search: Option<String>,
    },
    /// Print a schema definition
    Show {
        /// Schema name
        #[arg(value_name = "NAME")]
        name: String,
        /// Version number [default: the latest]
        #[arg(long, value_name = "NUMBER")]
        version: Option<u64>,
    },
    /// Register a new version, unless it is identical to the latest
    Register(SchemaVersionArgs),
    /// Check whether a version can be registered, and list incompatible changes
    Check(SchemaVersionArgs),
    /// Delete a schema that no workflow references
    Delete {
        /// Schema name
        #[arg(value_name = "NAME")]
        name: String,
    },
}

#[derive(Args)]
struct SchemaVersionArgs {
    /// Schema name
    #[arg(value_name = "NAME")]
    name: String,
    /// File with the schema definition
    #[arg(short, long, value_name = "FILE")]
    file: PathBuf,
    /// Schema type [default: inferred from the file extension]
    #[arg(long = "type", value_name = "TYPE", value_enum, ignore_case = true)]
    kind: Option<SchemaTypeArg>,
    /// A referenced schema, under the name by which it is referenced
    #[arg(long = "reference", value_name = "NAME=FILE")]
    references: Vec<String>,
    /// Protobuf message name [default: the first message in the file]
    #[arg(long, value_name = "MESSAGE")]
    message: Option<String>,
    /// Compatibility mode for this and later versions: backward, forward or full (each also with
    /// `_transitive`), or none
    #[arg(long, value_name = "MODE")]
    compatibility: Option<String>,
    /// Owner of the schema
    #[arg(long, value_name = "TEXT")]
    owner: Option<String>,
}

#[derive(Clone, Copy, ValueEnum)]
enum SchemaTypeArg {
    /// JSON Schema
    Json,
    /// Avro
    Avro,
    /// A .proto file
    Protobuf,
}

impl SchemaTypeArg {
    fn from_extension(file: &Path) -> Self {
        match hermod_host::bundle::extension(file).as_deref() {
            Some("avsc") => Self::Avro,
            Some("proto") => Self::Protobuf,
            _ => Self::Json,
        }
    }

    const fn name(self) -> &'static str {
        match self {
            Self::Json => "json",
            Self::Avro => "avro",
            Self::Protobuf => "protobuf",
        }
    }
}

pub(super) fn run(arguments: &SchemaArgs) -> Result<ProcessExit, CommandError> {
    let (client_args, client) = (&arguments.client, arguments.client.client()?);
    match &arguments.action {
        SchemaCommand::List { search } => {
            let schemas = client.list_all("schemas", search.as_deref())?;
            client_args.print_as(&json!(UnpagedList { data: schemas }), print_list)?;
        }
        SchemaCommand::Show { name, version } => {
            let version = version.map(|version| version.to_string());
            let schema = match &version {
                Some(version) => client.get(&["schemas", name, "versions", version])?,
                None => client.get(&["schemas", name])?,
            };
            client_args.print(&schema.body, |schema| {
                output::line(cell(SchemaRef::from(schema).definition()));
            });
        }
        SchemaCommand::Register(draft) => {
            let response = submit(&client, &["schemas"], draft)?;
            client_args.print_as(&response, |registered: &SchemaView| {
                output::line(format!(
                    "schema `{}` is at version {}",
                    draft.name, registered.version
                ));
            })?;
        }
        SchemaCommand::Check(draft) => {
            let response = submit(&client, &["schemas", "check"], draft)?;
            let ValidationResponse {
                valid: is_valid,
                problems,
                ..
            } = parse(&response)?;
            client_args.print(&response, |_| {
                if is_valid {
                    output::line(format!(
                        "valid as the next version of schema `{}`",
                        draft.name
                    ));
                }
                for problem in &problems {
                    output::line(cell(&problem.message));
                }
            });
            return Ok(ProcessExit::success_if(is_valid));
        }
        SchemaCommand::Delete { name } => {
            client.remove(&["schemas", name], false)?;
            let response = json!({"id": name, "deleted": true});
            client_args.print(&response, |_| {
                output::line(format!("deleted schema `{name}`"));
            });
        }
    }
    Ok(ProcessExit::Success)
}

fn submit(
    client: &ApiClient,
    path: &[&str],
    draft: &SchemaVersionArgs,
) -> Result<Value, CommandError> {
    let kind = draft
        .kind
        .unwrap_or_else(|| SchemaTypeArg::from_extension(&draft.file));
    let schema = read(&draft.file)?;

    let mut references = Vec::new();
    for reference in &draft.references {
        let Some((name, file)) = reference.split_once('=') else {
            let message = format!("`--reference {reference}` is not of the form NAME=FILE");
            return Err(CommandError::new(ErrorCode::Configuration, message));
        };
        references.push(SchemaReference {
            name: name.to_owned(),
            schema: read(Path::new(file))?.into(),
        });
    }

    let body = SchemaDraft {
        name: draft.name.clone(),
        kind: kind.name().to_owned(),
        schema: schema.into(),
        references,
        message: draft.message.clone(),
        owner: draft.owner.clone(),
        description: None,
        compatibility: draft.compatibility.clone(),
    };
    Ok(client.post_json(path, &body)?.body)
}

fn read(file: &Path) -> Result<String, CommandError> {
    let text = hermod_sdk::read_text(file);
    text.map_err(|error| {
        CommandError::new(ErrorCode::Document, format!("{}: {error}", file.display()))
    })
}

fn print_list(schemas: &UnpagedList<SchemaView>) {
    let rows = schemas.data.iter().map(|schema| {
        [
            cell(&schema.id),
            cell(&schema.version),
            cell(&schema.compatibility),
            cell(&schema.owner),
            cell(&schema.metadata.changed_at),
        ]
    });
    output::table(
        ["NAME", "VERSION", "COMPATIBILITY", "OWNER", "CHANGED"],
        rows,
    );
}
