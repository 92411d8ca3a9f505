//! Dedicated listeners and the Unix socket.

use std::{fs, net::SocketAddr, os::unix::fs::PermissionsExt as _, path::Path};

use hermod_api::{BindError, ListenerOptions, Server, ServerLimits};
use tokio::net::{UnixListener, UnixStream};

use crate::{
    node::{MockIntake, MockNode, mock_node, options, serve},
    raw_http::{RawHttpClient, request},
};

const ANY_PORT: &str = "127.0.0.1:0";

async fn bind(listeners: ListenerOptions) -> Result<Server<MockNode>, BindError> {
    let node = mock_node([("orders", MockIntake::new())]).into();
    Server::with_listeners(options(), ServerLimits::default(), listeners, node, None).await
}

fn with_socket(path: &Path) -> ListenerOptions {
    let mut listeners = ListenerOptions::default();
    listeners.socket = Some(path.to_owned());
    listeners
}

#[tokio::test]
async fn dedicated_listener_serves_its_routes_exclusively() {
    let mut listeners = ListenerOptions::default();
    listeners.ingress = Some(ANY_PORT.parse().unwrap());
    listeners.probes = Some(ANY_PORT.parse().unwrap());
    let server = bind(listeners).await.unwrap();
    let (ingress, probes) = (server.ingress_address(), server.probes_address());
    let server = serve(server);
    let status = async |address: SocketAddr, method: &str, path: &str| {
        let response = request(address, method, path, "").await;
        if response.status == 404 {
            assert_eq!(response.code(), "HMD-0100");
        }
        response.status
    };
    for (method, path, owner) in [
        ("POST", "/api/webhooks/orders", ingress),
        ("POST", "//api/webhooks/orders/", ingress),
        ("GET", "/livez", probes),
        ("GET", "/readyz", probes),
        ("GET", "/metrics", probes),
    ] {
        for address in [server.address, ingress, probes] {
            let expected = if address == owner { 200 } else { 404 };
            assert_eq!(status(address, method, path).await, expected, "{path}");
        }
    }
    // A stream cannot be read without a token, and does not exist on a listener that does not serve
    // it.
    assert_eq!(status(ingress, "GET", "/streams/sse").await, 400);
    assert_eq!(status(server.address, "GET", "/streams/sse").await, 404);
    let response = request(server.address, "GET", "/metrics", "").await;
    let detail = response.json()["detail"].as_str().unwrap().to_owned();
    assert!(detail.contains("`metrics_listen`"), "{detail}");
}

#[tokio::test]
async fn unix_socket_is_group_accessible_and_removed_on_shutdown() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("api.sock");
    // Leave a stale socket file, as a killed process would.
    drop(UnixListener::bind(&path).unwrap());
    assert!(path.exists());

    let server = serve(bind(with_socket(&path)).await.unwrap());
    let mode = fs::metadata(&path).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o660);
    let stream = UnixStream::connect(&path).await.unwrap();
    let response = RawHttpClient::over(stream)
        .request("GET", "/livez", "")
        .await;
    assert_eq!(response.status, 200);

    let error = bind(with_socket(&path)).await.err().unwrap();
    assert_eq!(error.code().text(), "HMD-0006", "{error}");
    assert!(error.to_string().contains("api.sock"), "{error}");
    assert!(UnixStream::connect(&path).await.is_ok(), "socket remains");

    server.stop.cancel();
    server.task.await.unwrap();
    assert!(!path.exists());
}

#[tokio::test]
async fn existing_non_socket_file_is_not_replaced() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("notes");
    fs::write(&path, "mine").unwrap();
    let error = bind(with_socket(&path)).await.err().unwrap();
    assert_eq!(error.code().text(), "HMD-0007", "{error}");
    assert_eq!(fs::read_to_string(&path).unwrap(), "mine");
    let missing_dir = directory.path().join("none/api.sock");
    let error = bind(with_socket(&missing_dir)).await.err().unwrap();
    assert!(error.to_string().contains("none/api.sock"), "{error}");
}
