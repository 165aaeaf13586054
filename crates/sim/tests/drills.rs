//! Plays the fixed stories with whole bots, and judges what their pager gets.

use canary_sim::drill::past::Questions;
use canary_sim::drill::{Drill, Kind, STORIES};
use canary_sim::trial::{Detail, Outcome, Trial};

#[test]
fn the_pager_is_right_in_all_stories() {
    for story in STORIES {
        let drill = story.drill(1);
        let Outcome { tally, misses, script, .. } = drill.play(Detail::Script);
        let is_right = misses.is_empty() && !tally.numbers("right").is_empty();
        assert!(is_right, "canary-sim {}\n{}\n{misses:#?}", drill.replay(), script.join("\n"));
    }
}

/// The second host measures the service some seconds after the first, which is the sender.
#[test]
fn the_wait_for_a_check_begins_with_the_first_host_that_finds_it_down() {
    let drill = Drill::draw(1_798_687_992);
    let Outcome { misses, script, .. } = drill.play(Detail::Script);
    assert!(misses.is_empty(), "canary-sim {}\n{}\n{misses:#?}", drill.replay(), script.join("\n"));
}

/// The only host needs two timeouts to find a database down, while another check fails.
#[test]
fn the_wait_for_a_check_includes_the_attempts_that_confirm_its_failure() {
    let Outcome { misses, script, .. } = Drill::draw(1_798_850_484).play(Detail::Script);
    assert!(misses.is_empty(), "{}\n{misses:#?}", script.join("\n"));
}

/// A host dies during a cut. The two first senders are behind that cut, and return just before its page.
#[test]
fn senders_that_have_just_returned_delay_a_page_by_one_turn_at_most() {
    let drill = Drill::draw(1_798_776_731);
    let Outcome { misses, script, .. } = drill.play(Detail::Script);
    assert!(misses.is_empty(), "canary-sim {}\n{}\n{misses:#?}", drill.replay(), script.join("\n"));
}

/// No bot reaches the receiver during a cut, and a host stays dead after it.
#[test]
fn the_pause_after_a_cut_counts_from_its_repair_also_beside_a_dead_host() {
    let Outcome { misses, script, .. } = Drill::draw(1_798_861_140).play(Detail::Script);
    assert!(misses.is_empty(), "{}\n{misses:#?}", script.join("\n"));
}

/// The uplink of the hubs flaps. Minutes later it is silenced, and cut for the repair.
#[test]
fn a_silenced_outage_of_the_hubs_gives_the_spokes_no_series_to_report() {
    let Outcome { tally, script, .. } = Drill::draw(1_798_860_260).play(Detail::Script);
    assert_eq!(tally.sum(&Kind::PageInSilence.key()), 0, "{}", script.join("\n"));
}

#[test]
fn the_end_of_a_cut_does_not_call_a_host_repaired_that_died_during_it() {
    let script = Drill::draw(1_798_776_731).play(Detail::Script).script.join("\n");
    let (before, after) = script.split_once("repair host a4").expect("the drill has this step");
    let end = "a4 was unreachable";
    assert!(!before.contains(end) && after.contains(end), "{script}");
}

/// A spoke has two pairs, so the diagnosis needs more than 30 s for its loss.
#[test]
fn the_alert_of_a_host_stays_open_if_it_returns_with_a_heavy_loss() {
    let Outcome { misses, script, .. } = Drill::draw(1_798_832_286).play(Detail::Script);
    assert!(misses.is_empty(), "{}\n{misses:#?}", script.join("\n"));
}

/// A silenced cut takes a service along. Soon after its repair, another zone loses packets.
#[test]
fn the_last_failures_of_a_cut_do_not_make_a_check_flaky() {
    let Outcome { tally, script, .. } = Drill::draw(1_798_798_208).play(Detail::Script);
    assert_eq!(tally.sum(&Kind::PageInSilence.key()), 0, "{}", script.join("\n"));
}

#[test]
fn hosts_and_checks_that_are_down_page_if_the_search_returns_nothing() {
    for story in STORIES {
        let drill = story.drill(1).undiagnosed();
        let Outcome { tally, misses, script, .. } = drill.play(Detail::Script);
        let unnamed = tally.sum(&Kind::Unnamed.key());
        assert_eq!(unnamed, 0, "canary-sim {}\n{}\n{misses:#?}", drill.replay(), script.join("\n"));
    }
}

/// A spoke that is cut off reports a device which it cannot reach. Then the device dies.
#[test]
fn a_bot_that_is_cut_off_leaves_the_id_of_a_check_to_the_larger_side() {
    let drill = Drill::draw(1_798_873_281).undiagnosed();
    let Outcome { tally, script, .. } = drill.play(Detail::Script);
    assert_eq!(tally.sum(&Kind::Unnamed.key()), 0, "{}", script.join("\n"));
}

/// Spokes that are cut off name both hubs. One hub dies, and the spokes return just before its page.
#[test]
fn the_alert_of_lost_spokes_does_not_cover_a_hub_that_dies_later() {
    let drill = Drill::draw(1_798_873_299).undiagnosed();
    let Outcome { misses, script, .. } = drill.play(Detail::Script);
    assert!(misses.is_empty(), "{}\n{misses:#?}", script.join("\n"));
}

/// After the cut, a bot that copies the record takes the old failure for a new one.
#[test]
fn an_outage_is_not_acquitted_if_it_begins_in_the_last_seconds_of_a_minute() {
    let Outcome { misses, .. } = Questions::draw(1_798_815_195).play(Detail::Script);
    assert!(misses.is_empty(), "{misses:#?}");
}

/// A device is down for minutes. Its host then loses power in the first second of a minute.
#[test]
fn an_outage_is_not_acquitted_if_its_record_ends_with_a_crash() {
    let Outcome { misses, .. } = Questions::draw(1_798_789_014).play(Detail::Script);
    assert!(misses.is_empty(), "{misses:#?}");
}
