//! A TCP proxy that makes a local server seem far away.

use std::{io, net::Ipv4Addr, time::Duration};

use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{
        TcpSocket, TcpStream,
        tcp::{ReadHalf, WriteHalf},
    },
    sync::mpsc,
    task::JoinSet,
    time::{Instant, sleep, sleep_until},
};

/// Hundreds of clients may connect at once.
const BACKLOG: u32 = 1024;

const CHUNK_BYTES_MAX: usize = 64 << 10;

/// Maximum number of chunks in transit in one direction of a connection.
const CHUNKS_MAX: usize = 1024;

/// Delays all data by half a round trip in each direction, without limiting the bandwidth. A new
/// connection costs one more round trip, like a TCP handshake.
pub struct DelayingProxy {
    port: u16,
    _task: JoinSet<()>,
}

impl DelayingProxy {
    /// Forwards a free port to the local port `server`.
    ///
    /// # Panics
    /// If no port is available, or outside a Tokio runtime.
    pub fn to(server: u16, round_trip: Duration) -> Self {
        let socket = TcpSocket::new_v4().expect("failed to create a socket");
        socket
            .bind((Ipv4Addr::LOCALHOST, 0).into())
            .expect("failed to bind a port");
        let listener = socket.listen(BACKLOG).expect("failed to listen");
        let port = listener
            .local_addr()
            .expect("the listener has a local address")
            .port();

        let mut task = JoinSet::new();
        task.spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((client, _)) = listener.accept().await {
                connections.spawn(forward(client, server, round_trip));
            }
        });
        Self { port, _task: task }
    }

    /// Returns the proxy's listening port.
    pub fn port(&self) -> u16 {
        self.port
    }
}

async fn forward(mut client: TcpStream, server: u16, round_trip: Duration) -> io::Result<()> {
    sleep(round_trip).await;
    let mut upstream = TcpStream::connect((Ipv4Addr::LOCALHOST, server)).await?;
    client.set_nodelay(true)?;
    upstream.set_nodelay(true)?;

    let (from_client, to_client) = client.split();
    let (from_server, to_server) = upstream.split();
    tokio::try_join!(
        copy_delayed(from_client, to_server, round_trip / 2),
        copy_delayed(from_server, to_client, round_trip / 2),
    )?;
    Ok(())
}

async fn copy_delayed(
    mut from: ReadHalf<'_>,
    mut to: WriteHalf<'_>,
    delay: Duration,
) -> io::Result<()> {
    let (sender, mut in_transit) = mpsc::channel::<(Instant, Vec<u8>)>(CHUNKS_MAX);
    let read = async move {
        let mut buffer = vec![0; CHUNK_BYTES_MAX];
        while let Ok(length @ 1..) = from.read(&mut buffer).await {
            let chunk = (Instant::now() + delay, buffer[..length].to_vec());
            if sender.send(chunk).await.is_err() {
                break;
            }
        }
        io::Result::Ok(())
    };
    let write = async move {
        while let Some((due, bytes)) = in_transit.recv().await {
            sleep_until(due).await;
            to.write_all(&bytes).await?;
        }
        to.shutdown().await
    };

    tokio::try_join!(read, write)?;
    Ok(())
}
