//! What the clients did and saw, and the reference model that says what they were allowed to see.
//!
//! Nothing in this folder or in `invariants/` uses code of the product.

pub(crate) mod disturbances;
pub(crate) mod fleet;
pub(crate) mod history;
pub(crate) mod instances;
pub(crate) mod names;
pub(crate) mod pods;
pub(crate) mod register;

/// The time since the world was created.
pub(crate) type Time = std::time::Duration;
