//! Turns a result into a table, a chart and the page `docs/reference/performance.md`. Their text is in `templates/`.

use anyhow::{Context, Result};
use askama::Template;

use crate::result::{BenchmarkResult, RoundSummary, RunResult};

/// The length of the longer bar of a pair, in pixels.
const BAR_WIDTH: f64 = 360.0;

/// The height of a pair of bars with the gap below it, in pixels.
const PAIR_HEIGHT: usize = 38;

#[derive(Template)]
#[template(path = "performance.md")]
struct PageTemplate<'a> {
    result: &'a RunResult,
    table: String,
}

#[derive(Template)]
#[template(path = "table.md")]
struct TableTemplate {
    rows: Vec<TableRow>,
}

struct TableRow {
    /// Each row of a benchmark has one part of its description: name and peer, then the title.
    description: String,
    figure: &'static str,
    orana: String,
    peer: String,
    ratio: String,
}

#[derive(Template)]
#[template(path = "chart.svg")]
struct ChartTemplate<'a> {
    height: usize,
    pairs: Vec<BarPair<'a>>,
}

/// The first figure of a benchmark. Each pair has a scale of its own, which begins at zero.
struct BarPair<'a> {
    top: usize,
    benchmark: &'a BenchmarkResult,
    figure: &'static str,
    is_more_better: bool,
    orana: ChartBar,
    peer: ChartBar,
}

struct ChartBar {
    width: u32,
    value: String,
}

/// The page with chart, table, method and command.
pub(crate) fn page(result: &RunResult) -> Result<String> {
    let table = table(result)?;
    Ok(PageTemplate { result, table }.render()?)
}

/// All figures as a table in Markdown.
pub(crate) fn table(result: &RunResult) -> Result<String> {
    let mut rows = Vec::new();
    for benchmark in &result.benchmarks {
        let heading = format!("**{}**, against {}", benchmark.name, benchmark.peer);
        let mut descriptions = [heading, benchmark.title.clone()].into_iter();
        for figure in &benchmark.figures {
            let orana = RoundSummary::of(&figure.orana)?;
            let peer = RoundSummary::of(&figure.peer)?;
            rows.push(TableRow {
                description: descriptions.next().unwrap_or_default(),
                figure: figure.metric.label(),
                orana: median_and_spread(orana),
                peer: median_and_spread(peer),
                ratio: ratio(orana.median, peer.median),
            });
        }
    }
    Ok(TableTemplate { rows }.render()?)
}

/// The first figure of each benchmark as a bar chart in SVG.
pub(crate) fn chart(result: &RunResult) -> Result<String> {
    let mut pairs = Vec::new();
    for (index, benchmark) in result.benchmarks.iter().enumerate() {
        let figure = benchmark.figures.first().context("a benchmark without figures")?;
        let orana = RoundSummary::of(&figure.orana)?.median;
        let peer = RoundSummary::of(&figure.peer)?.median;
        let bar = |value: f64| ChartBar {
            width: (value / orana.max(peer) * BAR_WIDTH).round() as u32,
            value: three_digits(value),
        };
        pairs.push(BarPair {
            top: index * PAIR_HEIGHT,
            benchmark,
            figure: figure.metric.label(),
            is_more_better: figure.metric.is_more_better(),
            orana: bar(orana),
            peer: bar(peer),
        });
    }
    let height = pairs.len() * PAIR_HEIGHT;
    Ok(ChartTemplate { height, pairs }.render()?)
}

/// A number with commas between the thousands.
pub(crate) fn grouped_digits(number: usize) -> String {
    if number < 1_000 {
        return number.to_string();
    }
    format!("{},{:03}", grouped_digits(number / 1_000), number % 1_000)
}

/// The median, with the lowest and the highest value in parentheses.
pub(crate) fn median_and_spread(summary: RoundSummary) -> String {
    format!(
        "{} ({}–{})",
        three_digits(summary.median),
        three_digits(summary.lowest),
        three_digits(summary.highest)
    )
}

fn ratio(orana: f64, peer: f64) -> String {
    if peer == 0.0 {
        return "–".to_owned();
    }
    three_digits(orana / peer)
}

/// Rounds to three significant digits, and to at most three decimals.
pub(crate) fn three_digits(value: f64) -> String {
    match value {
        ..1.0 => format!("{value:.3}"),
        ..10.0 => format!("{value:.2}"),
        ..100.0 => format!("{value:.1}"),
        _ => {
            let step = 10_f64.powf(value.log10().floor() - 2.0);
            grouped_digits(((value / step).round() * step) as usize)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::result::{FigureRounds, Metric};

    fn example_result() -> RunResult {
        let throughput = FigureRounds {
            metric: Metric::Throughput,
            orana: vec![21_000.0, 19_040.0, 20_000.0],
            peer: vec![5_000.0, 4_000.0, 6_000.0],
        };
        let latency = FigureRounds {
            metric: Metric::LatencyP99,
            orana: vec![30.0, 30.0, 31.0],
            peer: vec![1.5, 2.0, 2.5],
        };
        RunResult {
            date: "2030-01-02".to_owned(),
            host: "4 cores (Example)".to_owned(),
            version: "1.2.3 (commit abc)".to_owned(),
            peers: vec!["One 1.0".to_owned(), "Other 2.0".to_owned()],
            rounds: 3,
            is_full_size: true,
            benchmarks: vec![BenchmarkResult {
                name: "reads".to_owned(),
                title: "reads & lists".to_owned(),
                peer: "One".to_owned(),
                figures: vec![throughput, latency],
            }],
            applications: Vec::new(),
            provider_memory: None,
        }
    }

    #[test]
    fn numbers_have_three_significant_digits() {
        for (value, expected) in [
            (0.0, "0.000"),
            (0.0456, "0.046"),
            (1.234, "1.23"),
            (56.78, "56.8"),
            (999.7, "1,000"),
            (12_049.0, "12,000"),
            (1_005_900.0, "1,010,000"),
        ] {
            assert_eq!(three_digits(value), expected);
        }
    }

    #[test]
    fn there_is_no_ratio_to_zero() {
        assert_eq!(ratio(1.0, 0.0), "–");
    }

    #[test]
    fn the_table_has_median_spread_and_ratio_also_where_orana_loses() {
        let table = table(&example_result()).unwrap();
        let rows: Vec<_> = table.lines().skip(2).collect();
        let expected = [
            "| **reads**, against One | requests per second | 20,000 (19,000–21,000) | 5,000 (4,000–6,000) | 4.00 |",
            "| reads & lists | latency p99, ms | 30.0 (30.0–31.0) | 2.00 (1.50–2.50) | 15.0 |",
        ];
        assert_eq!(rows, expected);
    }

    #[test]
    fn the_bars_of_the_chart_are_in_proportion_and_its_text_is_escaped() {
        let chart = chart(&example_result()).unwrap();
        assert!(chart.contains(r#"class="orana" x="270" y="0" width="360""#), "{chart}");
        assert!(chart.contains(r#"class="peer" x="270" y="15" width="90""#), "{chart}");
        assert!(chart.contains("reads &#38; lists"), "{chart}");
    }

    #[test]
    fn the_page_has_a_section_for_applications_only_if_they_were_measured() {
        let mut result = example_result();
        assert!(!page(&result).unwrap().contains("## Thousands of applications"));
        let run = r#"{"title":"Few","phases":[{"name":"restart","figures":[{"name":"timeouts","value":"7"}]}]}"#;
        result.applications.push(serde_json::from_str(run).unwrap());
        let page = page(&result).unwrap();
        assert!(
            page.contains("|---|---|--:|\n| **restart** | timeouts | 7 |\n\n## Comparison"),
            "{page}"
        );
    }

    #[test]
    fn the_page_is_made_from_the_json_alone() {
        let result: RunResult = serde_json::from_str(&example_result().to_json().unwrap()).unwrap();
        assert_eq!(result, example_result());
        let page = page(&result).unwrap();
        assert!(page.contains(&table(&result).unwrap()), "{page}");
        for part in [
            "2030-01-02",
            "Orana 1.2.3 (commit abc)",
            "4 cores (Example)",
            "One 1.0, Other 2.0",
            "## Method",
        ] {
            assert!(page.contains(part), "`{part}` is missing in {page}");
        }
    }
}
