//! Verifies Ed25519 signatures by the cofactored equation of ZIP 215, alone or many at once.
//!
//! A signature (R, s) of key A holds if `8 (R + kA - sB) = 0`, where `k = SHA-512(R, A, message)`.
//! R and A may be any encoding of a point, and s must be below the group order. A batch checks one
//! sum of these equations, each times a random 128-bit number. The tests compare both ways with
//! `ed25519-zebra`, which has no cache of keys: decompressing a key is a third of a batch's work.

use super::{PublicKey, Signature, domain_tag};
use crate::{hash::Domain, parallel::prelude::*};
use curve25519_dalek::{
    EdwardsPoint, Scalar,
    constants::ED25519_BASEPOINT_POINT,
    edwards::CompressedEdwardsY,
    traits::{IsIdentity, VartimeMultiscalarMul},
};
use hashlink::LruCache;
use sha2::{Digest, Sha512};
use std::{
    collections::BTreeMap,
    sync::{LazyLock, Mutex, PoisonError},
};

/// Decompressed keys that a process remembers. Each takes about 230 bytes.
const KEYS_MAX: usize = 1 << 15;
/// A larger batch is split among the cores. From this size on, a signature gets hardly cheaper.
const PART_MAX: usize = 2048;

static KEYS: LazyLock<Mutex<LruCache<PublicKey, EdwardsPoint>>> =
    LazyLock::new(|| Mutex::new(LruCache::new(KEYS_MAX)));

/// The point of a key, unless its bytes are none.
pub(super) fn point_of(key: &PublicKey) -> Option<EdwardsPoint> {
    points_of(&[key])?.pop()
}

/// All threads that verify share the cache, so this locks it only twice for any number of keys.
fn points_of(keys: &[&PublicKey]) -> Option<Vec<EdwardsPoint>> {
    let lock = || KEYS.lock().unwrap_or_else(PoisonError::into_inner);
    let known = {
        let mut cache = lock();
        Vec::from_iter(keys.iter().map(|key| cache.get(*key).copied()))
    };
    let mut points = Vec::with_capacity(keys.len());
    for (key, known) in keys.iter().zip(&known) {
        points.push(known.or_else(|| CompressedEdwardsY(key.0).decompress())?);
    }
    let mut cache = lock();
    for index in (0..keys.len()).filter(|index| known[*index].is_none()) {
        cache.insert(*keys[index], points[index]);
    }
    Some(points)
}

/// A signature, with the hash `k` in the place of its message.
pub(super) struct Equation {
    key: PublicKey,
    signature: Signature,
    k: Scalar,
}

impl Equation {
    /// The message consists of the given parts.
    pub(super) fn new(key: &PublicKey, message: [&[u8]; 2], signature: &Signature) -> Self {
        let [start, rest] = message;
        let hash = Sha512::new()
            .chain_update(&signature.0[..32])
            .chain_update(key.0)
            .chain_update(start)
            .chain_update(rest);
        Self {
            key: *key,
            signature: *signature,
            k: Scalar::from_bytes_mod_order_wide(&hash.finalize().into()),
        }
    }

    fn r_and_s(&self) -> Option<(EdwardsPoint, Scalar)> {
        let (r, s) = self.signature.0.split_first_chunk()?;
        let s = Option::from(Scalar::from_canonical_bytes(s.try_into().ok()?))?;
        Some((CompressedEdwardsY(*r).decompress()?, s))
    }

    pub(super) fn holds(&self) -> bool {
        let (Some((r, s)), Some(a)) = (self.r_and_s(), point_of(&self.key)) else {
            return false;
        };
        let expected = EdwardsPoint::vartime_double_scalar_mul_basepoint(&self.k, &-a, &s);
        (r - expected).mul_by_cofactor().is_identity()
    }
}

/// Numbers of 128 bits that no signer can foresee, for one system call.
fn random_factors() -> impl Iterator<Item = Scalar> {
    let mut seed = [0; 32];
    crate::random::fill(&mut seed);
    (0_u64..).flat_map(move |counter| {
        let hash = Sha512::new().chain_update(seed);
        let bytes: [u8; 64] = hash.chain_update(counter.to_le_bytes()).finalize().into();
        let words = bytes.as_chunks::<16>().0;
        [0, 1, 2, 3].map(|at| Scalar::from(u128::from_le_bytes(words[at])))
    })
}

/// The random sum of the equations. `None` if one of them is malformed.
fn random_sum(equations: &[Equation]) -> Option<EdwardsPoint> {
    let mut factors = Vec::with_capacity(equations.len() * 2 + 1);
    let mut points = Vec::with_capacity(equations.len() * 2 + 1);
    // The signatures of one key share its term.
    let mut of_keys = BTreeMap::<&PublicKey, Scalar>::new();
    let mut of_base = Scalar::ZERO;
    for (equation, factor) in equations.iter().zip(random_factors()) {
        let (r, s) = equation.r_and_s()?;
        factors.push(factor);
        points.push(r);
        of_base -= factor * s;
        *of_keys.entry(&equation.key).or_default() += factor * equation.k;
    }
    factors.extend(of_keys.values());
    points.extend(points_of(&Vec::from_iter(of_keys.into_keys()))?);
    factors.push(of_base);
    points.push(ED25519_BASEPOINT_POINT);
    Some(EdwardsPoint::vartime_multiscalar_mul(factors, points))
}

pub(super) fn all_hold(equations: &[Equation]) -> bool {
    match equations {
        [] => true,
        [one] => one.holds(),
        _ if equations.len() > PART_MAX => {
            let part = equations.len().div_ceil(equations.len().div_ceil(PART_MAX));
            equations.par_chunks(part).all(all_hold)
        }
        _ => random_sum(equations).is_some_and(|sum| sum.mul_by_cofactor().is_identity()),
    }
}

/// Signatures to verify together. That gives the same results as verifying each alone, for a
/// quarter of the work in a large batch.
///
/// ```
/// use ledger::{hash::Domain, keys::{Batch, SecretKey}};
///
/// let key = SecretKey::from_seed([7; 32]);
/// let signature = key.sign(Domain::Vote, b"yes");
/// let mut batch = Batch::default();
/// batch.add(&key.public_key(), Domain::Vote, b"yes", &signature);
/// batch.add(&key.public_key(), Domain::Vote, b"no", &signature);
/// assert_eq!(batch.verify(), [true, false]);
/// ```
#[derive(Default)]
pub struct Batch {
    equations: Vec<Equation>,
    /// Where the signatures of each source end, except those of the last one.
    source_ends: Vec<usize>,
}

impl Batch {
    pub fn with_capacity(capacity: usize) -> Self {
        Self {
            equations: Vec::with_capacity(capacity),
            source_ends: Vec::new(),
        }
    }

    pub fn add(&mut self, key: &PublicKey, domain: Domain, bytes: &[u8], signature: &Signature) {
        let equation = Equation::new(key, [&domain_tag(domain), bytes], signature);
        self.equations.push(equation);
    }

    /// Says that the following signatures come from somebody else. An invalid signature makes only
    /// those of its own source expensive.
    pub fn end_source(&mut self) {
        self.source_ends.push(self.equations.len());
    }

    /// Whether each signature is valid, in the order in which they were added.
    pub fn verify(self) -> Vec<bool> {
        let count = self.equations.len();
        if all_hold(&self.equations) {
            return vec![true; count];
        }
        let mut verdicts = Vec::with_capacity(count);
        for end in self.source_ends.into_iter().chain([count]) {
            let source = &self.equations[verdicts.len()..end];
            let is_valid = source.len() < count && all_hold(source);
            verdicts.extend(source.iter().map(|equation| is_valid || equation.holds()));
        }
        verdicts
    }
}
