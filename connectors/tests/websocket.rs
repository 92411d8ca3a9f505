//! Source and sink `websocket` against a server of our own making.

mod contract;

use std::{
    net::SocketAddr,
    sync::{Arc, Mutex},
};

use futures_util::{SinkExt as _, StreamExt as _};
use hermod_sdk::{
    Batch, ErrorKind, Message, Outcome, Policy, Record, Repeats, Sink, SinkContext, SinkFactory,
    Tenure, Token, Weight, Written,
};
use hermod_testkit::{Answer, Http};
use serde_json::{Value, json};
use tokio::{
    net::{TcpListener, TcpStream},
    sync::broadcast,
    task::JoinSet,
};
use tokio_tungstenite::{
    accept_hdr_async,
    tungstenite::{
        Message as Frame,
        handshake::server::{ErrorResponse, Request, Response},
    },
};

use crate::reader::{Reader, source};

/// What the server answers a message with; nothing is no answer.
type Reply = fn(&str) -> Option<String>;

/// What has come to a server.
#[derive(Default)]
struct Come {
    messages: Vec<Vec<u8>>,
    requests: Vec<(String, Vec<(String, String)>)>,
}

/// A server that keeps what it is sent, and tells all who listen what a test says.
struct Server {
    address: SocketAddr,
    come: Arc<Mutex<Come>>,
    say: broadcast::Sender<Frame>,
    tasks: JoinSet<()>,
}

impl Server {
    async fn start(reply: Reply) -> Self {
        Self::start_at("127.0.0.1:0".parse().unwrap(), reply, Arc::default()).await
    }

    async fn start_at(address: SocketAddr, reply: Reply, come: Arc<Mutex<Come>>) -> Self {
        let listener = TcpListener::bind(address).await.unwrap();
        let address = listener.local_addr().unwrap();
        let (say, _) = broadcast::channel(100);
        let (kept, words) = (Arc::clone(&come), say.clone());
        let mut tasks = JoinSet::new();
        tasks.spawn(async move {
            let mut dialogues = JoinSet::new();
            while let Ok((stream, _)) = listener.accept().await {
                dialogues.spawn(talk(stream, reply, Arc::clone(&kept), words.subscribe()));
            }
        });
        Self {
            address,
            come,
            say,
            tasks,
        }
    }

    /// Ends the server and all its connections; it is gone when this returns.
    async fn stop(mut self) -> (SocketAddr, Arc<Mutex<Come>>) {
        self.tasks.shutdown().await;
        (self.address, self.come)
    }

    fn url(&self) -> String {
        format!("ws://{}/v1/prices", self.address)
    }

    fn texts(&self) -> Vec<String> {
        let come = self.come.lock().unwrap();
        let text = |message: &Vec<u8>| String::from_utf8_lossy(message).into_owned();
        come.messages.iter().map(text).collect()
    }
}

async fn talk(
    stream: TcpStream,
    reply: Reply,
    come: Arc<Mutex<Come>>,
    mut said: broadcast::Receiver<Frame>,
) {
    #[expect(clippy::result_large_err, reason = "what the library calls")]
    let note = |request: &Request, mut response: Response| -> Result<Response, ErrorResponse> {
        let headers = request.headers().iter();
        let headers =
            headers.map(|(name, value)| (name.to_string(), value.to_str().unwrap().to_owned()));
        let target = request.uri().to_string();
        come.lock()
            .unwrap()
            .requests
            .push((target, headers.collect()));
        if let Some(names) = request.headers().get("sec-websocket-protocol") {
            let first = names.to_str().unwrap().split(',').next().unwrap();
            response
                .headers_mut()
                .insert("sec-websocket-protocol", first.parse().unwrap());
        }
        Ok(response)
    };
    let Ok(mut stream) = accept_hdr_async(stream, note).await else {
        return;
    };
    loop {
        tokio::select! {
            Ok(frame) = said.recv() => {
                if stream.send(frame).await.is_err() {
                    return;
                }
            }
            next = stream.next() => match next {
                Some(Ok(message @ (Frame::Text(_) | Frame::Binary(_)))) => {
                    let message = message.into_data().to_vec();
                    let answer = reply(&String::from_utf8_lossy(&message));
                    come.lock().unwrap().messages.push(message);
                    if let Some(answer) = answer {
                        stream.send(Frame::text(answer)).await.ok();
                    }
                }
                Some(Ok(_)) => {}
                _ => return,
            },
        }
    }
}

fn sink(config: &Value) -> Arc<dyn SinkFactory> {
    let entry = hermod_connectors::sink("websocket").expect("it is registered");
    let made = entry.configure(config);
    made.unwrap_or_else(|problems| panic!("{problems}"))
}

async fn open(config: &Value) -> Box<dyn Sink> {
    let context = SinkContext {
        workflow: "w".into(),
        sink: "s".into(),
        stream: "n1/1".into(),
        epoch: 1,
        tenure: Tenure::Owner,
    };
    let opened = sink(config).open(context).await;
    opened.unwrap_or_else(|error| panic!("{}", error.report()))
}

fn batch(texts: &[&'static str]) -> Batch {
    let records = texts.iter().zip(1..).map(|(text, seq)| Record {
        seq,
        message: Message::new(*text, *text),
    });
    Batch {
        token: Token {
            stream: "n1/1".into(),
            epoch: 1,
            first: 1,
            last: texts.len() as u64,
            position: None,
        },
        records: records.collect(),
    }
}

fn silent(_: &str) -> Option<String> {
    None
}

#[tokio::test]
async fn what_is_said_while_we_listen_arrives_and_the_rest_is_gone() {
    let server = Server::start(|text| Some(format!("hello {text}"))).await;
    let factory = source(
        "websocket",
        &json!({
            "url": server.url(), "subscribe": ["me", {"channel": 15}], "subprotocols": ["v2", "v1"],
            "auth": {"type": "bearer", "token": "t0ken"}, "parameters": {"key": "k"},
        }),
    );
    let mut reader = Reader::open(&*factory, None).await;
    assert_eq!(
        reader.payloads(2).await,
        ["hello me", r#"hello {"channel":15}"#]
    );
    server.say.send(Frame::binary(vec![0, 255])).unwrap();
    let message = reader.batch().await.unwrap().remove(0);
    assert_eq!(
        (&message.payload.bytes()[..], &*message.table),
        (&[0, 255][..], "prices")
    );
    {
        let come = server.come.lock().unwrap();
        let (target, headers) = &come.requests[0];
        assert_eq!(target, "/v1/prices?key=k");
        let has = |name: &str, value: &str| headers.contains(&(name.to_owned(), value.to_owned()));
        assert!(
            has("authorization", "Bearer t0ken") && has("sec-websocket-protocol", "v2, v1"),
            "{headers:?}"
        );
    }
    let position = reader.position.clone();
    reader.source.close().await.unwrap();
    let mut again = Reader::open(&*factory, position.clone()).await;
    again.payloads(1).await;
    // A sink that keeps positions must take what comes later for later.
    let (earlier, later) = (position.unwrap(), again.position.unwrap());
    assert!(factory.covers(&later, &earlier).unwrap());
    assert!(!factory.covers(&earlier, &later).unwrap());
}

#[tokio::test]
async fn it_says_everywhere_that_it_is_not_durable() {
    let entry = hermod_connectors::source("websocket").unwrap();
    assert!(entry.spec.title.contains("not durable") && entry.spec.summary.contains("Not durable"));
    assert!(!entry.spec.rereadable);
    let sink = hermod_connectors::sink("websocket").unwrap();
    assert_eq!(sink.spec.repeats, Repeats::AtLeastOnce);
    let told = sink.schema()["properties"]["require_ack"]["description"].to_string();
    assert!(told.contains("not durable"), "{told}");
    let server = Server::start(silent).await;
    let findings = source("websocket", &json!({"url": server.url()}))
        .check()
        .await
        .unwrap();
    assert_eq!(findings[0].weight, Weight::Warning);
}

#[tokio::test]
async fn a_message_that_is_answered_with_an_error_is_refused_and_nothing_overtakes_it() {
    let server = Server::start(|text| {
        Some(match text {
            "bad" => r#"{"error":"no such field"}"#.to_owned(),
            _ => r#"{"ok":true}"#.to_owned(),
        })
    })
    .await;
    let mut sink = open(&json!({"url": server.url(), "require_ack": true})).await;
    let Written::Each(outcomes) = sink.write(&batch(&["1", "bad", "3"])).await.unwrap() else {
        panic!("one is refused");
    };
    assert_eq!(outcomes[0], Outcome::Written);
    assert!(
        matches!(&outcomes[1], Outcome::Rejected { reason } if reason.contains("no such field"))
    );
    assert!(matches!(outcomes[2], Outcome::Retry { .. }));
    assert_eq!(server.texts(), ["1", "bad"]);
}

#[tokio::test]
async fn an_answer_that_does_not_come_is_an_outage() {
    let server = Server::start(silent).await;
    let mut sink =
        open(&json!({"url": server.url(), "require_ack": true, "ack_timeout_ms": 50})).await;
    let error = sink.write(&batch(&["1"])).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable);
    assert!(
        error.report().contains("`require_ack`"),
        "{}",
        error.report()
    );
}

#[tokio::test]
async fn a_lost_server_pauses_and_what_it_did_not_confirm_comes_again() {
    let server = Server::start(silent).await;
    let config = json!({"url": server.url()});
    let mut sink = open(&config).await;
    let mut reader = Reader::open(&*source("websocket", &config), None).await;
    sink.write(&batch(&["1"])).await.unwrap();
    let (address, come) = server.stop().await;
    for error in [
        sink.write(&batch(&["2"])).await.unwrap_err(),
        reader.error().await,
    ] {
        assert_eq!(error.kind().policy(), Policy::Pause, "{}", error.report());
    }
    let server = Server::start_at(address, silent, come).await;
    sink.write(&batch(&["2"])).await.unwrap();
    assert_eq!(server.texts(), ["1", "2"]);
}

#[tokio::test]
async fn a_side_that_says_nothing_any_more_is_found_out() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("ws://{}", listener.local_addr().unwrap());
    let factory = source(
        "websocket",
        &json!({"url": url, "heartbeat_interval_ms": 100}),
    );
    let (reader, stream) = tokio::join!(Reader::open(&*factory, None), async {
        let (stream, _) = listener.accept().await.unwrap();
        tokio_tungstenite::accept_async(stream).await.unwrap()
    });
    // It is there, and never looks at what it is sent.
    let mut reader = reader;
    let error = reader.error().await;
    assert!(
        error.report().contains("does not answer any more"),
        "{}",
        error.report()
    );
    drop(stream);
}

#[tokio::test]
async fn refusals_say_what_to_look_at() {
    for (answer, kind, words) in [
        (Answer::status(401), ErrorKind::Auth, "credentials"),
        (Answer::status(404), ErrorKind::Auth, "check `url`"),
        (Answer::status(503), ErrorKind::Unavailable, "503"),
        (Answer::status(200), ErrorKind::Auth, "200"),
        (Answer::Close, ErrorKind::Unavailable, "ws://127.0.0.1"),
    ] {
        let server = Http::start_with(move |_| answer.clone());
        let url = format!("ws://127.0.0.1:{}/", server.port());
        for error in [
            source("websocket", &json!({"url": url}))
                .probe()
                .await
                .unwrap_err(),
            sink(&json!({"url": url})).probe().await.unwrap_err(),
        ] {
            assert_eq!(error.kind(), kind, "{}", error.report());
            assert!(error.report().contains(words), "{}", error.report());
        }
    }
    let server = Server::start(|_| Some("x".repeat(2000))).await;
    let config = json!({"url": server.url(), "subscribe": ["a"], "max_message_bytes": 1000});
    let mut reader = Reader::open(&*source("websocket", &config), None).await;
    let letters = reader.batch().await.unwrap();
    assert!(
        letters[0]
            .unreadable()
            .unwrap()
            .contains("longer than 1000 bytes")
    );
    let error = reader.error().await;
    assert!(
        error.report().contains("`max_message_bytes`"),
        "{}",
        error.report()
    );
}

#[tokio::test]
async fn tls_is_spoken_with_whom_the_named_authority_vouches_for() {
    let server = Server::start(silent).await;
    let shield = crate::http::tls::Shield::to(server.address.port()).await;
    let url = format!("wss://{}/in", shield.address);
    let config = json!({"url": url, "tls": {"ca_file": shield.authority}});
    let mut sink = open(&config).await;
    sink.write(&batch(&["1"])).await.unwrap();
    assert_eq!(server.texts(), ["1"]);
    let other = crate::http::tls::Shield::to(server.address.port()).await;
    let config = json!({"url": url, "tls": {"ca_file": other.authority}});
    let error = source("websocket", &config).probe().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable);
}
