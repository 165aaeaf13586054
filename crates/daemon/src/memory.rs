//! Lets the allocator of glibc return free memory to the system.

use std::time::Duration;

use canary_net::Alarm;

/// Each question about the past leaves free pages behind, more of them as the history grows. Pages
/// that are used again each second must not be returned each time.
const RETURN_INTERVAL: Duration = Duration::from_secs(10);

/// After one large answer, glibc raises its limit for the free memory that it keeps. Each of its
/// arenas would then stay as large as the largest answer that a thread has built there. A limit that
/// was set stays as it is.
///
/// It also keeps small free blocks unmerged. When a thread has ended, they hold the free end of its
/// arena, which `malloc_trim` does not return.
pub(crate) fn limit_free() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    #[expect(unsafe_code, reason = "mallopt has no safe binding")]
    {
        /// The default of glibc.
        const FREE_BYTES_MAX: i32 = 128 * 1024;
        // SAFETY: the call takes two numbers, and locks the allocator.
        unsafe { libc::mallopt(libc::M_TRIM_THRESHOLD, FREE_BYTES_MAX) };
        // SAFETY: as above.
        unsafe { libc::mallopt(libc::M_MXFAST, 0) };
    }
}

/// By itself, glibc returns only the end of an arena. One lasting value there keeps all free pages
/// before it. Never returns.
pub(crate) async fn return_free_pages() {
    let mut alarm = Alarm::default();
    loop {
        alarm.after(RETURN_INTERVAL).await;
        #[cfg(all(target_os = "linux", target_env = "gnu"))]
        #[expect(unsafe_code, reason = "malloc_trim has no safe binding")]
        {
            // SAFETY: the call takes a number, and locks each arena in turn.
            unsafe { libc::malloc_trim(0) };
        }
    }
}
