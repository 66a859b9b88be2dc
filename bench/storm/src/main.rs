//! The 50 instances of an application with 100 interfaces restart, and 200 consumers follow all lists. Names
//! have 2,000 bytes. ZooKeeper gets a tenth of the interfaces, and its figures are multiplied by ten.

#![allow(clippy::print_stdout)] // the program prints its results

use anyhow::{Result, ensure};
use bench_zookeeper::benchmark::storm;
use bench_zookeeper::product::{MeasuredProduct, Product};

fn main() -> Result<()> {
    let ours = storm::run::<100, 200>(&mut MeasuredProduct::new(Product::Orana, 1, false)?)?.figures;
    let tenth = storm::run::<10, 200>(&mut MeasuredProduct::new(Product::Zookeeper, 1, false)?)?.figures;
    println!("| figure | ZooKeeper, 10 × a tenth | Orana | ratio |\n|---|---|---|---|");
    let names = [
        "until all consumers have the final lists, ms",
        "complete lists read",
        "bytes to consumers, MB",
        "server CPU, ms",
        "loader CPU, ms",
    ];
    for ((name, ours), tenth) in names.iter().zip(&ours).zip(&tenth) {
        println!(
            "| {name} | {:.0} | {ours:.0} | {:.3} |",
            tenth * 10.0,
            ours / tenth / 10.0
        );
    }
    ensure!(ours[0] <= 10_000.0, "the goal of 10 s is missed");
    ensure!(
        ours[2] <= tenth[2] * 10.0 / 20.0,
        "the goal of 1/20 of the traffic is missed"
    );
    println!("\nThe goals of 10 s and of 1/20 of the traffic are met.");
    Ok(())
}
