//! One client that uses as many resources of the HTTP API as it can.

use crate::{
    hostile_peers::{HONEST_ADDRESS, other_address},
    pause::{pause, pause_async},
    relay,
    scene::Scene,
};
use anyhow::Result;
use std::{io, net::Ipv4Addr, time::Duration};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

const IDLE: usize = 1100;
const WAITING: usize = 512;
const STREAMS: usize = 2100;
/// Time for all these connections to be opened.
const CONNECT_TIME: Duration = Duration::from_secs(3);
const REOPEN_AFTER: Duration = Duration::from_millis(200);
/// How long another client waits for the start of an answer.
const ANSWER_LIMIT: Duration = Duration::from_secs(10);

const WAIT: &str =
    "/v1/transactions/00000000000000000000000000000000000000000000000000000000000000aa?wait=60";
const SHORT_WAIT: &str =
    "/v1/transactions/00000000000000000000000000000000000000000000000000000000000000bb?wait=1";
const EVENTS: &str = "/v1/events";

pub fn greedy_client(scene: &mut Scene) -> Result<()> {
    scene.measure_before()?;
    let nodes = scene.honest_nodes()?;
    let Some(victim) = nodes.first() else {
        return Ok(());
    };
    let port = victim.http_port;
    let kinds = [(IDLE, None), (WAITING, Some(WAIT)), (STREAMS, Some(EVENTS))];
    let mut clients = Vec::new();
    for (count, path) in kinds {
        clients.extend((0..count).map(|_| scene.runtime.spawn(occupy(port, path))));
    }
    pause(CONNECT_TIME);
    for path in ["/v1/status", SHORT_WAIT, EVENTS] {
        let answer = scene.runtime.block_on(async {
            let asked =
                tokio::time::timeout(ANSWER_LIMIT, ask(HONEST_ADDRESS, port, Some(path), 64));
            asked
                .await
                .unwrap_or_else(|late| Err(io::Error::from(late)))
        });
        let line = match &answer {
            Ok(text) => text.lines().next().unwrap_or_default().to_owned(),
            Err(error) => error.to_string(),
        };
        // An unknown transaction is answered with 404 after the wait.
        let is_served = line.contains(" 200") || line.contains(" 404");
        scene.expect(
            is_served,
            format!("another client requested {path} and got {line:?}"),
        );
    }
    scene.measure_during();
    clients.iter().for_each(tokio::task::JoinHandle::abort);
    scene.measure_after();
    Ok(())
}

/// Keeps a connection in use, and reconnects when it is closed.
async fn occupy(port: u16, path: Option<&'static str>) {
    loop {
        let _ = ask(other_address(1), port, path, usize::MAX).await;
        pause_async(REOPEN_AFTER).await;
    }
}

/// Sends a request, or nothing if `path` is `None`, and reads up to `bytes` bytes.
async fn ask(source: Ipv4Addr, port: u16, path: Option<&str>, bytes: usize) -> io::Result<String> {
    let mut connection = relay::connect(source, port).await?;
    if let Some(path) = path {
        let request = format!("GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n");
        connection.write_all(request.as_bytes()).await?;
    }
    let (mut answer, mut part) = (Vec::new(), [0; 1024]);
    let mut read = 0;
    while read < bytes {
        let new = connection.read(&mut part).await?;
        if new == 0 {
            break;
        }
        read += new;
        // For long streams only the start is kept.
        if answer.len() < part.len() {
            answer.extend_from_slice(&part[..new]);
        }
    }
    Ok(String::from_utf8_lossy(&answer).into_owned())
}
