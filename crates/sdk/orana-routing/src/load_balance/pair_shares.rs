//! Selection probabilities for strategies that sample two candidates and select one of them.

use crate::candidates::Candidates;

/// Maximum number of candidates, since every pair must be evaluated.
const MAX_CANDIDATES: usize = 2_048;

/// `weights` are the probabilities with which the candidates are sampled, and `first_taken(first, second)` is
/// the probability that the first one of a pair is selected. Returns `None` if there are too many candidates.
pub(super) fn shares(
    candidates: &Candidates<'_>,
    weights: impl FnOnce() -> Vec<f64>,
    first_taken: impl Fn(usize, usize) -> Option<f64>,
) -> Option<Vec<f64>> {
    let weights = (candidates.len() <= MAX_CANDIDATES).then(weights)?;
    let mut shares = vec![0.0; weights.len()];
    let drawn = weights.iter().filter(|weight| **weight > 0.0).count();
    for (first, own) in weights.iter().enumerate().filter(|(_, own)| **own > 0.0) {
        let others = 1.0 - own;
        if drawn == 1 {
            *shares.get_mut(first)? = 1.0;
            continue;
        }
        for (second, other) in weights.iter().enumerate() {
            if second == first || *other <= 0.0 {
                continue;
            }
            let pair = own * other / others;
            let taken = first_taken(first, second)?;
            *shares.get_mut(first)? += pair * taken;
            *shares.get_mut(second)? += pair * (1.0 - taken);
        }
    }
    Some(shares)
}
