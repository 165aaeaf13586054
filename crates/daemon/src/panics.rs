//! Notices that a thread of the process panics, so that no bot runs with a part missing.

use tokio::sync::mpsc;

/// Logs all panics from now on. The receiver gets the name of the first thread that one ends.
///
/// The panic of a task ends only that task, and its owner decides what follows. So a single request
/// or connection cannot end the bot.
pub(crate) fn watch() -> mpsc::Receiver<String> {
    let (sender, threads) = mpsc::channel(1);
    std::panic::set_hook(Box::new(move |panic| {
        tracing::error!(%panic, "internal error in this bot; please report this bug");
        if tokio::task::try_id().is_none() {
            let _ = sender.try_send(std::thread::current().name().unwrap_or_default().to_owned());
        }
    }));
    threads
}
