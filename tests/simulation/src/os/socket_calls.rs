//! The socket functions of the C library. TCP sockets of the world go to `network.rs`, and all others to the kernel.
//!
//! Each function requires of its caller what the C library requires: an open descriptor and valid pointers.
#![allow(unsafe_code, reason = "replaces functions of the C library")]

use std::ffi::{c_int, c_void};
use std::net::SocketAddr;
use std::os::fd::{BorrowedFd, IntoRawFd};

use libc::{sockaddr, socklen_t};
use socket2::SockAddr;

use super::network::{NETWORK, Network, SocketId};

/// Passes a call on to the kernel.
macro_rules! kernel {
    ($number:ident, $($argument:expr),+) => {
        // SAFETY: the arguments are those of the caller.
        unsafe { libc::syscall(libc::$number, $($argument),+) as c_int }
    };
}

/// Runs `call` if the descriptor is a simulated socket.
fn simulate(descriptor: c_int, call: impl FnOnce(&mut Network, SocketId, BorrowedFd<'_>) -> c_int) -> Option<c_int> {
    if !super::is_simulated() {
        return None;
    }
    // SAFETY: the caller of the C function keeps the descriptor open.
    let end = unsafe { BorrowedFd::borrow_raw(descriptor) };
    NETWORK.with_borrow_mut(|network| network.find(end).map(|id| call(network, id, end)))
}

fn fail(code: c_int) -> c_int {
    // SAFETY: each thread has a valid `errno`.
    unsafe { libc::__errno_location().write(code) };
    -1
}

unsafe fn read_address(source: *const sockaddr, length: socklen_t) -> SocketAddr {
    // SAFETY: `source` has `length` bytes, and the storage fits any address.
    let copied = unsafe {
        SockAddr::try_init(|storage, stored_length| {
            storage.cast::<u8>().copy_from(source.cast(), length as usize);
            stored_length.write(length);
            Ok(())
        })
    };
    copied
        .ok()
        .and_then(|((), address)| address.as_socket())
        .expect("a TCP socket has an IP address")
}

unsafe fn write_address(address: Option<SocketAddr>, target: *mut sockaddr, length: *mut socklen_t) -> c_int {
    let Some(address) = address.map(SockAddr::from) else {
        return fail(libc::ENOTCONN);
    };
    if !target.is_null() {
        // SAFETY: `target` has room for `length` bytes.
        unsafe {
            let count = length.replace(address.len()).min(address.len());
            target.cast::<u8>().copy_from(address.as_ptr().cast(), count as usize);
        }
    }
    0
}

#[unsafe(no_mangle)]
extern "C" fn socket(domain: c_int, kind: c_int, protocol: c_int) -> c_int {
    let is_stream = kind & !(libc::SOCK_NONBLOCK | libc::SOCK_CLOEXEC) == libc::SOCK_STREAM;
    if !(super::is_simulated() && is_stream && matches!(domain, libc::AF_INET | libc::AF_INET6)) {
        return kernel!(SYS_socket, domain, kind, protocol);
    }
    let opened = NETWORK.with_borrow_mut(|network| network.open(super::host::current_ip()));
    let (_, end) = opened.expect("a socket pair");
    end.into_raw_fd()
}

#[unsafe(no_mangle)]
unsafe extern "C" fn bind(descriptor: c_int, address: *const sockaddr, length: socklen_t) -> c_int {
    simulate(descriptor, |network, id, _| {
        // SAFETY: the pointer is that of the caller.
        network.sockets[id].local = unsafe { read_address(address, length) };
        0
    })
    .unwrap_or_else(|| kernel!(SYS_bind, descriptor, address, length))
}

#[unsafe(no_mangle)]
extern "C" fn listen(descriptor: c_int, backlog: c_int) -> c_int {
    simulate(descriptor, |network, id, _| {
        network.listen(id);
        0
    })
    .unwrap_or_else(|| kernel!(SYS_listen, descriptor, backlog))
}

#[unsafe(no_mangle)]
unsafe extern "C" fn accept4(descriptor: c_int, address: *mut sockaddr, length: *mut socklen_t, flags: c_int) -> c_int {
    simulate(descriptor, |network, id, end| {
        let Some((accepted, accepted_end)) = network.accept(id, end) else {
            return fail(libc::EAGAIN);
        };
        // SAFETY: the pointers are those of the caller.
        unsafe { write_address(network.sockets[accepted].remote, address, length) };
        accepted_end.into_raw_fd()
    })
    .unwrap_or_else(|| kernel!(SYS_accept4, descriptor, address, length, flags))
}

#[unsafe(no_mangle)]
unsafe extern "C" fn connect(descriptor: c_int, address: *const sockaddr, length: socklen_t) -> c_int {
    simulate(descriptor, |network, id, end| {
        // SAFETY: the pointer is that of the caller.
        network.connect(id, end, unsafe { read_address(address, length) });
        fail(libc::EINPROGRESS)
    })
    .unwrap_or_else(|| kernel!(SYS_connect, descriptor, address, length))
}

#[unsafe(no_mangle)]
unsafe extern "C" fn getsockname(descriptor: c_int, address: *mut sockaddr, length: *mut socklen_t) -> c_int {
    // SAFETY: the pointers are those of the caller.
    simulate(descriptor, |network, id, _| unsafe {
        write_address(Some(network.sockets[id].local), address, length)
    })
    .unwrap_or_else(|| kernel!(SYS_getsockname, descriptor, address, length))
}

#[unsafe(no_mangle)]
unsafe extern "C" fn getpeername(descriptor: c_int, address: *mut sockaddr, length: *mut socklen_t) -> c_int {
    // SAFETY: the pointers are those of the caller.
    simulate(descriptor, |network, id, _| unsafe {
        write_address(network.sockets[id].remote, address, length)
    })
    .unwrap_or_else(|| kernel!(SYS_getpeername, descriptor, address, length))
}

/// Options such as `TCP_NODELAY` mean nothing to the simulated network.
#[unsafe(no_mangle)]
unsafe extern "C" fn setsockopt(
    descriptor: c_int,
    level: c_int,
    name: c_int,
    value: *const c_void,
    length: socklen_t,
) -> c_int {
    simulate(descriptor, |_, _, _| 0).unwrap_or_else(|| kernel!(SYS_setsockopt, descriptor, level, name, value, length))
}

/// `SO_ERROR` reports the result of `connect`.
#[unsafe(no_mangle)]
unsafe extern "C" fn getsockopt(
    descriptor: c_int,
    level: c_int,
    name: c_int,
    value: *mut c_void,
    length: *mut socklen_t,
) -> c_int {
    let report_error = |network: &mut Network, id: SocketId, _: BorrowedFd<'_>| {
        let code = if network.sockets[id].is_refused {
            libc::ECONNREFUSED
        } else {
            0
        };
        // SAFETY: the value of this option is an `int`.
        unsafe { value.cast::<c_int>().write(code) };
        0
    };
    if (level, name) == (libc::SOL_SOCKET, libc::SO_ERROR)
        && let Some(result) = simulate(descriptor, report_error)
    {
        return result;
    }
    kernel!(SYS_getsockopt, descriptor, level, name, value, length)
}
