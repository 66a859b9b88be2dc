//! Several sites that follow one another.

mod applications;
mod configs;
mod drains;
mod manual;
mod shop;
