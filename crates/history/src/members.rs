//! The members of the mesh, which a bot stores for its next run.

use std::sync::Arc;
use std::time::Duration;

use canary_core::{
    ExpectedNode, Incarnation, Instance, Labels, LatencyCode, MemberList, MeshName, NodeName,
    Record as Node, Target, Wall,
};

use crate::pack::{Malformed, Reader, Values as _, put};

/// The longest packed list. It has room for the largest mesh with a few labels for each node. Nodes
/// that do not fit are left out.
const BYTES_MAX: usize = 960 << 10;

/// The members of the mesh at one time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Members {
    /// When the bot knew them.
    pub at: Wall,
    /// The bot that stored them. The list does not contain it.
    pub by: NodeName,
    /// The members.
    pub list: MemberList,
}

impl Members {
    /// The list for a bot that starts `now`: all nodes have been silent since the bot stopped. A
    /// clock that was set back since then counts as no time.
    pub fn aged(mut self, now: Wall) -> MemberList {
        self.pass(now, |_| true);
        self.list
    }

    /// The same list at a later time. Nodes that were alive are still alive.
    pub(crate) fn alive_until(mut self, at: Wall) -> Self {
        self.pass(at, |silence| !silence.is_zero());
        self.at = self.at.max(at);
        self
    }

    /// Lets the time pass for ended nodes, and for those whose silence grows.
    fn pass(&mut self, until: Wall, grows: impl Fn(Duration) -> bool) {
        let passed = until.unix_millis().saturating_sub(self.at.unix_millis());
        let passed = Duration::from_millis(passed);
        let silences = self.list.expected.iter_mut().map(|node| &mut node.silence);
        silences.filter(|silence| grows(**silence)).for_each(|silence| *silence += passed);
        self.list.ended.iter_mut().for_each(|(_, age)| *age += passed);
    }

    pub(crate) fn pack(&self) -> Vec<u8> {
        let mut out = Vec::new();
        put(&mut out, self.at.unix_millis());
        put_text(&mut out, self.by.as_str());
        let mesh = self.list.expected.first().map(|node| node.record.mesh.as_str());
        put_text(&mut out, mesh.unwrap_or_default());
        put(&mut out, self.list.ended.len() as u64);
        for (instance, age) in &self.list.ended {
            out.extend(instance.0.to_le_bytes());
            put(&mut out, age.as_secs());
        }
        for node in &self.list.expected {
            if out.len() > BYTES_MAX {
                break;
            }
            put_node(&mut out, node);
        }
        out
    }

    pub(crate) fn unpack(mut reader: Reader<'_>) -> Result<Self, Malformed> {
        let at = Wall::from_unix_millis(reader.number()?);
        let by = reader.name()?;
        let mesh: MeshName = reader.text()?.parse().map_err(|_| Malformed)?;
        let mut list = MemberList::default();
        for _ in 0..reader.number::<u64>()? {
            list.ended.push((instance(&mut reader)?, seconds(&mut reader)?));
        }
        while !reader.0.is_empty() {
            let (name, host, port) = (reader.name()?, reader.text()?, reader.number()?);
            let target = Target::new(host, port).map_err(|_| Malformed)?;
            let incarnation = Incarnation(reader.number()?);
            let (instance, silence) = (instance(&mut reader)?, seconds(&mut reader)?);
            let baseline = LatencyCode::from_raw(reader.number()?);
            let mut labels = Vec::new();
            for _ in 0..reader.number::<u64>()? {
                labels.push((reader.text()?.to_owned(), reader.text()?.to_owned()));
            }
            let labels = Labels::new(labels).map_err(|_| Malformed)?;
            let record = Node::new(mesh.clone(), name, target, labels, incarnation, instance);
            list.expected.push(ExpectedNode { record: Arc::new(record), silence, baseline });
        }
        Ok(Self { at, by, list })
    }
}

fn put_node(out: &mut Vec<u8>, ExpectedNode { record: node, silence, baseline }: &ExpectedNode) {
    put_text(out, node.name.as_str());
    put_text(out, node.target.host());
    put(out, node.target.port().into());
    put(out, node.incarnation.0);
    out.extend(node.instance.0.to_le_bytes());
    put(out, silence.as_secs().max(u64::from(!silence.is_zero())));
    put(out, baseline.map_or(0, LatencyCode::get).into());
    put(out, node.labels.iter().count() as u64);
    for (key, value) in node.labels.iter() {
        put_text(out, key);
        put_text(out, value);
    }
}

fn put_text(out: &mut Vec<u8>, text: &str) {
    put(out, text.len() as u64);
    out.extend(text.as_bytes());
}

fn instance(reader: &mut Reader<'_>) -> Result<Instance, Malformed> {
    let bytes = reader.take(8)?.try_into().map_err(|_| Malformed)?;
    Ok(Instance(u64::from_le_bytes(bytes)))
}

fn seconds(reader: &mut Reader<'_>) -> Result<Duration, Malformed> {
    Ok(Duration::from_secs(reader.number::<u32>()?.into()))
}
