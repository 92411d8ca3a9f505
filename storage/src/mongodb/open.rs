//! Connects to the database, and finds or creates the store in it.

use std::time::Duration;

use bson::doc;
use mongodb::{Client, Database, options::ClientOptions};
use rand::RngExt as _;

use super::{
    documents::{AUDIT_LOG, CHANGES, LEASES, META, META_ID, OBJECTS, WRITERS, encode_head, number},
    session::{MongodbSession, MongodbStoreError},
};
use crate::{
    SqlOpenError, SqlStoreDialect, StoreError, StoreErrorKind, database::DatabaseHead,
    mask_connection_string,
};

/// The version of the collections' layout.
const FORMAT: u64 = 1;
const DEFAULT_DATABASE: &str = "hermod";
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// How often members are checked, which bounds how long a failover goes unnoticed.
const HEARTBEAT: Duration = Duration::from_secs(1);
const NAMESPACE_EXISTS: i32 = 48;

pub(super) struct OpenedMongodb {
    pub(super) database: Database,
    pub(super) id: String,
    pub(super) created: bool,
}

fn invalid(message: impl Into<String>) -> SqlOpenError {
    SqlOpenError::Unusable(StoreError::new(StoreErrorKind::Invalid, message.into()))
}

async fn connect(uri: &str) -> Result<Database, SqlOpenError> {
    let parsed = Box::pin(ClientOptions::parse(uri.trim()).into_future()).await;
    let mut options = parsed.map_err(|error| match *error.kind {
        // I10: the driver's message may quote part of the password.
        mongodb::error::ErrorKind::InvalidArgument { .. } => invalid(
            "the connection string is not valid. Use `mongodb://user:password@host:27017/database?replicaSet=NAME`, \
             with `%40` for an `@` in the password",
        ),
        _ => MongodbStoreError::from(error).into(),
    })?;
    options.app_name.get_or_insert_with(|| "hermod".to_owned());
    options.connect_timeout.get_or_insert(CONNECT_TIMEOUT);
    options
        .server_selection_timeout
        .get_or_insert(CONNECT_TIMEOUT);
    options.heartbeat_freq.get_or_insert(HEARTBEAT);
    // Only the primary has the latest state.
    options.selection_criteria = None;
    let name = options.default_database.clone();
    let client = Client::with_options(options).map_err(MongodbStoreError::from)?;
    Ok(client.database(name.as_deref().unwrap_or(DEFAULT_DATABASE)))
}

pub(super) async fn open(uri: &str, create: bool) -> Result<OpenedMongodb, SqlOpenError> {
    let database = connect(uri).await?;
    let mut session = MongodbSession::start(&database).await?;
    let hello = session.run(doc! {"hello": 1}).await?;
    if !hello.contains_key("setName") && hello.get_str("msg").ok() != Some("isdbgrid") {
        return Err(invalid(
            "the server is a standalone MongoDB, which has no transactions. Start it with `--replSet` and run \
             `rs.initiate()`, for which one member is enough",
        ));
    }
    let new_id = format!("{:032x}", rand::rng().random::<u128>());
    let mut meta = session.query(doc! {"find": META}).await?.pop();
    if meta.is_none() && create {
        initialize(&mut session, &new_id).await?;
        meta = session.query(doc! {"find": META}).await?.pop();
    }
    let meta = meta.ok_or(SqlOpenError::Missing)?;
    let found = number(&meta, "format")?;
    if found > FORMAT {
        return Err(SqlOpenError::Newer {
            found,
            known: FORMAT,
        });
    }
    let id = meta
        .get_str("id")
        .map_err(MongodbStoreError::from)?
        .to_owned();
    Ok(OpenedMongodb {
        database,
        created: id == new_id,
        id,
    })
}

/// Creates the store unless another node gets there first.
async fn initialize(session: &mut MongodbSession, id: &str) -> Result<(), MongodbStoreError> {
    let durable = doc! {"w": "majority", "j": true, "wtimeout": 15_000};
    for collection in [OBJECTS, LEASES, AUDIT_LOG, CHANGES, WRITERS, META] {
        match session
            .run(doc! {"create": collection, "writeConcern": &durable})
            .await
        {
            Err(error) if error.code() != Some(NAMESPACE_EXISTS) => return Err(error),
            _ => {}
        }
    }
    let mut meta = doc! {"format": FORMAT.cast_signed(), "id": id};
    meta.extend(encode_head(DatabaseHead::default()));
    let update = doc! {"q": {"_id": META_ID}, "u": {"$setOnInsert": meta}, "upsert": true};
    session
        .run(doc! {"update": META, "updates": [update], "writeConcern": durable})
        .await
        .map(drop)
}

pub(super) fn mask_uri(uri: &str) -> String {
    let masked = mask_connection_string(SqlStoreDialect::MySql, uri);
    let Some((address, options)) = masked.split_once('?') else {
        return masked;
    };
    let options = options
        .split('&')
        .map(|option| match option.split_once('=') {
            Some((name, _))
                if ["password", "properties"]
                    .iter()
                    .any(|word| name.to_ascii_lowercase().ends_with(word)) =>
            {
                format!("{name}=***")
            }
            _ => option.to_owned(),
        });
    format!("{address}?{}", options.collect::<Vec<_>>().join("&"))
}
