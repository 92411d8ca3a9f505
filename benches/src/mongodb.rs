//! Compares the snapshot of the MongoDB source with the official driver reading the same
//! collection into documents. `driver-raw` does not parse them, and so shows the server's limit.

use std::time::Instant;

use anyhow::ensure;
use hermod_testkit::MongodbTestServer;
use mongodb::{
    Client, Collection,
    bson::{DateTime, Document, RawDocumentBuf, doc, oid::ObjectId},
};
use serde::de::DeserializeOwned;
use serde_json::json;

use crate::{case::BenchCase, connector, options::BenchOptions, report::BenchReport};

const REFERENCE: &str = "driver";

/// Documents per `insertMany`.
const INSERT_BATCH: usize = 5000;

/// Runs the `snapshot` workload.
pub(crate) fn run(options: &BenchOptions, report: &mut BenchReport) -> anyhow::Result<()> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()?;
    let server = MongodbTestServer::start();
    let uri = format!("mongodb://{}/?directConnection=true", server.address());
    let count = options.pick(50_000, 500_000);
    let orders = runtime.block_on(load(&uri, count))?;
    let config = json!({"uri": uri, "database": "shop", "collection": "orders"});
    let mut case = BenchCase::new("snapshot", "documents/s", REFERENCE);
    for _ in 0..options.runs {
        case.sample(REFERENCE, runtime.block_on(scan(&orders, count))?);
        let raw_orders = orders.clone_with_type::<RawDocumentBuf>();
        case.sample("driver-raw", runtime.block_on(scan(&raw_orders, count))?);
        case.sample(
            "hermod",
            connector::read(&runtime, "mongodb", &config, count)?,
        );
    }
    report.add(&case)
}

async fn load(uri: &str, count: usize) -> anyhow::Result<Collection<Document>> {
    let client = Client::with_uri_str(uri).await?;
    let orders = client.database("shop").collection("orders");
    for first in (0..count).step_by(INSERT_BATCH) {
        let numbers = i64::try_from(first)?..i64::try_from(count.min(first + INSERT_BATCH))?;
        orders.insert_many(numbers.map(order)).await?;
    }
    Ok(orders)
}

/// Returns a document of about 1 KiB with the common types, an array and nested documents.
fn order(number: i64) -> Document {
    let item =
        |line: i32| doc! {"sku": format!("SKU-{number}-{line}"), "quantity": line, "price": 19.99};
    doc! {
        "_id": ObjectId::new(),
        "number": number,
        "placed_at": DateTime::from_millis(1_790_000_000_000 + number),
        "paid": number % 2 == 0,
        "customer": {"name": format!("Customer {number}"), "email": format!("c{number}@example.com")},
        "items": (1..=4).map(item).collect::<Vec<Document>>(),
        "note": format!("Order {number:09} ").repeat(36),
    }
}

/// Reads the collection and returns the documents per second, timed from the first batch.
async fn scan<T>(orders: &Collection<T>, count: usize) -> anyhow::Result<f64>
where
    T: DeserializeOwned + Send + Sync,
{
    let mut cursor = orders.find(doc! {}).await?;
    let (started, mut received) = (Instant::now(), 0_usize);
    while cursor.advance().await? {
        std::hint::black_box(cursor.deserialize_current()?);
        received += 1;
    }
    ensure!(received == count, "read {received} of {count} documents");
    Ok(count as f64 / started.elapsed().as_secs_f64())
}
