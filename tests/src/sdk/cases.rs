//! Counts and prints the results of a consumer that checks itself, like `CaseRunner.java`: `ok NAME`, `bad
//! NAME expected … got …`, and finally `DONE N ok M bad`. `--only` and `--except` choose cases by
//! prefixes of their names. `--peer go` chooses the cases that dubbo-go 3.3.0 can pass as a provider.
#![allow(clippy::print_stdout, reason = "a peer talks to the test by its standard output")]

use std::fmt::Debug;
use std::future::Future;

use super::canonical::{self, ToCanonical};
use super::flags::ProgramFlags;

/// Longer values are cut in the output.
const MAX_PRINTED: usize = 600;

/// dubbo-go has no overloads, limits frames to 102,400 bytes, changes null values, and closes the
/// connection on objects of unknown classes.
const GO: &str = "echo.boolean,echo.byte,echo.short,echo.int,echo.long,echo.double,echo.string,echo.bytes,echo.date,\
    echo.ints,echo.longs,echo.list.1,echo.map.1,echo.map.2,echo.base.2,void,exception.declared,exception.declared-field,\
    exception.runtime,exception.state,future,concurrent,attachments,slow,timeout,$echo.string,$echo.int,generic.string,\
    generic.int,generic.long,generic.double,generic.boolean,generic.list,generic.void,generic.future";
const NOT_GO: &str = "echo.string.12,echo.string.13,echo.string.14,echo.bytes.8,echo.bytes.9,echo.date.7,echo.ints.3,\
    echo.longs.2,future.refused";

/// The selection of cases and their results.
#[derive(Debug)]
pub struct CaseChecker {
    only: Vec<String>,
    except: Vec<String>,
    ok: usize,
    bad: usize,
}

impl CaseChecker {
    /// The cases that the flags choose.
    pub fn new(flags: &ProgramFlags) -> CaseChecker {
        let go = flags.get("peer") == Some("go");
        let names = |key: &str, of_go: &str| {
            let list = flags.get(key).unwrap_or(if go { of_go } else { "" });
            let names = list.split(',').map(str::trim).filter(|name| !name.is_empty());
            names.map(str::to_owned).collect()
        };
        CaseChecker {
            only: names("only", GO),
            except: names("except", NOT_GO),
            ok: 0,
            bad: 0,
        }
    }

    /// Checks that the call returns a value with the same canonical text.
    pub async fn check_value<E: ToCanonical + ?Sized, T: ToCanonical>(
        &mut self,
        name: &str,
        expected: &E,
        call: impl Future<Output = orana::Result<T>>,
    ) {
        let call = async { call.await.map(|value| canonical::text_of(&value)) };
        self.check_text(name, &canonical::text_of(expected), call).await;
    }

    /// Checks that the call returns an equal value.
    pub async fn check_equal<T: PartialEq + Debug>(
        &mut self,
        name: &str,
        expected: &T,
        call: impl Future<Output = orana::Result<T>>,
    ) {
        let call = async { call.await.map(|value| format!("{value:?}")) };
        self.check_text(name, &format!("{expected:?}"), call).await;
    }

    /// Checks that the call returns this text.
    pub async fn check_text(&mut self, name: &str, expected: &str, call: impl Future<Output = orana::Result<String>>) {
        if !self.only.is_empty() && !matches_any(name, &self.only) || matches_any(name, &self.except) {
            return;
        }
        let got = Box::pin(call).await.unwrap_or_else(|error| format!("error {error}"));
        if got == expected {
            self.ok += 1;
            println!("ok {name}");
        } else {
            self.bad += 1;
            println!("bad {name} expected {} got {}", shorten(expected), shorten(&got));
        }
    }

    /// Prints the counts. Returns whether there was a case and all were successful.
    pub fn finish(&self) -> bool {
        println!("DONE {} ok {} bad", self.ok, self.bad);
        self.bad == 0 && self.ok > 0
    }
}

fn matches_any(name: &str, names: &[String]) -> bool {
    let begins = |other: &String| {
        name.strip_prefix(&**other)
            .is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
    };
    names.iter().any(begins)
}

fn shorten(value: &str) -> String {
    let line = value.replace('\r', "").replace('\n', " ");
    match line.char_indices().nth(MAX_PRINTED) {
        Some((end, _)) => line.get(..end).unwrap_or(&line).to_owned() + "...",
        None => line,
    }
}
