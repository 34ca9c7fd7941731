//! A name server on loopback that has TXT records. The tests of `src/dns` include this file, too.

use simple_dns::{
    CLASS, Packet, PacketFlag, RCODE, ResourceRecord,
    rdata::{RData, TXT},
};
use std::{
    collections::HashMap,
    net::SocketAddr,
    sync::{Arc, Mutex},
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, UdpSocket},
};

type Zone = Mutex<HashMap<String, Vec<String>>>;

pub struct NameServer {
    pub address: SocketAddr,
    zone: Arc<Zone>,
}

impl NameServer {
    /// The server fails for names that end with `.broken`.
    pub async fn start() -> Self {
        let (tcp, udp) = loop {
            let tcp = TcpListener::bind("127.0.0.1:0").await.expect("binds");
            if let Ok(udp) = UdpSocket::bind(tcp.local_addr().expect("bound")).await {
                break (tcp, udp);
            }
        };
        let (address, zone) = (tcp.local_addr().expect("bound"), Arc::<Zone>::default());
        let (for_udp, for_tcp) = (Arc::clone(&zone), Arc::clone(&zone));
        tokio::spawn(async move {
            let mut query = [0; 512];
            while let Ok((length, from)) = udp.recv_from(&mut query).await {
                let answer = answer(&for_udp, &query[..length], 512);
                udp.send_to(&answer, from).await.expect("sends");
            }
        });
        tokio::spawn(async move {
            while let Ok((mut stream, _)) = tcp.accept().await {
                let mut query = vec![0; stream.read_u16().await.expect("a length").into()];
                stream.read_exact(&mut query).await.expect("a query");
                let answer = answer(&for_tcp, &query, usize::MAX);
                let length = answer.len().try_into().expect("fits");
                stream.write_u16(length).await.expect("sends");
                stream.write_all(&answer).await.expect("sends");
            }
        });
        Self { address, zone }
    }

    /// Replaces what `/dnsaddr/NAME` lists.
    pub fn list(&self, name: &str, addresses: &[impl std::fmt::Display]) {
        let records = addresses.iter().map(|address| format!("dnsaddr={address}"));
        let records = records.chain(["v=spf1 -all".to_owned()]).collect();
        let mut zone = self.zone.lock().expect("no panic");
        zone.insert(format!("_dnsaddr.{name}"), records);
    }
}

fn answer(zone: &Zone, query: &[u8], bytes_max: usize) -> Vec<u8> {
    let query = Packet::parse(query).expect("a query");
    let name = query.questions[0].qname.clone();
    let records = zone
        .lock()
        .expect("no panic")
        .get(&name.to_string())
        .cloned();
    let mut reply = Packet::new_reply(query.id());
    reply.questions.clone_from(&query.questions);
    *reply.rcode_mut() = match records {
        Some(_) => RCODE::NoError,
        None if name.to_string().ends_with(".broken") => RCODE::ServerFailure,
        None => RCODE::NameError,
    };
    for record in records.iter().flatten() {
        // A record may consist of several strings.
        let (first, second) = record.split_at(record.len() / 2);
        let text = TXT::new().with_string(first).expect("short");
        let text = RData::TXT(text.with_string(second).expect("short"));
        let record = ResourceRecord::new(name.clone(), CLASS::IN, 0, text);
        reply.answers.push(record);
    }
    if reply.build_bytes_vec().expect("encodes").len() > bytes_max {
        reply.set_flags(PacketFlag::TRUNCATION);
    }
    let mut bytes = reply.build_bytes_vec().expect("encodes");
    bytes.truncate(bytes_max);
    bytes
}
