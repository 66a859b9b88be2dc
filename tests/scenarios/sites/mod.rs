//! Several sites that follow one another.

mod applications;
mod manual;
mod shop;
