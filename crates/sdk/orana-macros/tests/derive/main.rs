//! Tests of the derived Hessian encodings.

mod enums;
mod java;
mod properties;
mod structs;
