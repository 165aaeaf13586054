//! The queue of requests for a receiver. It is bounded in bytes and drops the oldest request first.

use std::collections::VecDeque;

use bytes::Bytes;

/// The maximum size of the queue of one receiver. This is small compared to the matrix of a large
/// mesh.
pub(crate) const BYTES_MAX: usize = 8 << 20;

/// The body of one request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Batch {
    /// The encoded and compressed body.
    pub(crate) body: Bytes,
    /// The number of samples in the body.
    pub(crate) samples: u64,
}

/// Batches, oldest first.
#[derive(Debug, Default)]
pub(crate) struct Queue {
    waiting: VecDeque<Batch>,
    bytes: usize,
}

impl Queue {
    /// Adds a batch, and drops old ones if the queue is full. Returns the number of dropped
    /// samples, which include those of this batch if it is larger than the queue.
    pub(crate) fn put(&mut self, batch: Batch) -> u64 {
        self.bytes += batch.body.len();
        self.waiting.push_back(batch);
        let mut lost = 0;
        while self.bytes > BYTES_MAX
            && let Some(oldest) = self.take()
        {
            lost += oldest.samples;
        }
        lost
    }

    /// Removes and returns the oldest batch.
    pub(crate) fn take(&mut self) -> Option<Batch> {
        let oldest = self.waiting.pop_front()?;
        self.bytes -= oldest.body.len();
        Some(oldest)
    }

    /// Puts back the batch that was taken last. If newer batches have filled the queue, the batch
    /// is dropped. Returns the number of dropped samples.
    pub(crate) fn put_back(&mut self, batch: Batch) -> u64 {
        if self.bytes + batch.body.len() > BYTES_MAX {
            return batch.samples;
        }
        self.bytes += batch.body.len();
        self.waiting.push_front(batch);
        0
    }

    /// The total size of all batches.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    fn batch(bytes: usize, samples: u64) -> Batch {
        Batch { body: vec![0; bytes].into(), samples }
    }

    #[test]
    fn the_oldest_batches_are_dropped_and_counted() {
        let mut queue = Queue::default();
        assert_eq!(queue.put(batch(BYTES_MAX / 2, 1)), 0);
        assert_eq!(queue.put(batch(BYTES_MAX / 2, 2)), 0);
        assert_eq!(queue.put(batch(1, 4)), 1);
        assert_eq!(queue.bytes(), BYTES_MAX / 2 + 1);
        // A batch can be put back until newer batches need the space.
        let taken = queue.take().unwrap();
        assert_eq!(taken.samples, 2);
        assert_eq!(queue.put_back(taken.clone()), 0);
        assert_eq!(queue.take().unwrap(), taken);
        assert_eq!(queue.put(batch(BYTES_MAX - 1, 8)), 0);
        assert_eq!(queue.put_back(taken), 2);
        assert_eq!(queue.put(batch(BYTES_MAX + 1, 16)), 4 + 8 + 16);
        assert_eq!((queue.bytes(), queue.take()), (0, None));
    }
}
