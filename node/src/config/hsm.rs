//! An Ed25519 key in a hardware security module, named by a PKCS #11 URI (RFC 7512).

use cryptoki::{
    context::{CInitializeArgs, CInitializeFlags, Pkcs11},
    error::{Error, RvError},
    mechanism::{
        Mechanism,
        eddsa::{EddsaParams, EddsaSignatureScheme},
    },
    object::{Attribute, AttributeType, KeyType, ObjectClass, ObjectHandle},
    session::{Session, UserType},
    types::AuthPin,
};
use ledger::{
    hash::Domain,
    keys::{KeyHolder, PublicKey, SecretKey, Signature},
};
use percent_encoding::percent_decode_str;
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, PoisonError},
};
use zeroize::Zeroizing;

pub(super) const SCHEME: &str = "pkcs11:";
const ATTRIBUTES: [&str; 6] = [
    "token",
    "serial",
    "object",
    "id",
    "module-path",
    "pin-value",
];
/// What tools print in a URI, and what is not needed to find a key.
const IGNORED: [&str; 3] = ["model", "manufacturer", "type"];

type Uri<'a> = BTreeMap<&'a str, Vec<u8>>;

struct Device(Mutex<(Session, ObjectHandle)>);

impl KeyHolder for Device {
    fn sign(&self, message: &[u8]) -> Signature {
        let (session, key) = &*self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let mechanism = Mechanism::Eddsa(EddsaParams::new(EddsaSignatureScheme::Pure));
        let signed = session.sign(&mechanism, *key, message);
        let signed = signed.inspect_err(|error| tracing::error!(%error, "the HSM does not sign"));
        let bytes = signed.ok().and_then(|bytes| bytes.try_into().ok());
        Signature(bytes.unwrap_or([0; 64]))
    }
}

/// Logs in, and tries the key once. No error has the PIN.
pub(super) fn open(
    uri: &str,
    pin: &dyn Fn() -> Result<Zeroizing<String>, String>,
) -> Result<SecretKey, String> {
    let uri = parse(uri)?;
    let session = open_session(&uri)?;
    let pin = text(&uri, "pin-value").map_or_else(pin, |pin| Ok(Zeroizing::new(pin)))?;
    match session.login(UserType::User, Some(&AuthPin::from(pin.as_str()))) {
        Ok(()) | Err(Error::Pkcs11(RvError::UserAlreadyLoggedIn, _)) => {}
        Err(Error::Pkcs11(RvError::PinIncorrect, _)) => return Err("the PIN is wrong".into()),
        Err(error) => return Err(error.to_string()),
    }
    let find = |class| {
        let mut template = vec![
            Attribute::Class(class),
            Attribute::KeyType(KeyType::EC_EDWARDS),
        ];
        template.extend(uri.get("object").cloned().map(Attribute::Label));
        template.extend(uri.get("id").cloned().map(Attribute::Id));
        let found = session.find_objects(&template).map_err(|e| e.to_string())?;
        only(found, "Ed25519 key pair")
    };
    let (secret, public) = (
        find(ObjectClass::PRIVATE_KEY)?,
        find(ObjectClass::PUBLIC_KEY)?,
    );
    let point = session.get_attributes(public, &[AttributeType::EcPoint]);
    // Devices give the 32 bytes as they are, or wrapped in DER.
    let public_key = match point.map_err(|e| e.to_string())?.as_slice() {
        [Attribute::EcPoint(point)] => point.last_chunk().copied().map(PublicKey),
        _ => None,
    };
    let public_key = public_key.ok_or("the HSM does not show the public key")?;
    let key = SecretKey::held_by(public_key, Arc::new(Device(Mutex::new((session, secret)))));
    // No message of this domain is empty, so the signature is good for nothing.
    let tried = public_key.verify(Domain::Vote, &[], &key.sign(Domain::Vote, &[]));
    tried.map_err(|_| "the HSM makes no valid Ed25519 signature with it")?;
    Ok(key)
}

fn parse(uri: &str) -> Result<Uri<'_>, String> {
    let mut attributes = Uri::new();
    let parts = uri.trim_start_matches(SCHEME).split([';', '?', '&']);
    for part in parts.filter(|part| !part.is_empty()) {
        match part.split_once('=') {
            Some((name, _)) if IGNORED.contains(&name) => {}
            Some((name, value)) if ATTRIBUTES.contains(&name) => {
                attributes.insert(name, percent_decode_str(value).collect());
            }
            _ => return Err(format!("its URI may have only {}", ATTRIBUTES.join(", "))),
        }
    }
    Ok(attributes)
}

fn text(uri: &Uri<'_>, name: &str) -> Option<String> {
    Some(String::from_utf8_lossy(uri.get(name)?).into_owned())
}

fn open_session(uri: &Uri<'_>) -> Result<Session, String> {
    let path = text(uri, "module-path").ok_or("its URI lacks `?module-path=FILE`")?;
    let module = Pkcs11::new(&path).map_err(|error| format!("cannot load {path}: {error}"))?;
    match module.initialize(CInitializeArgs::new(CInitializeFlags::OS_LOCKING_OK)) {
        Ok(()) | Err(Error::Pkcs11(RvError::CryptokiAlreadyInitialized, _)) => {}
        Err(error) => return Err(error.to_string()),
    }
    let mut slots = (module.get_slots_with_initialized_token()).map_err(|e| e.to_string())?;
    slots.retain(|slot| {
        let is = |name, found: &str| text(uri, name).is_none_or(|wanted| wanted == found);
        let token = module.get_token_info(*slot);
        token.is_ok_and(|token| is("token", token.label()) && is("serial", token.serial_number()))
    });
    let session = module.open_ro_session(only(slots, "token")?);
    session.map_err(|error| error.to_string())
}

fn only<T>(mut found: Vec<T>, what: &str) -> Result<T, String> {
    let count = found.len();
    let one = found.pop().filter(|_| count == 1);
    one.ok_or_else(|| format!("its URI must name one {what}, and the HSM has {count} that fit"))
}
