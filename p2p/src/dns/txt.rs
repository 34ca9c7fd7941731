//! Asks recursive name servers for TXT records, which the resolver of the system cannot look up:
//! over UDP, and over TCP if the answer is too long for that (RFC 1035, section 4.2).

use simple_dns::{
    CLASS, Name, Packet, PacketFlag, Question, RCODE, TYPE,
    rdata::{OPT, RData},
};
use std::{
    hash::{BuildHasher, RandomState},
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    time::Duration,
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpStream, UdpSocket},
};

/// How long one server may take.
const SERVER_TIMEOUT: Duration = Duration::from_secs(5);
/// The maximum number of servers that are asked, as in the C library.
const SERVERS_MAX: usize = 3;
/// The largest answer that is asked for over UDP. It fits into one packet on any IPv6 network.
const DATAGRAM_BYTES_MAX: u16 = 1232;
const PORT: u16 = 53;

/// The servers in `/etc/resolv.conf`. Like the C library, this falls back to the machine itself.
pub(super) fn system_servers() -> Vec<SocketAddr> {
    servers_in(&std::fs::read("/etc/resolv.conf").unwrap_or_default())
}

pub(super) fn servers_in(resolv_conf: &[u8]) -> Vec<SocketAddr> {
    // An option that the parser does not know must not hide the servers.
    let (config, _) = resolv_conf::Config::parse_with_errors(resolv_conf);
    let servers = config.get_nameservers_or_local().into_iter();
    let with_port = servers.map(|ip| SocketAddr::new(ip.into(), PORT));
    with_port.take(SERVERS_MAX).collect()
}

/// The TXT records of a full name, from the first server that answers. An unknown name has none.
pub(super) async fn lookup(name: &str, servers: &[SocketAddr]) -> io::Result<Vec<String>> {
    let name = Name::new(name).map_err(io::Error::other)?;
    let mut failure = io::Error::other("no name server is known");
    for server in servers {
        let answer = tokio::time::timeout(SERVER_TIMEOUT, ask(*server, &name)).await;
        match answer.unwrap_or_else(|elapsed| Err(elapsed.into())) {
            Ok(records) => return Ok(records),
            Err(error) => failure = io::Error::other(format!("name server {server}: {error}")),
        }
    }
    Err(failure)
}

async fn ask(server: SocketAddr, name: &Name<'_>) -> io::Result<Vec<String>> {
    // A random id and a random port make a forged answer hard to place.
    let [high, low, ..] = RandomState::new().hash_one(()).to_be_bytes();
    let mut query = Packet::new_query(u16::from_be_bytes([high, low]));
    query.set_flags(PacketFlag::RECURSION_DESIRED);
    let question = Question::new(name.clone(), TYPE::TXT.into(), CLASS::IN.into(), false);
    query.questions.push(question);
    *query.opt_mut() = Some(OPT {
        opt_codes: Vec::new(),
        udp_packet_size: DATAGRAM_BYTES_MAX,
        version: 0,
        flags: 0,
    });
    let bytes = query.build_bytes_vec().map_err(io::Error::other)?;
    let mut answer = over_udp(server, &bytes).await?;
    // A truncated answer may end within a record, so only its header is read.
    if simple_dns::header_buffer::has_flags(&answer, PacketFlag::TRUNCATION).unwrap_or(false) {
        answer = over_tcp(server, &bytes).await?;
    }
    records_in(&answer, query.id())
}

async fn over_udp(server: SocketAddr, query: &[u8]) -> io::Result<Vec<u8>> {
    let any: IpAddr = match server {
        SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        SocketAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    let socket = UdpSocket::bind((any, 0)).await?;
    socket.connect(server).await?;
    socket.send(query).await?;
    let mut answer = vec![0; DATAGRAM_BYTES_MAX.into()];
    let length = socket.recv(&mut answer).await?;
    answer.truncate(length);
    Ok(answer)
}

/// The length of a message has 16 bits, which bounds the answer.
async fn over_tcp(server: SocketAddr, query: &[u8]) -> io::Result<Vec<u8>> {
    let length = u16::try_from(query.len()).map_err(io::Error::other)?;
    let mut stream = TcpStream::connect(server).await?;
    let framed = [&length.to_be_bytes()[..], query].concat();
    stream.write_all(&framed).await?;
    let mut answer = vec![0; stream.read_u16().await?.into()];
    stream.read_exact(&mut answer).await?;
    Ok(answer)
}

fn records_in(answer: &[u8], id: u16) -> io::Result<Vec<String>> {
    let answer = Packet::parse(answer).map_err(io::Error::other)?;
    if answer.id() != id || !answer.has_flags(PacketFlag::RESPONSE) {
        return Err(io::Error::other("the answer is to another question"));
    }
    let code = answer.rcode();
    if !matches!(code, RCODE::NoError | RCODE::NameError) {
        return Err(io::Error::other(format!("the answer is {code:?}")));
    }
    // The server has followed aliases, so a record can have another name than the question.
    let records = answer.answers.into_iter();
    let texts = records.filter_map(|record| match record.rdata {
        RData::TXT(text) => String::try_from(text).ok(),
        _ => None,
    });
    Ok(texts.collect())
}
