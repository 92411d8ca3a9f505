//! Tokio runtime adapter for the AMQP client, over a connection that Hermod opens itself.

use std::{
    future::ready,
    io::{self, Read, Write},
    net::SocketAddr,
    pin::Pin,
    time::{Duration, Instant},
};

use async_compat::Compat;
use async_rs::{Runtime, Tokio, traits::Reactor, util::RuntimeParts};
use futures_util::Stream;
use hermod_connectors_kit::connection::transport::TransportStream;
use tokio::{sync::watch, time::sleep};

/// The connection type that the client expects.
pub(crate) type AmqpSocket = Compat<Box<dyn TransportStream>>;

/// A reactor that provides timers only and never opens connections.
#[derive(Clone, Debug)]
pub(crate) struct TimerOnlyReactor {
    tokio: Tokio,
    alive: watch::Receiver<()>,
}

/// Maximum sleep after the connection has closed. The client's tasks notice a closed connection
/// only when they wake up.
const SHUTDOWN_POLL_INTERVAL: Duration = Duration::from_millis(20);

pub(crate) type AmqpRuntimeParts = RuntimeParts<Tokio, TimerOnlyReactor>;

/// Returns a runtime on top of the caller's, for a connection that lives as long as the sender
/// does.
pub(crate) fn runtime(alive: &watch::Sender<()>) -> Runtime<AmqpRuntimeParts> {
    let (tokio, alive) = (Tokio::current(), alive.subscribe());
    let reactor = TimerOnlyReactor {
        tokio: tokio.clone(),
        alive,
    };
    Runtime::new(AmqpRuntimeParts::new(tokio, reactor))
}

fn unsupported() -> io::Error {
    io::Error::new(io::ErrorKind::Unsupported, "the connection is already open")
}

impl Reactor for TimerOnlyReactor {
    type TcpStream = AmqpSocket;
    type Sleep = Pin<Box<dyn Future<Output = ()> + Send>>;

    #[expect(
        refining_impl_trait_internal,
        reason = "nothing is ever registered, so the concrete type does not matter"
    )]
    fn register<H: Read + Write + Send + 'static>(&self, _socket: H) -> io::Result<AmqpSocket> {
        Err(unsupported())
    }

    fn sleep(&self, duration: Duration) -> Self::Sleep {
        let mut alive = self.alive.clone();
        Box::pin(async move {
            tokio::select! {
                () = sleep(duration) => {}
                _ = alive.changed() => sleep(duration.min(SHUTDOWN_POLL_INTERVAL)).await,
            }
        })
    }

    fn interval(&self, duration: Duration) -> impl Stream<Item = Instant> + Send + 'static {
        self.tokio.interval(duration)
    }

    fn tcp_connect_addr(
        &self,
        _address: SocketAddr,
    ) -> impl Future<Output = io::Result<Self::TcpStream>> + Send + 'static {
        ready(Err(unsupported()))
    }
}
