//! Compares the results with those of Dubbo.

use super::*;

#[test]
fn overrides_have_the_same_result_as_in_dubbo() {
    let cases = include_str!("golden.txt")
        .split("\n\n")
        .filter(|case| !case.starts_with('#'));
    let mut count = 0;
    for case in cases {
        let mut lines = case.lines().map(str::trim);
        let original = url(lines.next().unwrap());
        let (expected, rules): (Vec<_>, Vec<_>) = lines.partition(|line| line.starts_with("= "));
        let context = OverrideContext {
            side: if original.parameter("side") == Some("consumer") {
                ServiceSide::Consumer
            } else {
                ServiceSide::Provider
            },
            local_host: "192.0.2.2",
        };
        let result = of_texts(&rules).apply(&original, &context);
        assert_eq!(expected, [format!("= {}", result.full_text())], "of\n{case}");
        count += 1;
    }
    assert_eq!(count, 150);
}
