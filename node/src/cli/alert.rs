//! `hermod alert`: lists, silences and tests alerts on a server.

use clap::{Args, Subcommand};
use hermod_alerts::{Alert, ChannelTestResult};
use hermod_host::{
    console::output::{self, cell},
    error::{CommandError, ProcessExit},
};
use hermod_model::resources::{NotificationTestResponse, SilenceAlertRequest, UnpagedList};

use super::ClientArgs;

const AFTER_HELP: &str = "\
Examples:
  hermod alert list
  hermod alert silence dead_letters.orders 8h
  hermod alert test";

/// List and silence alerts on a server, and test notification channels
#[derive(Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct AlertArgs {
    #[command(flatten)]
    client: ClientArgs,
    #[command(subcommand)]
    action: AlertCommand,
}

#[derive(Subcommand)]
enum AlertCommand {
    /// List alerts, firing ones first
    List,
    /// Silence an alert for a period of time
    Silence {
        /// Alert ID
        #[arg(value_name = "ID")]
        id: String,
        /// Duration, such as 4h
        #[arg(value_name = "TIME")]
        time: String,
    },
    /// Resume notifications for an alert
    Unsilence {
        /// Alert ID
        #[arg(value_name = "ID")]
        id: String,
    },
    /// Send a test notification to all channels
    Test,
}

pub(super) fn run(arguments: &AlertArgs) -> Result<ProcessExit, CommandError> {
    let client = arguments.client.client()?;
    match &arguments.action {
        AlertCommand::List => {
            let response = client.get(&["alerts"])?;
            arguments.client.print_as(&response.body, print)?;
        }
        AlertCommand::Silence { id, time } => {
            let body = SilenceAlertRequest {
                r#for: time.clone(),
            };
            let response = client.post_json(&["alerts", id, "silence"], &body)?;
            arguments.client.print(&response.body, |_| {
                output::line(format!("silenced `{id}` for {time}"));
            });
        }
        AlertCommand::Unsilence { id } => {
            let response = client.delete(&["alerts", id, "silence"])?;
            arguments.client.print(&response.body, |_| {
                output::line(format!("resumed notifications for `{id}`"));
            });
        }
        AlertCommand::Test => {
            let response = client.post(&["settings", "test"])?;
            arguments.client.print_as(&response.body, print_test)?;
        }
    }
    Ok(ProcessExit::Success)
}

fn print(alerts: &UnpagedList<Alert>) {
    let rows = alerts.data.iter().map(|alert| {
        let state = if alert.is_firing() {
            "firing"
        } else {
            "resolved"
        };
        [cell(&alert.id), state.to_owned(), cell(&alert.text)]
    });
    output::table(["ID", "STATE", "DESCRIPTION"], rows);
}

fn print_test(test: &NotificationTestResponse<ChannelTestResult>) {
    let rows = test
        .results
        .iter()
        .map(|result| [cell(&result.channel), cell(&result.ok), cell(&result.error)]);
    output::table(["CHANNEL", "SENT", "ERROR"], rows);
}
