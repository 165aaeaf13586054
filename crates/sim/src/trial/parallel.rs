//! Plays cases on all cores.

use std::collections::BTreeMap;
use std::sync::{Mutex, mpsc};
use std::{io, thread};

/// Plays each case, and passes its result to `score` in the order of the cases.
pub(crate) fn for_each_played<Case: Send, T: Send>(
    cases: impl Iterator<Item = Case> + Send,
    play: impl Fn(&Case) -> T + Sync,
    mut score: impl FnMut(&Case, T) -> io::Result<()>,
) -> io::Result<()> {
    let cases = &Mutex::new(cases.enumerate());
    let play = &play;
    thread::scope(|scope| {
        let (sender, results) = mpsc::channel();
        for sender in vec![sender; thread::available_parallelism().map_or(1, usize::from)] {
            scope.spawn(move || {
                while let Some((number, case)) = next(cases) {
                    if sender.send((number, play(&case), case)).is_err() {
                        return;
                    }
                }
            });
        }
        let mut early = BTreeMap::new();
        let mut scored = 0;
        for (number, played, case) in results {
            early.insert(number, (case, played));
            while let Some((case, played)) = early.remove(&scored) {
                score(&case, played)?;
                scored += 1;
            }
        }
        Ok(())
    })
}

fn next<T>(items: &Mutex<impl Iterator<Item = T>>) -> Option<T> {
    items.lock().ok()?.next()
}
