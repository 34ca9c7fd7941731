//! Remembers the places of the last keys. A transfer needs those of its two accounts seven times,
//! and a write needs those of its space and its record twice.

use crate::{
    codec,
    hash::{Domain, hash},
    state::{
        entries::{Key, LocatedKey, account_place},
        places::PlaceFinder,
    },
    transaction::{HashedAccount, VerifiedTransaction},
};

#[derive(Default)]
pub(super) struct RecentPlaces {
    sender: Option<HashedAccount>,
    other_account: Option<HashedAccount>,
    record: Option<LocatedKey>,
    finder: PlaceFinder,
}

impl RecentPlaces {
    pub(super) fn begin(&mut self, transaction: &VerifiedTransaction) {
        self.sender = Some(transaction.hashed_sender());
        self.other_account = transaction.hashed_payee();
    }

    pub(super) fn locate(&mut self, key: &Key) -> LocatedKey {
        let encoded = codec::encode_short(key);
        let key_hash = || hash(Domain::Place, &encoded);
        let place = match (key, &self.record) {
            (&Key::Account(address), _) => {
                let mut recent = self.sender.iter().chain(&self.other_account);
                let account = match recent.find(|known| known.address == address) {
                    Some(known) => *known,
                    None => *self.other_account.insert(HashedAccount {
                        address,
                        key_hash: key_hash(),
                    }),
                };
                account_place(account.key_hash)
            }
            (Key::Record { .. }, Some(last)) if last.encoded == encoded => last.place,
            (Key::Record { .. }, _) => {
                let place = self.finder.of_key(key, key_hash);
                return self.record.insert(LocatedKey { place, encoded }).clone();
            }
            _ => self.finder.of_key(key, key_hash),
        };
        LocatedKey { place, encoded }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        hash::{Address, ChainId},
        test_chain::{key, signed},
        transaction::{Operation, verify_batch},
        units::Amount,
        untrusted::Untrusted,
    };

    #[test]
    fn remembered_places_are_those_of_their_keys() {
        let chain = ChainId::default();
        let transaction = |n: u8| {
            let operation = match n % 3 {
                0 => Operation::TakeSnapshot,
                _ => Operation::Transfer {
                    to: Address([n; 32]),
                    amount: Amount(1),
                },
            };
            let signer = match n % 5 {
                0 => key(n).for_account(Address([n + 1; 32])),
                _ => key(n),
            };
            let chain = if n == 7 { ChainId([1; 32]) } else { chain };
            signed(chain, &signer, 0, 1, vec![operation])
        };
        let all = (0..40).map(transaction).map(Untrusted::new);
        let mut places = RecentPlaces::default();
        for (n, verdict) in (0..).zip(verify_batch(all.collect(), &chain)) {
            assert_eq!(verdict.is_err(), n == 7);
            let Ok(verified) = verdict else { continue };
            assert_eq!(verified.id(), transaction(n).id());
            assert_eq!(verified.sender(), verified.account());
            places.begin(&verified);
            let accounts = [Address([n; 32]), verified.sender(), Address([99; 32])];
            let record = |space: &str| Key::Record {
                space: space.into(),
                key: vec![n],
            };
            let others = [
                record("a"),
                Key::Space("a".into()),
                record("b"),
                Key::Pictures,
            ];
            for key in accounts.map(Key::Account).iter().chain(&others) {
                assert_eq!(places.locate(key).place, key.place());
                assert_eq!(places.locate(key).place, key.place());
            }
        }
    }
}
