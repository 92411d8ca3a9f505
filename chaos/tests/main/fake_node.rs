//! A fake node that meets the guarantees by writing directly to the sink's file, or violates one of
//! them.

use std::{
    fs::{self, File},
    io::{BufRead as _, BufReader, Read as _, Write as _},
    net::{TcpListener, TcpStream},
    path::PathBuf,
    sync::{Arc, Mutex},
    time::Duration,
};

/// Environment variable that names the injected fault.
pub(crate) const FAULT: &str = "FAKE_NODE_FAULT";

/// Environment variable that makes this test binary run as a node. Its value is the node's
/// arguments.
pub(crate) const LIFE: &str = "FAKE_NODE_LIFE";

/// Runs the fake node until it is terminated. Does nothing in a normal test run.
#[test]
fn life() {
    let Ok(arguments) = std::env::var(LIFE) else {
        return;
    };
    let arguments: Vec<&str> = arguments.split(' ').collect();
    let ["run", bundle, "--data-dir", _, "--port", port] = arguments[..] else {
        panic!("unexpected node arguments from the crash test: {arguments:?}");
    };
    let fault = std::env::var(FAULT).unwrap();
    assert!(fault != "ends", "injected crash");
    let bundle: serde_json::Value =
        serde_json::from_str(&fs::read_to_string(bundle).unwrap()).unwrap();
    let path = PathBuf::from(bundle["sinks"][0]["config"]["filename"].as_str().unwrap());
    let file = File::options()
        .create(true)
        .append(true)
        .open(&path)
        .unwrap();
    // A kill can cut a write at a page boundary. The `file` sink removes such a line too.
    let written = fs::read(path).unwrap();
    let last_newline = written.iter().rposition(|byte| *byte == b'\n');
    file.set_len(last_newline.map_or(0, |at| at as u64 + 1))
        .unwrap();

    let sink = Arc::new(FakeSink {
        fault,
        file,
        pending: Mutex::default(),
    });
    let listener = TcpListener::bind(("127.0.0.1", port.parse().unwrap())).unwrap();
    let accept_sink = sink.clone();
    std::thread::spawn(move || {
        for stream in listener.incoming() {
            let sink = accept_sink.clone();
            std::thread::spawn(move || sink.serve(stream.unwrap()));
        }
    });
    let flush_sink = sink.clone();
    std::thread::spawn(move || {
        loop {
            std::thread::sleep(Duration::from_millis(40));
            flush_sink.flush_pending();
        }
    });
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .unwrap();
    runtime.block_on(async {
        let kind = tokio::signal::unix::SignalKind::terminate();
        tokio::signal::unix::signal(kind).unwrap().recv().await;
    });
    sink.flush_pending();
    std::process::exit(0);
}

struct FakeSink {
    fault: String,
    file: File,
    pending: Mutex<Vec<Vec<u8>>>,
}

impl FakeSink {
    fn serve(&self, stream: TcpStream) {
        let mut writer = stream.try_clone().unwrap();
        let mut reader = BufReader::new(stream);
        loop {
            let (mut line, mut is_post, mut length) = (String::new(), false, 0);
            loop {
                line.clear();
                if reader.read_line(&mut line).unwrap_or(0) == 0 {
                    return;
                }
                is_post |= line.starts_with("POST /api/webhooks/prove ");
                if let Some(value) = line.strip_prefix("Content-Length: ") {
                    length = value.trim().parse().unwrap();
                }
                if line == "\r\n" {
                    break;
                }
            }
            let mut body = vec![0; length];
            reader.read_exact(&mut body).unwrap();
            let (status, response_body) = if is_post {
                (self.accept_message(body), String::from("{}"))
            } else {
                let pending = self.pending.lock().unwrap().len();
                (
                    200,
                    format!("hermod_engine_buffered_messages{{workflow_id=\"prove\"}} {pending}\n"),
                )
            };
            let length = response_body.len();
            // Sends the response in one write, because each small write would wait for the peer's
            // ACK.
            let http_response =
                format!("HTTP/1.1 {status} X\r\nContent-Length: {length}\r\n\r\n{response_body}");
            writer.write_all(http_response.as_bytes()).ok();
        }
    }

    fn accept_message(&self, mut line: Vec<u8>) -> u16 {
        line.push(b'\n');
        match self.fault.as_str() {
            "refuses" => return 422,
            "forgets" | "holds" => self.pending.lock().unwrap().push(line),
            "swaps" => {
                let mut pending = self.pending.lock().unwrap();
                pending.push(line);
                if pending.len() == 8 {
                    pending.drain(..).rev().for_each(|line| self.write(&line));
                }
            }
            "changes" => {
                line[100] ^= 1;
                self.write(&line);
            }
            "repeats" => {
                self.write(&line);
                self.write(&line);
            }
            _ => self.write(&line),
        }
        200
    }

    fn flush_pending(&self) {
        if self.fault == "holds" {
            return;
        }
        self.pending
            .lock()
            .unwrap()
            .drain(..)
            .for_each(|line| self.write(&line));
    }

    fn write(&self, line: &[u8]) {
        (&self.file).write_all(line).unwrap();
    }
}
