//! Several sites that follow one another.

mod applications;
mod bad_input;
mod clients;
mod configs;
mod drains;
mod links;
mod lists;
mod manual;
mod mappings;
mod operators;
mod shop;
