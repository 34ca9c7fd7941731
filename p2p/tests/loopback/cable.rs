//! A proxy between a node and the peers that dial it. It can be cut like a cable.

use crate::net::Node;
use p2p::Multiaddr;
use std::net::{IpAddr, SocketAddr};
use tokio::{
    io::copy_bidirectional,
    net::{TcpListener, TcpSocket, TcpStream},
    sync::watch,
};

/// Forwards connections to a node until it is cut. Then both ends keep their connections, but receive nothing more.
pub struct Cable {
    /// The address to dial instead of the node's.
    pub address: Multiaddr,
    is_cut: watch::Sender<bool>,
}

/// The address that a node listens on.
pub fn socket_address(node: &Node) -> SocketAddr {
    let text = node.address().to_string();
    let port = text.split('/').nth(4).expect("a port");
    format!("127.0.0.1:{port}").parse().expect("an address")
}

/// Connects to a node from the given local address.
pub async fn connect(from: [u8; 4], to: SocketAddr) -> TcpStream {
    let socket = TcpSocket::new_v4().expect("a socket");
    let from = SocketAddr::new(IpAddr::from(from), 0);
    socket
        .bind(from)
        .expect("binds (macOS needs `sudo ifconfig lo0 alias 127.0.0.N`)");
    socket.connect(to).await.expect("connects")
}

impl Cable {
    /// Creates a proxy to a node. The node sees all its users at the address `from`.
    pub async fn new(node: &Node, from: [u8; 4]) -> Self {
        let target = socket_address(node);
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("binds");
        let port = listener.local_addr().expect("bound").port();
        let (is_cut, seen) = watch::channel(false);
        tokio::spawn(async move {
            while let Ok((mut near, _)) = listener.accept().await {
                let mut seen = seen.clone();
                tokio::spawn(async move {
                    let mut far = connect(from, target).await;
                    tokio::select! {
                        _ = copy_bidirectional(&mut near, &mut far) => return,
                        _ = seen.wait_for(|is_cut| *is_cut) => {}
                    }
                    // Both connections stay open, but nobody reads from them.
                    std::future::pending::<()>().await;
                });
            }
        });
        let address = format!("/ip4/127.0.0.1/tcp/{port}");
        Self {
            address: address.parse().expect("an address"),
            is_cut,
        }
    }

    pub fn cut(&self) {
        self.is_cut.send(true).expect("the cable is there");
    }
}
