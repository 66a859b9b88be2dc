//! Several sites that follow one another.

mod applications;
mod clients;
mod configs;
mod drains;
mod lists;
mod manual;
mod operators;
mod shop;
