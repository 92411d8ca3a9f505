//! The node's implementation of the API's service traits, one per module.

mod cluster;
mod connectors;
mod dead_letters;
mod secrets;
mod workflows;

use std::{path::PathBuf, sync::Arc};

use hermod_api::LogRing;

use crate::{
    node::ServerBackend,
    platform::{
        context::PlatformContext, metadata::DatabaseSettings, services::handler::NodeRequestHandler,
    },
};

/// The backend of the node's API.
pub(crate) struct ApiBackend {
    pub(crate) context: Arc<PlatformContext>,
    pub(crate) handler: Arc<NodeRequestHandler>,
    pub(crate) server: Arc<ServerBackend>,
    pub(crate) database: DatabaseSettings,
    pub(crate) logs: LogRing,
    pub(crate) data_dir: PathBuf,
}
