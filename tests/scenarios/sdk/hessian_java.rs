//! Java reads our Hessian data and writes it back unchanged, with the libraries of Dubbo 3.3.6 and
//! 2.7.23. The values are random. `SEED` is printed and repeats a run, `VALUES` is their number.

use std::io::{BufRead, BufReader, Write};
use std::process::Stdio;
use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use bytes::BytesMut;
use orana_tests::interop::program::{InteropProgram, JavaProgram};
use orana_tests::tier;
use orana_wire::hessian::java::*;
use orana_wire::hessian::*;

const CURRENT: JavaProgram = JavaProgram {
    project: "hessian",
    main: "org.orana.interop.hessian.Main",
    with_sources_of: &[],
};

const OLD: JavaProgram = JavaProgram {
    project: "hessian3",
    main: "org.orana.interop.hessian.Main",
    with_sources_of: &["hessian"],
};

/// Sends each stream to the echo program of a library. Returns the replies in order.
fn echo(library: &JavaProgram, streams: &[BytesMut]) -> Result<Vec<Vec<u8>>> {
    let home = tempfile::tempdir()?;
    let mut java = library
        .command(home.path())?
        .arg("echo")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()?;
    let mut input = java.stdin.take().context("no standard input")?;
    let output = BufReader::new(java.stdout.take().context("no standard output")?);
    let lines: Vec<String> = streams.iter().map(|stream| hex_of(stream) + "\n").collect();
    let writer = std::thread::spawn(move || -> Result<()> {
        lines.iter().try_for_each(|line| input.write_all(line.as_bytes()))?;
        Ok(())
    });
    let mut responses = Vec::new();
    for (line, sent) in output.lines().zip(streams) {
        let line = line?;
        let hex = line.strip_prefix("ok ");
        let hex = hex.with_context(|| format!("java cannot read {}: {line}", hex_of(sent)))?;
        responses.push(bytes_of(hex)?);
    }
    writer.join().expect("the writer does not panic")?;
    ensure!(java.wait()?.success(), "java failed");
    ensure!(
        responses.len() == streams.len(),
        "java answered {} of {}",
        responses.len(),
        streams.len()
    );
    Ok(responses)
}

fn hex_of(bytes: &[u8]) -> String {
    let digit = |value: u8| char::from_digit(u32::from(value), 16).unwrap_or('?');
    let digits = bytes.iter().flat_map(|byte| [digit(byte >> 4), digit(byte & 0xf)]);
    digits.collect()
}

fn bytes_of(hex: &str) -> Result<Vec<u8>> {
    let digits = hex.as_bytes().chunks(2);
    digits
        .map(|pair| Ok(u8::from_str_radix(std::str::from_utf8(pair)?, 16)?))
        .collect()
}

/// Random numbers that depend on the seed only.
struct RandomSource(u64);

impl RandomSource {
    fn next_u64(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ mixed >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ mixed >> 31
    }

    fn below(&mut self, end: u64) -> u64 {
        self.next_u64() % end
    }

    /// A number of any magnitude.
    fn number(&mut self) -> i64 {
        let bits = self.below(64);
        self.next_u64().cast_signed() >> bits
    }

    fn int(&mut self) -> i32 {
        let bits = self.below(32);
        #[allow(clippy::cast_possible_truncation, reason = "any int will do")]
        let number = self.next_u64() as i32;
        number >> bits
    }

    fn text(&mut self) -> String {
        let length = match self.below(1000) {
            0 => self.below(70_000),
            1..=20 => self.below(1100),
            _ => self.below(40),
        };
        let alphabet: Vec<char> = ['a', 'z', '\0', 'é', '中', '\u{ffff}', '😀', '\u{10ffff}'].into();
        let from = self.below(8);
        let range = 1 + self.below(8 - from);
        let letter = |rng: &mut RandomSource| usize::try_from(from + rng.below(range)).map_or('x', |at| alphabet[at]);
        (0..length).map(|_| letter(self)).collect()
    }

    fn double(&mut self) -> f64 {
        match self.below(4) {
            0 => f64::from(self.int()),
            1 => 0.001 * f64::from(self.int()),
            2 => f64::from_bits(self.next_u64()),
            _ => f64::from(self.int()) / 7.0,
        }
    }
}

/// Generates values that Java can represent: existing classes, and maps with a stable order.
struct ValueGenerator {
    rng: RandomSource,
    made: Vec<ValueNode>,
}

impl ValueGenerator {
    fn value(&mut self, depth: u64) -> Value {
        let kinds = if depth == 0 { 9 } else { 22 };
        match self.rng.below(kinds) {
            0 => Value::Null,
            1 => Value::Bool(self.rng.below(2) == 0),
            2 => Value::Int(self.rng.int()),
            3 => Value::Long(self.rng.number()),
            4 => {
                let double = self.rng.double();
                // Java does not preserve the sign of zero and the bits of NaN.
                Value::Double(if double == 0.0 {
                    0.0
                } else if double.is_nan() {
                    f64::NAN
                } else {
                    double
                })
            }
            5 => Value::Date(self.rng.number()),
            6 | 7 => Value::from(self.rng.text()),
            8 => {
                let length = match self.rng.below(200) {
                    0 => 70_000,
                    1 => 9000,
                    2..=20 => 1010 + self.rng.below(30),
                    _ => self.rng.below(20),
                };
                Value::from(
                    (0..length)
                        .map(|_| self.rng.next_u64().to_le_bytes()[0])
                        .collect::<Vec<u8>>(),
                )
            }
            9..=11 => self.collection(Value::list, depth),
            12 => self.collection(|items| Value::typed_list("java.util.LinkedList", items), depth),
            13 => self.collection(|items| Value::typed_list("[object", items), depth),
            14 => {
                let items: Vec<Value> = (0..self.rng.below(20)).map(|_| self.rng.int().into()).collect();
                Value::typed_list("[int", items)
            }
            15 => {
                let items: Vec<Value> = (0..self.rng.below(9)).map(|_| self.rng.text().into()).collect();
                Value::typed_list("[string", items)
            }
            16 => match self.rng.below(2) {
                0 => Value::map([(self.value(0), self.value(depth - 1))]),
                _ => Value::map::<Value, Value>([]),
            },
            17 => {
                let entries =
                    (0..self.rng.below(12)).map(|key| (Value::Long(key.cast_signed()), self.value(depth - 1)));
                let entries = entries.collect();
                Value::from(Map {
                    kind: Some("java.util.LinkedHashMap".into()),
                    entries,
                })
            }
            18 => Value::enumerated("org.orana.interop.hessian.Beans$Colour", "GREEN"),
            19 => self.object_ring(),
            20 => Value::object(
                "java.math.BigDecimal",
                [("value", format!("{}.50", self.rng.number()).into())],
            ),
            _ => match self.made.len() {
                0 => Value::Null,
                // A reference to an earlier value.
                count => self.made[usize::try_from(self.rng.next_u64() % count as u64).unwrap_or(0)]
                    .clone()
                    .into(),
            },
        }
    }

    fn collection(&mut self, make: impl FnOnce(Vec<Value>) -> Value, depth: u64) -> Value {
        let items = (0..self.rng.below(10)).map(|_| self.value(depth - 1)).collect();
        let value = make(items);
        self.made.extend(value.node());
        value
    }

    /// A ring of beans: each refers to the next one.
    fn object_ring(&mut self) -> Value {
        let class = Arc::new(Class {
            name: "org.orana.interop.hessian.Beans$Link".into(),
            fields: vec!["next".into(), "number".into()],
        });
        let first = ValueNode::unfilled();
        let mut next = Value::from(first.back());
        let mut link = |next, node: Option<&ValueNode>| {
            let values = vec![next, Value::Int(self.rng.int())];
            let object = Object {
                class: Arc::clone(&class),
                values,
            };
            match node {
                Some(node) => {
                    node.fill(NodeContent::Object(object));
                    Value::from(node.clone())
                }
                None => Value::from(object),
            }
        };
        for _ in 0..3 {
            next = link(next, None);
        }
        link(next, Some(&first))
    }
}

/// Converts a value of the old library, which writes the type of an array list.
fn as_current(value: &Value, seen: &mut Vec<(ValueNode, ValueNode)>) -> Value {
    let Some(node) = value.node() else {
        return value.clone();
    };
    if let Some((_, known)) = seen.iter().find(|(old, _)| old.is_same(&node)) {
        return match known.content() {
            Some(_) => known.clone().into(),
            None => known.back().into(),
        };
    }
    let new = ValueNode::unfilled();
    seen.push((node.clone(), new.clone()));
    let kind = |kind: &Option<Arc<str>>| kind.clone().filter(|kind| **kind != *"java.util.ArrayList");
    let content = match node.content().expect("what was read is filled") {
        NodeContent::List(list) => NodeContent::List(List {
            kind: kind(&list.kind),
            items: list.items.iter().map(|item| as_current(item, seen)).collect(),
        }),
        NodeContent::Map(map) => NodeContent::Map(Map {
            kind: map.kind.clone(),
            entries: map
                .entries
                .iter()
                .map(|(key, value)| (as_current(key, seen), as_current(value, seen)))
                .collect(),
        }),
        NodeContent::Object(object) => NodeContent::Object(Object {
            class: Arc::clone(&object.class),
            values: object.values.iter().map(|value| as_current(value, seen)).collect(),
        }),
    };
    new.fill(content);
    new.into()
}

fn variable(name: &str, default: u64) -> u64 {
    std::env::var(name)
        .ok()
        .and_then(|value| value.parse().ok())
        .unwrap_or(default)
}

fn random_values_come_back_equal(library: &JavaProgram) -> Result<()> {
    let seed = variable("SEED", 1);
    let count = variable("VALUES", 10_000);
    eprintln!("SEED={seed} VALUES={count}");
    let mut values = Vec::new();
    for number in 0..count {
        let mut generator = ValueGenerator {
            rng: RandomSource(seed << 32 | number),
            made: Vec::new(),
        };
        values.push(generator.value(4));
    }
    let streams = values.iter().map(to_bytes).collect::<Result<Vec<_>, _>>()?;
    for ((value, sent), came) in values.iter().zip(&streams).zip(echo(library, &streams)?) {
        let read: Value = from_bytes(&came).with_context(|| format!("sent {}", hex_of(sent)))?;
        ensure!(
            as_current(&read, &mut Vec::new()) == *value,
            "sent {}\ncame {}",
            hex_of(sent),
            hex_of(&came)
        );
    }
    Ok(())
}

#[tier(interop)]
fn ten_thousand_random_values_come_back_equal_from_the_library_of_dubbo_3() -> Result<()> {
    random_values_come_back_equal(&CURRENT)
}

#[tier(releases)]
fn ten_thousand_random_values_come_back_equal_from_the_library_of_dubbo_2() -> Result<()> {
    random_values_come_back_equal(&OLD)
}

/// Checks a reply.
type ReplyCheck = Box<dyn Fn(&[u8]) -> Result<()>>;

/// Typed values, each with the check of its reply.
#[derive(Default)]
struct TypedValues {
    streams: Vec<BytesMut>,
    checks: Vec<ReplyCheck>,
}

impl TypedValues {
    fn add<T: ToHessian + FromHessian + PartialEq + std::fmt::Debug + 'static>(&mut self, value: T) -> Result<()> {
        self.streams.push(to_bytes(&value)?);
        self.checks.push(Box::new(move |came| {
            let read: T = from_bytes(came)?;
            ensure!(read == value, "sent {value:?}, came {read:?}");
            Ok(())
        }));
        Ok(())
    }
}

#[tier(interop)]
fn typed_values_come_back_equal_from_both_libraries() -> Result<()> {
    let mut typed = TypedValues::default();
    for text in [
        "0",
        "255",
        "-1",
        "18446744073709551616",
        "-340282366920938463463374607431768211456",
    ] {
        typed.add(text.parse::<BigInteger>()?)?;
    }
    for text in ["0", "1.50", "-1E+30"] {
        typed.add(text.parse::<BigDecimal>()?)?;
    }
    typed.add("00112233-4455-6677-8899-aabbccddeeff".parse::<Uuid>()?)?;
    typed.add(Date(-1))?;
    typed.add(Timestamp(1))?;
    typed.add(JavaClass("java.lang.String".into()))?;
    typed.add(EnumConstant {
        class: "java.util.concurrent.TimeUnit".into(),
        name: "DAYS".into(),
    })?;
    let time = LocalTime {
        nano: 4,
        second: 3,
        minute: 2,
        hour: 1,
    };
    let date = LocalDate {
        day: 29,
        month: 2,
        year: 2024,
    };
    let date_time = LocalDateTime {
        time: time.clone(),
        date: date.clone(),
    };
    let offset = ZoneOffset { seconds: 3600 };
    typed.add(OffsetDateTime {
        offset: offset.clone(),
        date_time: date_time.clone(),
    })?;
    typed.add(OffsetTime {
        zone_offset: offset.clone(),
        local_time: time.clone(),
    })?;
    typed.add(ZonedDateTime {
        offset: offset.clone(),
        date_time: date_time.clone(),
        zone_id: Some("Europe/Berlin".into()),
    })?;
    typed.add(date_time)?;
    typed.add(date)?;
    typed.add(time)?;
    typed.add(offset)?;
    typed.add(ZoneId {
        zone_id: "Europe/Berlin".into(),
    })?;
    typed.add(Instant { nanos: 2, seconds: -1 })?;
    typed.add(Duration { nanos: 4, seconds: 3 })?;
    typed.add(Period {
        days: 3,
        months: -2,
        years: 1,
    })?;
    typed.add(Year { year: 2024 })?;
    typed.add(YearMonth { month: 2, year: 2024 })?;
    typed.add(MonthDay { day: 29, month: 2 })?;
    typed.add(vec![Some("a".to_owned()), None])?;
    typed.add(vec![vec![1i64], vec![], vec![i64::MAX]])?;
    let frame = StackFrame {
        class: "org.example.Shop".into(),
        method: "sell".into(),
        file: Some("Shop.java".into()),
        line: 12,
    };
    let inner = Throwable {
        stack: vec![frame],
        ..Throwable::new("java.lang.IllegalStateException", "inner")
    };
    typed.add(inner.clone())?;
    typed.add(Throwable {
        cause: Some(Box::new(inner.clone())),
        suppressed: vec![inner],
        ..Throwable::new("java.lang.RuntimeException", "outer")
    })?;
    typed.add(Throwable {
        fields: vec![("detail".into(), "because".into()), ("code".into(), Value::Int(7))],
        ..Throwable::new("org.orana.interop.hessian.Beans$Refused", "no")
    })?;
    for library in [CURRENT, OLD] {
        for (check, came) in typed.checks.iter().zip(echo(&library, &typed.streams)?) {
            check(&came).with_context(|| format!("{}: came {}", library.project, hex_of(&came)))?;
        }
    }
    Ok(())
}
