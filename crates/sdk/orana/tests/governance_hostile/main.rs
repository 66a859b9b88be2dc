//! Malicious rules and calls. Each problem is reported once with key, position and reason, the previous
//! rule stays in force, calls continue, and memory stays bounded. Registry and config
//! center are in memory.

mod calls;
mod documents;
mod stage;
mod stress;
mod urls;
mod values;
