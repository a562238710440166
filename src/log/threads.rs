//! Work on many files at once: each of them waits for the disk, which takes the fsyncs of several
//! threads as one.
use std::panic::resume_unwind;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Threads for work that waits for fsyncs.
pub const FOR_FSYNCS: usize = 16;

/// Threads for work that reads many files: enough for all cores, and for a disk when the page cache is cold.
pub fn for_reads() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from).max(8)
}

/// Applies `work` to each item on up to `threads` threads; the results are in the order of the items. Where
/// no thread is to be had, the caller's does all of it.
pub fn map<T: Sync, R: Send>(items: &[T], threads: usize, work: impl Fn(&T) -> R + Sync) -> Vec<R> {
    let next = AtomicUsize::new(0);
    let share = || {
        let mut results = Vec::new();
        loop {
            let index = next.fetch_add(1, Ordering::Relaxed);
            let Some(item) = items.get(index) else {
                return results;
            };
            results.push((index, work(item)));
        }
    };
    let mut results = std::thread::scope(|scope| {
        let others = 1..threads.min(items.len());
        let spawn = |_| std::thread::Builder::new().spawn_scoped(scope, share).ok();
        let others: Vec<_> = others.filter_map(spawn).collect();
        let mut results = share();
        for other in others {
            results.extend(other.join().unwrap_or_else(|panic| resume_unwind(panic)));
        }
        results
    });
    results.sort_unstable_by_key(|(index, _)| *index);
    results.into_iter().map(|(_, result)| result).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_are_in_order_for_any_number_of_threads() {
        let items: Vec<usize> = (0..1_000).collect();
        for threads in [0, 1, 2, 16] {
            assert_eq!(
                map(&items, threads, |item| item * 2),
                (0..2_000).step_by(2).collect::<Vec<_>>()
            );
        }
        assert!(map(&[], 16, |item: &usize| *item).is_empty());
    }
}
