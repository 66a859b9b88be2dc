//! Returns free heap memory to the operating system after a burst.
#![allow(unsafe_code, reason = "this function of mimalloc has no safe wrapper")]

/// Returns free pages. The `orana` binary uses mimalloc, which does so by itself only while the process allocates. Call
/// it only when the member is idle.
pub(crate) fn trim_heap() {
    // SAFETY: any thread may call it at any time, and it does not move memory in use.
    unsafe { mimalloc::sys::mi_collect(true) }
}
