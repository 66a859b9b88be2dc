//! Generates the nodes of applications with 100 interfaces and 50 instances, from URLs that Dubbo 2.7.23 and
//! 3.3.6 have registered. Interfaces have 5 to 200 methods, so names have about 2,000 bytes on average.

pub(crate) const INTERFACES: usize = 100;
pub(crate) const INSTANCES: usize = 50;

const CAPTURES: [&str; 2] = [
    include_str!("../../../crates/shared/orana-core/tests/golden/urls/dubbo-2.7.23.txt"),
    include_str!("../../../crates/shared/orana-core/tests/golden/urls/dubbo-3.3.6.txt"),
];

/// Spreads consecutive numbers.
fn mix(number: usize) -> usize {
    (number + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 24
}

pub(crate) fn interface(application: usize, number: usize) -> String {
    format!("org.example.shop{application}.Task{number}")
}

/// The host in a path, which Dubbo also writes as the data of the node. Empty for a directory.
pub(crate) fn host(path: &str) -> &str {
    path.split('%')
        .nth(3)
        .and_then(|part| part.get(2..))
        .unwrap_or_default()
}

/// The paths of one application. Each instance registers all interfaces, as a process does.
pub(crate) fn paths(application: usize) -> impl Iterator<Item = String> {
    let captured = CAPTURES[application % 2]
        .lines()
        .find_map(|line| line.strip_prefix("providers dubbo"));
    let (_, query) = captured
        .and_then(|url| url.split_once("%3F"))
        .expect("a captured provider");
    let of_interface = |number| {
        let (name, seed) = (interface(application, number), application * INTERFACES + number);
        let methods: Vec<_> = (0..5 + mix(seed) % 196)
            .map(|method| format!("get{:010x}", mix(seed * 200 + method)))
            .collect();
        let parameter = |pair: &str| match pair.split("%3D").next() {
            Some("methods") => format!("methods%3D{}", methods.join("%2C")),
            Some("owner") => format!("owner%3Dteam{application}%26timeout%3D{}", mix(application) % 5_000),
            _ => pair
                .replace("Capture%24Greeter", &name)
                .replace("golden-", &format!("n{application}-")),
        };
        (query.split("%26").map(parameter).collect::<Vec<_>>(), name)
    };
    let interfaces: Vec<_> = (0..INTERFACES).map(of_interface).collect();
    (0..INSTANCES * INTERFACES).map(move |index| {
        let (process, (parameters, name)) = (
            mix(application * INSTANCES + index / INTERFACES),
            &interfaces[index % INTERFACES],
        );
        let [a, b, c, ..] = process.to_le_bytes();
        let mut path = format!("/dubbo/{name}/providers/dubbo%3A%2F%2F10.{a}.{b}.{c}%3A20880%2F{name}");
        path.reserve(4_000);
        for (position, pair) in parameters.iter().enumerate() {
            path += if position == 0 { "%3F" } else { "%26" };
            match pair {
                _ if pair.starts_with("pid%") => path += &format!("pid%3D{}", process % 99_991),
                _ if pair.starts_with("timestamp%") => {
                    path += &format!("timestamp%3D179{:010}", (process + index) % 9_999_999_967)
                }
                _ => path += pair,
            }
        }
        path
    })
}

/// As many paths of the same size, with names that have nothing in common.
pub(crate) fn unrelated_paths(application: usize) -> impl Iterator<Item = String> {
    (0..INSTANCES * INTERFACES).map(move |index| {
        let name = format!("{:010x}", mix(index)).repeat(200);
        format!("/dubbo/{}/providers/{name}", interface(application, index % INTERFACES))
    })
}
