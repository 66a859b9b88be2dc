//! Returns memory to the operating system: free heap after a burst, and pages of code after the start.
#![allow(unsafe_code, reason = "these functions of mimalloc and libc have no safe wrappers")]

/// Returns free pages. The program `orana` uses mimalloc, which does so by itself only while the process
/// allocates. Call it only when the member is idle.
pub(crate) fn trim_heap() {
    // SAFETY: any thread may call it at any time, and it does not move memory in use.
    unsafe { mimalloc::sys::mi_collect(true) }
}

/// Unmaps the pages of this program's code. Linux maps at least 64 KB around each function that runs, so the
/// start alone makes half of the program resident. The pages stay in the page cache, where they are the first
/// to be reclaimed, and return when they are used. Does nothing on other systems.
pub fn release_startup_code() {
    #[cfg(target_os = "linux")]
    if let Some(code) = std::fs::read_to_string("/proc/self/maps")
        .unwrap_or_default()
        .lines()
        .filter_map(code_of_file)
        .find(|code| code.contains(&(release_startup_code as *const ()).addr()))
    {
        for advice in [libc::MADV_COLD, libc::MADV_DONTNEED] {
            // SAFETY: the range maps a file and was never writable, so the next access finds the same bytes.
            // After an error, the pages only stay resident.
            unsafe { libc::madvise(std::ptr::without_provenance_mut(code.start), code.len(), advice) };
        }
    }
}

/// The addresses in a line of `/proc/self/maps`, if they map the code in a file.
#[cfg(target_os = "linux")]
fn code_of_file(line: &str) -> Option<std::ops::Range<usize>> {
    let (range, _) = line.split_once(" r-xp ").filter(|(_, rest)| rest.contains(" /"))?;
    let (start, end) = range.split_once('-')?;
    Some(usize::from_str_radix(start, 16).ok()?..usize::from_str_radix(end, 16).ok()?)
}
