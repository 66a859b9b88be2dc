//! Curator's and ZooKeeper's own test suites. The tier `quick` runs only some of their classes.

use anyhow::Result;
use orana_tests::interop::upstream_suites;
use orana_tests::tier;

#[tier(quick, suites)]
fn the_tests_of_curator_and_zookeeper_pass_standalone() -> Result<()> {
    upstream_suites::run(1)
}

#[tier(quick, suites)]
fn the_tests_of_curator_and_zookeeper_pass_with_three_members() -> Result<()> {
    upstream_suites::run(3)
}
