//! Marks an error from before the first byte of a request, so that a sender knows that nothing left.

use std::fmt;

#[derive(Debug)]
pub(crate) struct NotConnected(ureq::Error);

impl NotConnected {
    pub fn mark(error: ureq::Error) -> ureq::Error {
        match Self::cause(&error) {
            Some(_) => error,
            None => ureq::Error::Other(Box::new(Self(error))),
        }
    }

    /// The error under the mark, if there is one.
    pub fn cause(error: &ureq::Error) -> Option<&ureq::Error> {
        match error {
            ureq::Error::Other(other) => other.downcast_ref().map(|Self(cause)| cause),
            _ => None,
        }
    }
}

impl fmt::Display for NotConnected {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl std::error::Error for NotConnected {}
