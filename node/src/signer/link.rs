//! The node's side: one connection, which heartbeats keep open and signatures share.

use super::{Answer, Question, Request, receive};
use crate::{
    config::SignerSettings,
    replica::remote::{RemoteSigner, Signable},
};
use ledger::{
    certificate::{SignedContent, Vote, VoteKind},
    codec,
    envelope::NodeCertificate,
    hash::ChainId,
    keys::{PublicKey, SecretKey, Signature},
    units::{Height, Round},
};
use p2p::SecureStream;
use std::{
    fmt, io,
    net::{TcpStream, ToSocketAddrs},
    sync::{
        Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

/// The replica waits this long for a signature. It then goes on without, and asks again later.
const TIMEOUT: Duration = Duration::from_secs(1);

/// What the signer has said last.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum SignerState {
    Unreachable(String),
    Refused(String),
    /// It signs for this node, from the height `floor` on. That is 0 while its guard is new.
    Active {
        floor: Height,
    },
    /// It signs for the node `holder`, and last did at this height.
    Spare {
        holder: PublicKey,
        height: Height,
    },
}

pub struct SignerLink {
    settings: SignerSettings,
    node: SecretKey,
    chain: ChainId,
    stream: Mutex<Option<SecureStream>>,
    state: Mutex<SignerState>,
    /// Whether the signer has answered a request for a vote since this node started.
    has_seen_vote: AtomicBool,
}

impl SignerLink {
    pub fn new(settings: SignerSettings, node: SecretKey, chain: ChainId) -> Self {
        Self {
            settings,
            node,
            chain,
            stream: Mutex::new(None),
            state: Mutex::new(SignerState::Unreachable("not asked yet".into())),
            has_seen_vote: AtomicBool::new(false),
        }
    }

    pub fn address(&self) -> &str {
        &self.settings.address
    }

    pub fn state(&self) -> SignerState {
        lock(&self.state).clone()
    }

    /// Whether the signer's guard may be new, and still has to learn the chain's height.
    pub fn may_lack_floor(&self) -> bool {
        let floor = Height::GENESIS;
        self.state() == SignerState::Active { floor } && !self.has_seen_vote.load(Ordering::Relaxed)
    }

    /// Whether the signer refuses to vote at this height, or will once its new guard learns the height.
    pub fn may_skip(&self, height: Height) -> bool {
        let SignerState::Active { floor } = self.state() else {
            return false;
        };
        floor == Height::GENESIS || height < floor
    }

    /// Says which height the node decides next, and connects if it must. An active node gets its
    /// certificate, which is not verified yet.
    pub fn heartbeat(&self, next: Height) -> Option<NodeCertificate> {
        if lock(&self.stream).is_none() {
            match self.connect() {
                Ok(stream) => *lock(&self.stream) = Some(stream),
                Err(error) => return self.fail(&error),
            }
        }
        let (state, certificate) = match self.ask(Question::Heartbeat(next))? {
            Answer::Active { certificate, floor } => {
                (SignerState::Active { floor }, Some(certificate))
            }
            Answer::Spare { holder, height } => (SignerState::Spare { holder, height }, None),
            Answer::Refused(why) => {
                *lock(&self.stream) = None;
                let why = ledger::text::shown::visible(&why);
                (SignerState::Refused(why.chars().take(300).collect()), None)
            }
            Answer::Signed(_) => return self.fail(&io::ErrorKind::InvalidData.into()),
        };
        *lock(&self.state) = state;
        let (claim, of_validator) = certificate?;
        (claim.validator == self.settings.public_key).then(|| NodeCertificate {
            claim,
            of_validator,
            of_node: claim.sign(&self.chain, &self.node),
        })
    }

    /// Tells a new guard that the chain has reached `height`, at which the key is no validator.
    ///
    /// A guard learns its floor from the first vote that is asked of it. If that were a real one, a
    /// new validator would sit out heights that may need it. This one is thrown away.
    pub fn show_height(&self, height: Height) {
        let vote = Vote {
            kind: VoteKind::Prevote,
            height,
            round: Round(0),
            block: None,
            validator: self.settings.public_key.address(),
        };
        self.sign(&Signable::Vote { vote, lock: None });
    }

    fn connect(&self) -> io::Result<SecureStream> {
        let mut socket = Err(io::ErrorKind::AddrNotAvailable.into());
        for address in self.settings.address.to_socket_addrs()? {
            socket = socket.or_else(|_| TcpStream::connect_timeout(&address, TIMEOUT));
        }
        let socket = socket?;
        socket.set_read_timeout(Some(TIMEOUT))?;
        socket.set_write_timeout(Some(TIMEOUT))?;
        SecureStream::dial(socket, &self.node)
    }

    fn ask(&self, question: Question) -> Option<Answer> {
        let request = codec::encode(&Request {
            chain: self.chain,
            validator: self.settings.public_key,
            question,
        });
        let mut slot = lock(&self.stream);
        // After an error the stream is dropped, so that no late answer is taken for the next one.
        let mut stream = slot.take()?;
        match stream.send(&request).and_then(|()| receive(&mut stream)) {
            Ok(answer) => {
                *slot = Some(stream);
                Some(answer)
            }
            Err(error) => self.fail(&error),
        }
    }

    fn fail<T>(&self, error: &io::Error) -> Option<T> {
        *lock(&self.state) = SignerState::Unreachable(error.to_string());
        None
    }
}

impl RemoteSigner for SignerLink {
    fn public_key(&self) -> PublicKey {
        self.settings.public_key
    }

    fn is_active(&self) -> bool {
        matches!(*lock(&self.state), SignerState::Active { .. })
    }

    fn sign(&self, asked: &Signable) -> Option<(Signable, Signature)> {
        let question = self.is_active().then(|| Question::Sign(asked.clone()))?;
        let answer = self.ask(question)?;
        let is_vote = matches!(asked, Signable::Vote { .. });
        self.has_seen_vote.fetch_or(is_vote, Ordering::Relaxed);
        let Answer::Signed(Some((signed, signature))) = answer else {
            return None;
        };
        let fits = match (asked, &signed) {
            (Signable::Vote { vote: asked, .. }, Signable::Vote { vote, .. }) => {
                let block = asked.block;
                *asked == Vote { block, ..*vote }
            }
            _ => *asked == signed,
        };
        let key = self.public_key();
        let (domain, bytes) = signed.sign_bytes(&self.chain, key);
        (fits && key.verify(domain, &bytes, &signature).is_ok()).then_some((signed, signature))
    }
}

impl fmt::Debug for SignerLink {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SignerLink({})", self.address())
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
