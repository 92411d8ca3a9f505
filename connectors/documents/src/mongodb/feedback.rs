//! Finds out whether a source and a sink use the same database, and which collections the sink writes.

use bson::rawdoc;
use hermod_connectors_kit::text::interpolation::{MessageTextTemplate, TemplateMessageContext};
use hermod_sdk::{
    ConnectorError, Message,
    internal::{DatasetName, InputPattern, Located, SinkOutput},
};

use super::{
    client::{MongodbClient, MongodbMembers},
    config::MongodbServer,
};

pub(crate) struct WrittenCollections(pub(crate) MessageTextTemplate);

impl SinkOutput for WrittenCollections {
    fn owns(&self, collection: &DatasetName, _: &dyn InputPattern) -> bool {
        self.0.fixed() == Some(&collection.name)
    }

    fn destination(&self, message: &Message) -> Option<DatasetName> {
        self.0
            .render(&TemplateMessageContext::new(message, None))
            .ok()
            .map(DatasetName::new)
    }
}

/// Places collections in a database, identified by the process of its primary or router. That changes
/// with a failover, so the configured address counts too.
pub(crate) async fn in_database<T: ?Sized>(
    server: &MongodbServer,
    datasets: Box<T>,
) -> Result<Located<T>, ConnectorError> {
    let options = server.connect_options()?;
    let client = MongodbClient::open(&options, MongodbMembers::Primary).await?;
    let hello = client
        .run_command_in("admin", rawdoc! {"hello": 1})
        .await
        .map_err(|failure| failure.into_connector_error("the handshake"))?;
    let process = hello
        .get_document("topologyVersion")
        .ok()
        .and_then(|version| Some(version.get_object_id("processId").ok()?.to_hex()));

    let server = options
        .address
        .hosts
        .iter()
        .map(ToString::to_string)
        .chain(process)
        .map(|id| format!("{id}/{}", client.database))
        .collect();
    Ok(Located { server, datasets })
}
