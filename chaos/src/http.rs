//! A minimal HTTP/1.1 keep-alive client.

use std::{
    io::{self, Read as _, Write as _},
    net::{Ipv4Addr, SocketAddr, TcpStream},
    time::Duration,
};

/// Response timeout. The node itself rejects a request after two seconds of backpressure.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(20);

/// Maximum size of a response head and of a response body.
const MAX_RESPONSE_BYTES: usize = 1 << 20;

/// A keep-alive connection with a buffer that is reused across requests.
pub(crate) struct KeepAliveConnection {
    stream: TcpStream,
    buffer: Vec<u8>,
}

/// An HTTP response.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct RawHttpResponse {
    pub(crate) status: u16,
    head: String,
    pub(crate) body: Vec<u8>,
    /// Whether the server closes the connection after this response.
    closes_connection: bool,
}

struct RawResponseHead {
    status: u16,
    body_bytes: usize,
    closes_connection: bool,
}

impl KeepAliveConnection {
    /// Connects to a port on localhost.
    pub(crate) fn open(port: u16) -> io::Result<Self> {
        Self::open_at(
            SocketAddr::from((Ipv4Addr::LOCALHOST, port)),
            RESPONSE_TIMEOUT,
        )
    }

    /// Connects to `address`. `timeout` applies to connecting and to each read and write.
    pub(crate) fn open_at(address: SocketAddr, timeout: Duration) -> io::Result<Self> {
        let stream = TcpStream::connect_timeout(&address, timeout)?;
        // If nothing is listening, a loopback socket can be assigned the very port it is connecting
        // to. It then connects to itself and keeps the node from binding that port.
        if stream.local_addr()? == stream.peer_addr()? {
            return Err(io::ErrorKind::ConnectionRefused.into());
        }
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(timeout))?;
        stream.set_write_timeout(Some(timeout))?;
        Ok(Self {
            stream,
            buffer: Vec::with_capacity(4096),
        })
    }

    /// Sends a request and waits for the response. The connection must not be reused after an error
    /// or a `Connection: close` response.
    pub(crate) fn request(&mut self, head: &str, body: &str) -> io::Result<RawHttpResponse> {
        self.buffer.clear();
        write!(
            self.buffer,
            "{head}\r\nHost: localhost\r\nContent-Length: {}\r\n\r\n",
            body.len()
        )?;
        self.buffer.extend_from_slice(body.as_bytes());
        self.stream.write_all(&self.buffer)?;
        self.read_response()
    }

    /// Returns whether an idle connection is still open.
    pub(crate) fn is_open(&self) -> bool {
        let peek = || {
            self.stream.set_nonblocking(true)?;
            let peeked = self.stream.peek(&mut [0]);
            self.stream.set_nonblocking(false)?;
            peeked
        };
        peek().is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock)
    }

    fn read_response(&mut self) -> io::Result<RawHttpResponse> {
        self.buffer.clear();
        let head_end = loop {
            if let Some(offset) = self
                .buffer
                .windows(4)
                .position(|window| window == b"\r\n\r\n")
            {
                break offset + 4;
            }
            self.receive()?;
        };
        let RawResponseHead {
            status,
            body_bytes,
            closes_connection,
        } = parse_head(&self.buffer[..head_end])?;
        while self.buffer.len() < head_end + body_bytes {
            self.receive()?;
        }
        if self.buffer.len() > head_end + body_bytes {
            return Err(malformed("unexpected bytes after the response"));
        }
        Ok(RawHttpResponse {
            status,
            head: String::from_utf8_lossy(&self.buffer[..head_end]).into_owned(),
            body: self.buffer[head_end..].to_vec(),
            closes_connection,
        })
    }

    fn receive(&mut self) -> io::Result<()> {
        if self.buffer.len() > MAX_RESPONSE_BYTES {
            return Err(malformed("the response is too large"));
        }
        let mut chunk = [0; 4096];
        match self.stream.read(&mut chunk)? {
            0 => Err(io::ErrorKind::UnexpectedEof.into()),
            n => {
                self.buffer.extend_from_slice(&chunk[..n]);
                Ok(())
            }
        }
    }
}

impl RawHttpResponse {
    /// Returns the value of the first header called `name`.
    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        let mut headers = self.head.lines().filter_map(|line| line.split_once(':'));
        headers.find_map(|(key, value)| key.eq_ignore_ascii_case(name).then(|| value.trim()))
    }

    /// Returns whether the connection can be reused.
    pub(crate) fn is_keep_alive(&self) -> bool {
        !self.closes_connection
    }
}

/// Sends one GET request on a new connection.
pub(crate) fn get(port: u16, path: &str) -> io::Result<RawHttpResponse> {
    KeepAliveConnection::open(port)?
        .request(&format!("GET {path} HTTP/1.1\r\nConnection: close"), "")
}

/// Returns whether a node passes its readiness check within `timeout`.
pub(crate) fn is_ready(address: SocketAddr, timeout: Duration) -> bool {
    KeepAliveConnection::open_at(address, timeout)
        .and_then(|mut connection| {
            connection.request("GET /readyz HTTP/1.1\r\nConnection: close", "")
        })
        .is_ok_and(|response| response.status == 200)
}

fn parse_head(bytes: &[u8]) -> io::Result<RawResponseHead> {
    let text = std::str::from_utf8(bytes)
        .map_err(|_| malformed("the response head is not valid UTF-8"))?;
    let mut lines = text.split("\r\n");
    let status = lines
        .next()
        .and_then(|line| line.strip_prefix("HTTP/1.1 ")?.get(..3)?.parse().ok())
        .ok_or_else(|| malformed("invalid HTTP/1.1 status line"))?;
    let mut head = RawResponseHead {
        status,
        // A 204 response has no `Content-Length`.
        body_bytes: if status == 204 { 0 } else { usize::MAX },
        closes_connection: false,
    };
    for (name, value) in lines.filter_map(|line| line.split_once(':')) {
        let value = value.trim();
        if name.eq_ignore_ascii_case("content-length") {
            head.body_bytes = value
                .parse()
                .map_err(|_| malformed("`Content-Length` is not a number"))?;
        } else if name.eq_ignore_ascii_case("connection") {
            head.closes_connection = value.eq_ignore_ascii_case("close");
        }
    }
    if head.body_bytes > MAX_RESPONSE_BYTES {
        return Err(malformed("`Content-Length` is missing or too large"));
    }
    Ok(head)
}

fn malformed(reason: &'static str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, reason)
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    /// Starts a server that replies to one request with `pieces`, written separately.
    fn scripted_server(pieces: Vec<&'static [u8]>) -> u16 {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            let mut request = Vec::new();
            while !request.windows(4).any(|window| window == b"\r\n\r\n") {
                let mut chunk = [0; 256];
                let n = stream.read(&mut chunk).unwrap();
                request.extend_from_slice(&chunk[..n]);
            }
            for piece in pieces {
                stream.write_all(piece).unwrap();
                stream.flush().unwrap();
            }
        });
        port
    }

    #[test]
    fn reassembles_fragmented_response() {
        let port = scripted_server(vec![
            b"HTTP/1.1 503 Service Unav",
            b"ailable\r\nConnection: close\r\ncontent-length: 4\r\n\r",
            b"\nfu",
            b"ll",
        ]);
        let response = get(port, "/").unwrap();
        assert_eq!(
            (response.status, response.body.as_slice()),
            (503, &b"full"[..])
        );
        assert!(!response.is_keep_alive());
    }

    #[test]
    fn truncated_response_is_an_error() {
        for length in 1..38 {
            let full_response = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok";
            let response = get(scripted_server(vec![&full_response[..length]]), "/");
            assert!(response.is_err(), "{length}");
        }
    }

    #[test]
    fn rejects_response_without_content_length() {
        let port = scripted_server(vec![
            b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok",
        ]);
        assert_eq!(
            get(port, "/").unwrap_err().kind(),
            io::ErrorKind::InvalidData
        );
    }
}
