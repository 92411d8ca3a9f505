//! The subjects that sources select by wildcard and that sinks write.

use hermod_sdk::{
    ConnectorError, Secret, fingerprint,
    internal::{DatasetName, InputPattern, Located, OutputLocator, OutputRole, SinkOutput},
};

use super::{
    client::NatsConnection,
    config::NatsConnectionConfig,
    subject::{buffer_subject, filter_matches},
};
use crate::topic_output::TopicOutput;

/// The subjects that a source receives.
pub(crate) struct NatsSubjectPattern {
    pub(crate) filter: String,
    /// The subjects that its stream stores, if it reads one.
    pub(crate) stream_subjects: Option<Vec<String>>,
}

impl NatsSubjectPattern {
    pub(crate) fn on(
        self,
        connection: &NatsConnection,
        access: &NatsConnectionConfig,
    ) -> Result<Located<dyn InputPattern>, ConnectorError> {
        Ok(Located {
            server: identity(connection, access)?,
            datasets: Box::new(self),
        })
    }
}

impl InputPattern for NatsSubjectPattern {
    fn selects(&self, dataset: &DatasetName) -> bool {
        let subject = &*dataset.name;
        // A stream with a single subject is just another name for it.
        let is_stored = self.stream_subjects.as_ref().is_none_or(|filters| {
            *filters != [subject] && filters.iter().any(|filter| filter_matches(filter, subject))
        });
        is_stored && self.filter != subject && filter_matches(&self.filter, subject)
    }

    fn option(&self) -> &'static str {
        "subject"
    }
}

pub(crate) fn output(
    access: &NatsConnectionConfig,
    subject: &str,
    workflow: &str,
    role: OutputRole,
) -> OutputLocator {
    let buffer = (role == OutputRole::Buffer).then(|| buffer_subject(subject, workflow));
    let subjects = TopicOutput::new(subject, role, buffer);
    OutputLocator::new("nats", (access.clone(), subjects), locate_output)
}

async fn locate_output(
    (access, subjects): (NatsConnectionConfig, TopicOutput),
) -> Result<Located<dyn SinkOutput>, ConnectorError> {
    let connection = NatsConnection::open(&access).await?;
    Ok(Located {
        server: identity(&connection, &access)?,
        datasets: Box::new(subjects),
    })
}

/// Identifies the server, its cluster and the login. Another login may belong to another account,
/// whose subjects are separate.
fn identity(
    connection: &NatsConnection,
    access: &NatsConnectionConfig,
) -> Result<Vec<String>, ConnectorError> {
    let mut login = access.username.clone().unwrap_or_default();
    for secret in [&access.token, &access.nkey, &access.credentials] {
        login.extend(secret.as_ref().map(Secret::resolve).transpose()?);
    }
    let login = fingerprint(login.as_bytes());

    let info = connection.client.server_info();
    let cluster = info.cluster.unwrap_or_default();
    Ok(info
        .connect_urls
        .iter()
        .chain([&info.server_id])
        .map(|server| format!("{cluster} {server} {login}"))
        .collect())
}
