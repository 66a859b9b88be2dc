//! Asks the kernel which descriptors are readable, without ever waiting.
#![allow(unsafe_code, reason = "calls the kernel directly, because `epoll_wait` is replaced")]

use std::ffi::{c_int, c_void};
use std::os::fd::RawFd;

/// More than a world has processes or open sockets.
const MAX_EVENTS: usize = 4096;

/// An edge-triggered epoll instance that lives as long as the world.
pub(super) struct Poller {
    descriptor: RawFd,
    events: Vec<libc::epoll_event>,
}

impl Default for Poller {
    fn default() -> Poller {
        Poller {
            // SAFETY: the call takes no pointers.
            descriptor: unsafe { libc::epoll_create1(0) },
            events: vec![libc::epoll_event { events: 0, u64: 0 }; MAX_EVENTS],
        }
    }
}

impl Poller {
    /// Watches a descriptor until it is closed.
    pub(super) fn add(&self, descriptor: RawFd, token: usize) {
        let mut event = libc::epoll_event {
            events: (libc::EPOLLIN | libc::EPOLLET) as u32,
            u64: token as u64,
        };
        // SAFETY: `event` outlives the call.
        let result = unsafe { libc::epoll_ctl(self.descriptor, libc::EPOLL_CTL_ADD, descriptor, &mut event) };
        assert_eq!(
            result,
            0,
            "cannot watch a descriptor: {}",
            std::io::Error::last_os_error()
        );
    }

    /// The tokens of the descriptors that have become readable since the last call, in ascending order.
    pub(super) fn take_ready(&mut self) -> Vec<usize> {
        // SAFETY: the buffer holds `MAX_EVENTS` events.
        let count = unsafe { kernel_epoll_wait(self.descriptor, self.events.as_mut_ptr(), MAX_EVENTS as c_int, 0) };
        let count = usize::try_from(count).expect("a poll that does not wait cannot be interrupted");
        let mut tokens: Vec<_> = self.events[..count].iter().map(|event| event.u64 as usize).collect();
        tokens.sort_unstable();
        tokens
    }
}

/// # Safety
/// `events` is valid for writes of `count` events.
pub(super) unsafe fn kernel_epoll_wait(
    poll: c_int,
    events: *mut libc::epoll_event,
    count: c_int,
    timeout: c_int,
) -> c_int {
    let no_signals = std::ptr::null::<c_void>();
    // SAFETY: the arguments are those of the caller.
    unsafe { libc::syscall(libc::SYS_epoll_pwait, poll, events, count, timeout, no_signals, 8) as c_int }
}
