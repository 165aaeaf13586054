//! Selects the items with the greatest weights, so that a search tests only few of them.

/// An item and its weight.
#[derive(Clone, Copy, Debug)]
pub(super) struct Weighted<T> {
    pub(super) item: T,
    pub(super) weight: f64,
}

/// Up to `count` items with a positive weight, the heaviest first. Items of equal weight keep their
/// order, so that every bot selects the same ones.
pub(super) fn heaviest<T>(items: impl IntoIterator<Item = Weighted<T>>, count: usize) -> Vec<T> {
    let mut items: Vec<_> = items.into_iter().filter(|item| item.weight > 0.0).collect();
    items.sort_by(|a, b| b.weight.total_cmp(&a.weight));
    items.into_iter().take(count).map(|weighted| weighted.item).collect()
}
