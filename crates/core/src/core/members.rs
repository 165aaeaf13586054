//! The inputs that say which nodes belong to the mesh.

use std::sync::Arc;

use super::Core;
use crate::identity::{Labels, NodeName, Record, Target};
use crate::membership::member_list::MemberList;
use crate::membership::{Listing, NotRemoved};
use crate::util::time::Now;

impl Core {
    /// Removes a dead node from the mesh, on every bot, on behalf of an operator. The node comes
    /// back if it runs again. `by` identifies who removed it.
    ///
    /// # Errors
    ///
    /// If there is no such node, or it is not dead.
    pub fn remove_node(&mut self, name: &NodeName, by: &str, now: Now) -> Result<(), NotRemoved> {
        self.take_input(None, now);
        let removed = self.membership.remove_node(name, by, &mut self.cx);
        self.follow();
        removed
    }

    /// Replaces the labels of this bot.
    pub fn handle_labels(&mut self, labels: Labels, now: Now) {
        self.take_input(None, now);
        if self.cx.record().labels != labels {
            self.membership.relabel(self.cx.record().incarnation, labels, &mut self.cx);
            self.follow();
        }
    }

    /// Replaces the targets at which this bot joins. Its own address may be among them.
    pub fn handle_seeds(&mut self, targets: Vec<Target>, now: Now) {
        self.take_input(None, now);
        self.membership.set_targets(targets, &mut self.cx);
    }

    /// Replaces the addresses that DNS lists for the names among the targets. Call it whenever all
    /// of these names were resolved.
    pub fn handle_listings(&mut self, listings: Vec<Listing>, now: Now) {
        self.take_input(None, now);
        self.membership.set_listings(listings, &mut self.cx);
    }

    /// Handles the members that this bot stored before it was restarted. A node that does not come
    /// back is then reported as missing, even if all bots were restarted at once.
    pub fn handle_stored(&mut self, list: MemberList, now: Now) {
        self.take_input(None, now);
        self.membership.restore(list, &mut self.cx);
        self.follow();
    }

    /// The same for members that this host stored under another name. They count only if it still has
    /// the same join targets, because its directory may be a copy that was taken to another mesh.
    pub fn handle_stored_before_rename(&mut self, list: MemberList, now: Now) {
        let is_trusted = self.membership.trust_stored_after_rename();
        self.handle_stored(if is_trusted { list } else { MemberList::default() }, now);
    }

    /// Handles the nodes that belong to this mesh by the word of another one. Call it every few
    /// seconds. This bot joins at those that it does not know, and misses those that stay absent.
    #[doc(hidden)]
    pub fn handle_roll(&mut self, nodes: Vec<Arc<Record>>, now: Now) {
        self.take_input(None, now);
        self.never_tests.follow_roll(&nodes, now.time);
        self.membership.call_roll(nodes, &mut self.cx);
        self.follow();
    }
}
