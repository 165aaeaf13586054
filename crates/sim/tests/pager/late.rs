//! Somebody hears of an outage that ended before its page could be delivered.

use canary_alerts::MessageKind::{Ended, Opened};
use canary_core::Failure;
use canary_insight::Effect;
use canary_sim::bots::Behaviour::{Chat, CriticalOnly};
use canary_sim::bots::Condition::{Down, Working};
use canary_sim::bots::{Bots, Pager};

use super::Mesh;

#[test]
fn a_pager_gets_a_late_report_unless_another_receiver_took_the_page() {
    for (other, condition, only, is_reported) in [
        (Chat, Working, None, false),
        (CriticalOnly, Working, None, false),
        (Chat, Working, Some("a1"), true),
        (Chat, Down, None, true),
        (CriticalOnly, Down, None, true),
    ] {
        let case = format!("{other:?}, {condition:?}, {only:?}");
        let mut pagers = vec![Pager::new(0, CriticalOnly), Pager::new(1, other)];
        pagers[1].selection.only.extend(only.map(str::to_owned));
        let mut mesh = Mesh::start("a1 a2 a3", Bots::new(pagers));
        mesh.bots.pagers[0].condition = Down;
        mesh.bots.pagers[1].condition = condition;
        mesh.set_database(Some(Failure::Refused));
        mesh.pass(120);
        mesh.set_database(None);
        mesh.pass(120);
        mesh.bots.pagers[1].condition = Working;
        mesh.pass(120);
        mesh.bots.pagers[0].condition = Working;
        let expected = if is_reported { vec![Opened, Ended] } else { Vec::new() };
        assert_eq!(mesh.kinds_by_receiver(300)[0], expected, "{case}");
        let listed = mesh.overview("a1").notifications;
        let dropped = listed.iter().filter(|message| message.effect == Effect::Dropped);
        assert_eq!(dropped.count(), usize::from(!is_reported), "{case}");
    }
}
