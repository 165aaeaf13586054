//! A map for entries that are often read in order and rarely changed.

use std::borrow::Borrow;
use std::ops::RangeInclusive;

/// Entries in a contiguous vector, sorted by key. A lookup is a binary search. An insertion moves
/// all entries after it.
#[derive(Clone, Debug)]
pub(crate) struct SortedMap<K, V>(Vec<(K, V)>);

impl<K, V> Default for SortedMap<K, V> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<K: Ord, V> SortedMap<K, V> {
    fn find<Q: Ord + ?Sized>(&self, key: &Q) -> Result<usize, usize>
    where
        K: Borrow<Q>,
    {
        self.0.binary_search_by(|(held, _)| held.borrow().cmp(key))
    }

    pub(crate) fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        self.find(key).ok().and_then(|at| self.0.get(at)).map(|(_, value)| value)
    }

    /// Inserts a value, or replaces the one with the same key.
    pub(crate) fn insert(&mut self, key: K, value: V) {
        match self.find(&key) {
            Ok(at) => self.0[at].1 = value,
            Err(at) => self.0.insert(at, (key, value)),
        }
    }

    pub(crate) fn remove<Q: Ord + ?Sized>(&mut self, key: &Q)
    where
        K: Borrow<Q>,
    {
        if let Ok(at) = self.find(key) {
            self.0.remove(at);
        }
    }

    /// All entries in order.
    pub(crate) fn entries(&self) -> &[(K, V)] {
        &self.0
    }

    /// The entries with a key in `range`, both ends included.
    pub(crate) fn range(&self, range: RangeInclusive<K>) -> &[(K, V)] {
        let from = self.0.partition_point(|(key, _)| key < range.start());
        let rest = &self.0[from..];
        &rest[..rest.partition_point(|(key, _)| key <= range.end())]
    }

    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }
}
