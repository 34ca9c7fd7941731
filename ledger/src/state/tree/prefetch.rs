//! Hints to the processor to load memory that will be needed soon. They return at once.

const LINE_BYTES: usize = 64;

/// Loads all bytes of a value.
#[inline]
pub(super) fn value<T: ?Sized>(value: &T) {
    let start = std::ptr::from_ref(value).cast::<u8>();
    let bytes = size_of_val(value);
    for at in (0..bytes).step_by(LINE_BYTES) {
        line(start.wrapping_add(at));
    }
    // A value that does not start at the beginning of a cache line ends in one more line.
    line(start.wrapping_add(bytes.saturating_sub(1)));
}

/// Loads the start of a value and the reference count right before it.
#[inline]
pub(super) fn ref_count<T: ?Sized>(value: &T) {
    line(std::ptr::from_ref(value).cast::<u8>().wrapping_sub(1));
}

#[inline]
fn line(address: *const u8) {
    #[cfg(target_arch = "x86_64")]
    {
        #![expect(unsafe_code, reason = "a hint, which any address will do for")]
        use std::arch::x86_64::{_MM_HINT_T0, _mm_prefetch};
        // SAFETY: the instruction reads and writes nothing, and ignores invalid addresses.
        unsafe { _mm_prefetch::<_MM_HINT_T0>(address.cast()) };
    }
    #[cfg(not(target_arch = "x86_64"))]
    let _ = address;
}
