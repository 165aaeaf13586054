//! Threads for the tasks that may block.

use tokio::sync::oneshot;

use crate::error::DaemonError;

/// Runs a task on its own thread, so that it cannot delay a measurement. If the thread fails, the
/// bot ends, whether or not the caller keeps the receiver.
pub(crate) fn run_apart<T: Send + 'static>(
    name: &str,
    task: impl Future<Output = T> + Send + 'static,
) -> Result<oneshot::Receiver<T>, DaemonError> {
    // An unoptimised build copies a future on the stack at every call, until that overflows.
    let task = Box::pin(task);
    let (done, ended) = oneshot::channel();
    let started = std::thread::Builder::new().name(name.to_owned()).spawn(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.expect("the limit of open files allows the runtime of a thread");
        // The receiver is gone if the process no longer waits for this task.
        let _ = done.send(runtime.block_on(task));
    });
    started.map(|_| ended).map_err(DaemonError::Thread)
}
