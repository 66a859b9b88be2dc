//! Tests of the derived Hessian encodings. In `orana-macros`, they would make Cargo compile this crate and its
//! dependencies a second time, because the tests of a procedural macro are built like build dependencies.

mod enums;
mod java;
mod properties;
mod structs;
