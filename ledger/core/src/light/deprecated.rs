//! The names that release `a1a4e2f` had in this library, so that its programs still compile.

use super::{
    answer::RecordsPage,
    follow::{FollowError, FollowReport},
    header::LightError,
    trusted::TrustedHeader,
};
use crate::{state::tree::Place, units::Power, validators::ValidatorSet};
use std::ops::Deref;

#[deprecated(note = "use `TrustedHeader`")]
pub type Trusted = TrustedHeader;

#[deprecated(note = "use `FollowReport`")]
pub type Followed = FollowReport;

impl LightError {
    #[deprecated(note = "use `is_misbehaviour`")]
    pub const fn is_lie(&self) -> bool {
        self.is_misbehaviour()
    }
}

impl<E> FollowError<E> {
    #[deprecated(note = "use `is_misbehaviour`")]
    pub const fn is_lie(&self) -> bool {
        self.is_misbehaviour()
    }
}

impl ValidatorSet {
    #[deprecated(note = "use `has_correct_validator`")]
    pub const fn has_correct(&self, power: Power) -> bool {
        self.has_correct_validator(power)
    }
}

/// Lets `page.more_after` read [`RecordsPage::next_after`]. Rust has no aliases for fields, and a
/// second field would break programs that construct or destructure a page.
#[derive(Debug)]
#[repr(transparent)]
pub struct RenamedPageField {
    #[deprecated(note = "use `next_after`")]
    pub more_after: Option<Place>,
}

impl Deref for RecordsPage {
    type Target = RenamedPageField;

    #[expect(unsafe_code, reason = "safe Rust cannot wrap a borrowed value")]
    fn deref(&self) -> &RenamedPageField {
        let field = std::ptr::from_ref::<Option<Place>>(&self.next_after);
        // SAFETY: the target is a transparent wrapper of the field's type, and borrows from `self`.
        unsafe { &*field.cast::<RenamedPageField>() }
    }
}
