//! A TCP relay in front of a node's cluster port, which adds latency in both directions without
//! limiting throughput. Unlike `netem`, it needs neither root nor a kernel module.

use std::{
    io::{self, Read as _, Write as _},
    net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
        mpsc,
    },
    thread,
    time::{Duration, Instant},
};

const CHUNK_BYTES: usize = 64 << 10;

/// Chunks in flight per direction, beyond which the sender is blocked.
const CHUNKS_MAX: usize = 1024;

/// A relay that accepts connections until it is dropped.
pub(super) struct LinkDelay {
    address: SocketAddr,
    state: Arc<RelayState>,
}

#[derive(Default)]
struct RelayState {
    delay_ms: AtomicU64,
    is_closed: AtomicBool,
}

impl LinkDelay {
    /// Starts relaying to `target`, with no delay yet.
    pub(super) fn start(target: SocketAddr) -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let relay = Self {
            address: listener.local_addr()?,
            state: Arc::default(),
        };

        let state = relay.state.clone();
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                if state.is_closed.load(Ordering::Acquire) {
                    break;
                }

                // If the node is down, the client finds its connection closed.
                connect(client, target, &state).ok();
            }
        });
        Ok(relay)
    }

    pub(super) fn address(&self) -> SocketAddr {
        self.address
    }

    /// Sets the delay in each direction, also for open connections.
    pub(super) fn set(&self, delay: Duration) {
        let delay_ms = delay.as_millis() as u64;
        self.state.delay_ms.store(delay_ms, Ordering::Release);
    }
}

impl Drop for LinkDelay {
    fn drop(&mut self) {
        self.state.is_closed.store(true, Ordering::Release);

        // Wakes the thread that accepts connections.
        TcpStream::connect(self.address).ok();
    }
}

fn connect(client: TcpStream, target: SocketAddr, state: &Arc<RelayState>) -> io::Result<()> {
    let server = TcpStream::connect(target)?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;

    forward(client.try_clone()?, server.try_clone()?, state.clone());
    forward(server, client, state.clone());
    Ok(())
}

/// Reads and writes on separate threads, so that the delays of consecutive chunks overlap.
fn forward(mut from: TcpStream, mut to: TcpStream, state: Arc<RelayState>) {
    let (sender, in_flight) = mpsc::sync_channel(CHUNKS_MAX);

    thread::spawn(move || {
        let mut chunk = vec![0; CHUNK_BYTES];
        while let Ok(length @ 1..) = from.read(&mut chunk) {
            let delay = Duration::from_millis(state.delay_ms.load(Ordering::Acquire));
            let due = Instant::now() + delay;
            if sender.send((due, chunk[..length].to_vec())).is_err() {
                break;
            }
        }
    });

    thread::spawn(move || {
        for (due, chunk) in in_flight {
            thread::sleep(due.saturating_duration_since(Instant::now()));
            if to.write_all(&chunk).is_err() {
                break;
            }
        }
        to.shutdown(Shutdown::Write).ok();
    });
}
