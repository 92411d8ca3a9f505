//! `hermod config`: shows each configuration key with its value and origin.

use clap::Args;
use hermod_host::{
    config::{NodeConfig, RawSettings, variable},
    console::output::{self, CliOutputFormat},
    error::{CommandError, ProcessExit},
};
use serde_json::{Map, Value, json};

use super::OutputArgs;

const AFTER_HELP: &str = "Precedence, highest first: flags, environment variables, the configuration file, defaults.\n\n\
 Examples:\n  \
 hermod config\n  \
 HERMOD_PORT=9000 hermod config --output json";

/// Show each configuration key with its value and origin
#[derive(Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct ConfigArgs {
    #[command(flatten)]
    output: OutputArgs,
}

pub(super) fn run(
    settings: &RawSettings,
    arguments: &ConfigArgs,
) -> Result<ProcessExit, CommandError> {
    match arguments.output.output {
        CliOutputFormat::Json => print_json(settings),
        CliOutputFormat::Table => print_table(settings),
    }
    match NodeConfig::new(settings) {
        Ok(_) => Ok(ProcessExit::Success),
        Err(errors) => Err(super::invalid_config(errors)),
    }
}

fn print_table(settings: &RawSettings) {
    let rows = settings.all.iter().map(|setting| {
        let key = setting.key;
        let value = setting.redacted();
        [
            key.name.to_owned(),
            value,
            setting.origin.to_string(),
            key.summary.to_owned(),
        ]
    });
    output::table(["KEY", "VALUE", "ORIGIN", "DESCRIPTION"], rows);
    for unknown in &settings.unknown_variables {
        output::line(format!("\n{unknown}"));
    }
    if !settings.service_variables.is_empty() {
        output::line(format!(
            "\n{}",
            variable::ignored_notice(&settings.service_variables)
        ));
    }
}

fn print_json(settings: &RawSettings) {
    let keys: Map<String, Value> = settings
        .all
        .iter()
        .map(|setting| {
            let key = setting.key;
            let entry = json!({
                "value": setting.redacted(),
                "origin": setting.origin,
                "default": key.default,
                "flag": format!("--{}", key.flag()),
                "variable": key.variable(),
                "summary": key.summary,
            });
            (key.name.to_owned(), entry)
        })
        .collect();
    let unknown_variables = settings
        .unknown_variables
        .iter()
        .map(|unknown| unknown.name.as_str());
    output::json(&json!({
        "keys": keys,
        "unknown_variables": unknown_variables.collect::<Vec<_>>(),
        "service_variables": settings.service_variables,
    }));
}
