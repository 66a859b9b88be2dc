//! Several sites that follow one another.
