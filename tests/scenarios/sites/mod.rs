//! Several sites that follow one another.

mod applications;
mod shop;
