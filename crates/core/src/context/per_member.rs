//! State that one machine keeps about each member.

use crate::context::members::Slot;

/// A value for each member. A new member begins with the default, also in a slot that another
/// member had, so the owner need not remove the values of forgotten members.
#[derive(Debug, Default)]
pub(crate) struct PerMember<T>(Vec<Option<(Slot, T)>>);

impl<T: Default> PerMember<T> {
    /// The value of a member. `None` if it was never changed.
    pub(crate) fn find(&self, slot: Slot) -> Option<&T> {
        let (owner, value) = self.0.get(slot.index())?.as_ref()?;
        (*owner == slot).then_some(value)
    }

    pub(crate) fn get(&self, slot: Slot) -> T
    where
        T: Copy,
    {
        self.find(slot).copied().unwrap_or_default()
    }

    /// The value of a current member. The slot of a forgotten one would reset its successor's.
    pub(crate) fn get_mut(&mut self, slot: Slot) -> &mut T {
        if self.0.len() <= slot.index() {
            self.0.resize_with(slot.index() + 1, || None);
        }
        let stored = &mut self.0[slot.index()];
        stored.take_if(|(owner, _)| *owner != slot);
        &mut stored.get_or_insert_with(|| (slot, T::default())).1
    }

    /// Gives a member the default again.
    pub(crate) fn reset(&mut self, slot: Slot) {
        if let Some(stored) = self.0.get_mut(slot.index()) {
            stored.take_if(|(owner, _)| *owner == slot);
        }
    }
}
