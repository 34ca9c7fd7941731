//! A blocking connection with Noise, outside the swarm: between a node and its signer.

use crate::peer::Peer;
use ledger::keys::{PublicKey, SecretKey};
use libp2p::{
    PeerId,
    core::upgrade::{InboundConnectionUpgrade, OutboundConnectionUpgrade},
    futures::{AsyncReadExt, AsyncWriteExt, FutureExt, io::AllowStdIo},
    identity::Keypair,
    noise,
};
use std::{io, net::TcpStream};

type Encrypted = noise::Output<AllowStdIo<TcpStream>>;

/// Carries messages of a bounded size. It waits as long as the timeouts of its socket allow.
pub struct SecureStream {
    stream: Encrypted,
    remote: PublicKey,
}

impl SecureStream {
    /// The largest message.
    pub const BYTES_MAX: usize = 2 << 20;

    pub fn dial(socket: TcpStream, key: &SecretKey) -> io::Result<Self> {
        socket.set_nodelay(true)?;
        let handshake = config(key)?.upgrade_outbound(AllowStdIo::new(socket), "");
        Self::of(finished(handshake)?)
    }

    pub fn accept(socket: TcpStream, key: &SecretKey) -> io::Result<Self> {
        socket.set_nodelay(true)?;
        let handshake = config(key)?.upgrade_inbound(AllowStdIo::new(socket), "");
        Self::of(finished(handshake)?)
    }

    fn of((id, stream): (PeerId, Encrypted)) -> io::Result<Self> {
        let peer = Peer::from_id(id).ok_or(io::ErrorKind::InvalidData)?;
        let remote = peer.public_key();
        Ok(Self { stream, remote })
    }

    /// The key that the other side has proven.
    pub const fn remote(&self) -> PublicKey {
        self.remote
    }

    pub fn send(&mut self, message: &[u8]) -> io::Result<()> {
        let len = u32::try_from(message.len()).map_err(io::Error::other)?;
        finished(
            self.stream
                .write_all(&[&len.to_be_bytes(), message].concat()),
        )?;
        finished(self.stream.flush())
    }

    pub fn receive(&mut self) -> io::Result<Vec<u8>> {
        let mut len = [0; 4];
        finished(self.stream.read_exact(&mut len))?;
        let len = u32::from_be_bytes(len) as usize;
        if len > Self::BYTES_MAX {
            return Err(io::Error::other("the message is too large"));
        }
        let mut message = vec![0; len];
        finished(self.stream.read_exact(&mut message))?;
        Ok(message)
    }
}

fn config(key: &SecretKey) -> io::Result<noise::Config> {
    let keypair = Keypair::ed25519_from_bytes(key.seed()).map_err(io::Error::other)?;
    let config = noise::Config::new(&keypair).map_err(io::Error::other)?;
    // No handshake of a peer can be passed off as one of these.
    Ok(config.with_prologue(b"tintype/signer/1".to_vec()))
}

/// A blocking socket leaves no future pending.
fn finished<T, E>(future: impl Future<Output = Result<T, E>>) -> io::Result<T>
where
    E: std::error::Error + Send + Sync + 'static,
{
    let result = future.now_or_never().ok_or(io::ErrorKind::WouldBlock)?;
    result.map_err(io::Error::other)
}
