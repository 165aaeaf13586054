//! Replays the corpora of the fuzzers: all inputs that once broke a parser, and inputs that cover
//! its branches.

use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use canary_alerts::MessageKind;
use canary_bot::fuzz::monitor::{Effects, play};
use canary_insight::{IncidentState, Kind, PathSymptom, Spread};

fn corpus(target: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../fuzz/corpus").join(target)
}

#[test]
fn every_parser_survives_its_corpus() {
    for (name, take) in canary_bot::fuzz::TARGETS {
        let folder = corpus(name);
        let files: Vec<_> =
            std::fs::read_dir(&folder).unwrap().map(|entry| entry.unwrap().path()).collect();
        assert!(files.len() > 2, "{} holds {} files", folder.display(), files.len());
        for file in files {
            let bytes = std::fs::read(&file).unwrap();
            let survived = std::panic::catch_unwind(|| take(&bytes));
            assert!(survived.is_ok(), "{} is what {name} stumbles over", file.display());
        }
    }
}

type Effect = fn(&Effects) -> bool;

/// Valid inputs of the monitor, each with an effect that shows that its bytes were understood.
const EFFECTS: &[(&str, Effect)] = &[
    ("alerts-in-file", ends_the_alert_about_swan),
    ("alerts-in-row", ends_the_alert_about_swan),
    ("cluster", |effects| blames(effects, "node-7")),
    ("flows", |effects| incidents(effects).any(|incident| incident.lossy_part.is_some())),
    ("goodbye-for-restart", |effects| has_kind(effects, Kind::NodeNotBack)),
    ("paths-of-check", |effects| has_kind(effects, Kind::CheckFailed)),
    ("published-incident", |effects| incidents(effects).any(|incident| incident.network.is_some())),
    ("pulse-loss-on-clean-paths", has_lossy_group),
    ("pulse-stall", |effects| {
        effects.observations.iter().any(|of| !of.main.pulse.breaks.is_empty())
    }),
    ("restarts-in-file", |effects| blames(effects, "heron")),
    ("restarts-in-row", |effects| blames(effects, "heron")),
    ("silences-in-file", has_the_silence),
    ("silences-in-row", has_the_silence),
    ("usual-loss-in-file", stores_the_baseline_loss),
];

fn incidents(effects: &Effects) -> impl Iterator<Item = &IncidentState> {
    let all = effects.observations.iter().flat_map(|one| &one.main.assessment.open);
    all.map(|incident| &**incident)
}

fn blames(effects: &Effects, node: &str) -> bool {
    incidents(effects).any(|incident| incident.culprit.to_string() == node)
}

fn has_kind(effects: &Effects, kind: Kind) -> bool {
    incidents(effects).any(|incident| incident.kind == kind)
}

fn has_lossy_group(effects: &Effects) -> bool {
    incidents(effects).any(|incident| incident.kind.symptom() == PathSymptom::Lossy(Spread::Group))
}

fn has_the_silence(effects: &Effects) -> bool {
    effects.silences.iter().any(|silence| silence.reason == "new disks")
}

fn ends_the_alert_about_swan(effects: &Effects) -> bool {
    let mut ends = effects.messages.iter().filter(|message| message.kind == MessageKind::Ended);
    ends.any(|end| end.incident.culprit.to_string() == "swan")
}

/// The record of the input has 100,000 beats.
fn stores_the_baseline_loss(effects: &Effects) -> bool {
    let Some(text) = effects.files.get("usual-loss") else { return false };
    STANDARD.decode(text).unwrap().ends_with(&100_000_f32.to_le_bytes())
}

fn effects_of(input: &str) -> Effects {
    play(&std::fs::read(corpus("monitor").join(input)).unwrap())
}

#[test]
fn the_corpus_of_the_monitor_reaches_the_parsers_of_rows_and_files() {
    let of_healthy_mesh = play(&[]);
    for (input, effect) in EFFECTS {
        assert!(effect(&effects_of(input)), "{input} has lost its effect");
        assert!(!effect(&of_healthy_mesh), "the effect of {input} needs no input");
    }
    // These are the same beats, in rows that have no baseline loss.
    assert!(!has_lossy_group(&effects_of("pulse-loss")));
}
