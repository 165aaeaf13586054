//! How often frames report a loss in a healthy and in a faulty pair. This weighs the pairs of the
//! layer for a low loss.

use crate::evidence::matrix::Matrix;
use crate::evidence::quality::FRAMES;

/// The shares of attempts that lose a packet: the least and the most that count as the usual state of
/// a mesh, and that of the fault to find. They follow from a loss of 0.1 % and of 1 % in both
/// directions, and of 3 % in one.
const USUAL_MIN: f64 = 0.006;
const USUAL_MAX: f64 = 0.05;
const FAULTY: f64 = 0.06;
/// A fault has at least this many times the usual loss.
const ABOVE_USUAL: f64 = 3.0;
/// A pair needs this many frames with loss to be bad. Many pairs of a large mesh have one.
const FRAMES_MIN: u32 = 2;
/// The share of the weight of a pair without any loss that every good pair has. Some have a little.
const GOOD_SHARE: f64 = 0.6;

/// The probabilities that a frame reports a loss for a pair.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Chances {
    pub(crate) usual: f64,
    faulty: f64,
}

impl Chances {
    /// Estimates the usual state from the best quarter of all pairs, because in a small mesh a fault
    /// affects most of them.
    pub(crate) fn of(matrix: &Matrix) -> Self {
        let mut pairs_by_frames = [0; FRAMES as usize + 1];
        let mut all = 0;
        for (_, node) in matrix.nodes().filter(|(_, node)| node.has_samples) {
            all += node.row_data.known.count_ones(..);
            for (_, frames) in node.row_data.lost.frames() {
                pairs_by_frames[frames.count_ones() as usize] += 1;
            }
        }
        let with_more = |frames: usize| pairs_by_frames[frames + 1..].iter().sum::<usize>();
        let quartile = (0..FRAMES as usize).find(|frames| with_more(*frames) * 4 <= all * 3);
        let seen = match quartile {
            Some(0) => 0.0,
            Some(frames) => (frames + 1) as f64 / f64::from(FRAMES),
            None => 1.0,
        };
        let per_frame =
            |share: f64| 1.0 - (1.0 - share).powi(matrix.attempts_per_frame.max(1).into());
        let usual = seen.clamp(per_frame(USUAL_MIN), per_frame(USUAL_MAX));
        let faulty = per_frame(FAULTY).max(usual * ABOVE_USUAL).min(0.5 + usual / 2.0);
        Self { usual, faulty }
    }

    /// The evidence of a pair with these frames, in nats. Each set bit is a frame with a loss.
    pub(crate) fn weight(self, frames: u32) -> f64 {
        let lossy = frames.count_ones();
        if lossy < FRAMES_MIN {
            return 0.0;
        }
        f64::from(lossy) * (self.faulty / self.usual).ln()
            - f64::from(FRAMES - lossy) * self.quiet()
    }

    /// The weight of a good pair against a cause, in nats.
    pub(crate) fn contradiction(self) -> f64 {
        GOOD_SHARE * f64::from(FRAMES) * self.quiet()
    }

    /// The weight of one frame without a loss.
    fn quiet(self) -> f64 {
        ((1.0 - self.usual) / (1.0 - self.faulty)).ln()
    }
}
