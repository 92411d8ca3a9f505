//! The node's implementation of the API's service traits, one per module.

mod cluster;
mod connectors;
mod dead_letters;
mod secrets;
mod workflows;

use std::{path::PathBuf, sync::Arc};

use hermod_api::LogRing;
use hermod_host::node::ServerBackend;

use crate::{
    context::PlatformContext, metadata::DatabaseSettings, services::handler::NodeRequestHandler,
};

/// The backend of the node's API.
pub(crate) struct ApiBackend {
    pub context: Arc<PlatformContext>,
    pub handler: Arc<NodeRequestHandler>,
    pub server: Arc<ServerBackend>,
    pub database: DatabaseSettings,
    pub logs: LogRing,
    pub data_dir: PathBuf,
}
