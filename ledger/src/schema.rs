//! Describes for OpenAPI the types that JSON has as a string or a number.

use crate::{
    hash::{Address, BlockHash, ChainId, Hash, StateRoot, TxId},
    keys::{PublicKey, Signature},
    outcome::Code,
    state::tree::Place,
    units::{Amount, Height, Nonce, Power, Round, TimestampMs, Version},
};
use utoipa::{
    PartialSchema, ToSchema,
    openapi::{RefOr, Schema},
};

macro_rules! described_as {
    ($json:ty: $($name:ty),*) => {$(
        impl PartialSchema for $name {
            fn schema() -> RefOr<Schema> {
                <$json>::schema()
            }
        }

        impl ToSchema for $name {}
    )*};
}

described_as!(String: Address, BlockHash, ChainId, Hash, Place, StateRoot, TxId);
described_as!(String: Code, PublicKey, Signature);
described_as!(u64: Amount, Height, Nonce, Power, TimestampMs, Version);
described_as!(u32: Round);
