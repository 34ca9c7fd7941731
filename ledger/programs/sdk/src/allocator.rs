//! Serves a call's first allocations from a small buffer, and the rest from Rust's own allocator.
//!
//! That one begins by growing the memory, which would be the slowest part of most calls.

use std::{
    alloc::{GlobalAlloc, Layout, System},
    cell::{Cell, UnsafeCell},
};

const BUFFER_BYTES: usize = 8 << 10;

struct Allocator {
    buffer: UnsafeCell<[u8; BUFFER_BYTES]>,
    /// Nothing in the buffer is used twice. Each call gets a new instance.
    used: Cell<usize>,
}

#[global_allocator]
static ALLOCATOR: Allocator = Allocator {
    buffer: UnsafeCell::new([0; BUFFER_BYTES]),
    used: Cell::new(0),
};

impl Allocator {
    fn holds(&self, at: *mut u8) -> bool {
        at.addr().wrapping_sub(self.buffer.get().addr()) < BUFFER_BYTES
    }
}

// SAFETY: a program has one thread.
unsafe impl Sync for Allocator {}

// SAFETY: the parts of the buffer are aligned and do not overlap, and `System` gets back only its own.
unsafe impl GlobalAlloc for Allocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        let buffer = self.buffer.get().cast::<u8>();
        let start =
            (buffer.addr() + self.used.get()).next_multiple_of(layout.align()) - buffer.addr();
        match start.checked_add(layout.size()) {
            Some(end) if end <= BUFFER_BYTES => {
                self.used.set(end);
                buffer.wrapping_add(start)
            }
            _ => unsafe { System.alloc(layout) },
        }
    }

    unsafe fn dealloc(&self, at: *mut u8, layout: Layout) {
        if !self.holds(at) {
            unsafe { System.dealloc(at, layout) }
        }
    }

    unsafe fn realloc(&self, at: *mut u8, layout: Layout, bytes: usize) -> *mut u8 {
        if !self.holds(at) {
            return unsafe { System.realloc(at, layout, bytes) };
        }
        let moved = unsafe { self.alloc(Layout::from_size_align_unchecked(bytes, layout.align())) };
        if !moved.is_null() {
            unsafe { moved.copy_from_nonoverlapping(at, layout.size().min(bytes)) };
        }
        moved
    }
}
