//! Joins the answers of all networks that two hosts share.

use crate::answer::Answer;

/// The answer of one additional network.
#[derive(Clone, Debug)]
pub struct NetworkAnswer {
    /// The name of the network.
    pub network: String,
    /// Its answer.
    pub cause: Answer,
    /// The same in words.
    pub sentence: String,
}

/// The worst answer of the main network and the `additional` ones. Its sentence names the others.
pub fn weigh_networks(
    cause: Answer,
    sentence: String,
    additional: &[NetworkAnswer],
) -> (Answer, String) {
    let worst = additional.iter().rev().max_by_key(|one| weight(one.cause));
    let worst = worst.filter(|worst| weight(worst.cause) > weight(cause));
    let mut sentence = match worst {
        Some(NetworkAnswer { network, sentence, .. }) => {
            format!(
                "{sentence} That was on the {network} network. The main network {}.",
                state(cause)
            )
        }
        None => sentence,
    };
    for other in additional.iter().filter(|one| worst.is_none_or(|of| of.network != one.network)) {
        sentence += &format!(" The {} network {}.", other.network, state(other.cause));
    }
    (worst.map_or(cause, |worst| worst.cause), sentence)
}

fn weight(cause: Answer) -> u8 {
    match cause {
        Answer::NotNetwork => 0,
        Answer::Unknown => 1,
        Answer::Network => 2,
    }
}

fn state(cause: Answer) -> &'static str {
    match cause {
        Answer::NotNetwork => "shows no fault",
        Answer::Unknown => "is inconclusive",
        Answer::Network => "also had a fault",
    }
}
