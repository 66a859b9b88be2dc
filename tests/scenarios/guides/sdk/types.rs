//! The tables of `docs/sdk/java-types.md`. Each pair of types on the page has a sample here.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::fs;

use anyhow::{Context, Result, ensure};
use orana::hessian::java::*;
use orana::hessian::{FromHessian, ToHessian, from_value, to_value};
use orana::{Reference, Value};
use orana_tests::host::paths;
use orana_tests::tier;

/// A Rust type of the page.
struct TypeSample {
    rust: &'static str,
    /// The Java type by which a method is selected.
    declared: String,
    reads_null: bool,
    value: Value,
    /// Whether a value, read as the Rust type, equals the sample.
    is_sample: Box<dyn Fn(&Value) -> bool>,
}

impl TypeSample {
    fn new<T>(rust: &'static str, sample: T) -> Result<TypeSample>
    where
        T: ToHessian + FromHessian + JavaType + PartialEq + 'static,
    {
        Ok(TypeSample {
            rust,
            declared: T::java_type().into_owned(),
            reads_null: from_value::<T>(&Value::Null).is_ok(),
            value: to_value(&sample)?,
            is_sample: Box::new(move |value| from_value::<T>(value).is_ok_and(|read| read == sample)),
        })
    }

    /// Java's primitive types have neither a package nor brackets.
    fn is_primitive(&self) -> bool {
        !self.declared.contains(['.', '['])
    }
}

macro_rules! samples {
    ($($rust:ty = $sample:expr;)*) => {
        vec![$(TypeSample::new::<$rust>(stringify!($rust), $sample)?),*]
    };
}

fn samples() -> Result<Vec<TypeSample>> {
    let date = LocalDate {
        year: 2024,
        month: 2,
        day: 29,
    };
    let time = LocalTime {
        hour: 23,
        minute: 59,
        second: 58,
        nano: 7,
    };
    let date_time = LocalDateTime {
        date: date.clone(),
        time: time.clone(),
    };
    let offset = ZoneOffset { seconds: 8 * 3600 };
    let zone_id = "Asia/Shanghai".to_owned();
    Ok(samples! {
        bool = true;
        i8 = -7;
        i16 = -300;
        i32 = 70_000;
        i64 = i64::MIN;
        f32 = 1.1;
        f64 = 1.1;
        char = '中';
        Option<bool> = Some(true);
        Option<i8> = Some(-7);
        Option<i16> = Some(-300);
        Option<i32> = Some(70_000);
        Option<i64> = Some(i64::MAX);
        Option<f32> = Some(1.1);
        Option<f64> = Some(1.1);
        Option<char> = Some('中');
        String = "茶 😀".into();
        Vec<u8> = vec![0, 255];
        JavaArray<i32> = vec![1, 2].into();
        JavaArray<String> = vec!["a".to_owned()].into();
        Vec<String> = vec!["a".into(), "b".into()];
        HashSet<String> = ["a".into(), "b".into()].into();
        BTreeSet<String> = ["a".into(), "b".into()].into();
        HashMap<String, i32> = [("a".into(), 1)].into();
        BTreeMap<String, i32> = [("a".into(), 1)].into();
        Value = Value::list([Value::Long(1), "two".into()]);
        BigDecimal = "-1.50".parse()?;
        BigInteger = "123456789012345678901234567890".parse()?;
        Uuid = "123e4567-e89b-12d3-a456-426614174000".parse()?;
        Date = Date(1_709_251_198_123);
        Timestamp = Timestamp(1_709_251_198_123);
        Instant = Instant { seconds: 1_709_251_198, nanos: 7 };
        Duration = Duration { seconds: 90, nanos: 7 };
        LocalDate = date;
        LocalTime = time.clone();
        LocalDateTime = date_time.clone();
        OffsetDateTime = OffsetDateTime { date_time: date_time.clone(), offset: offset.clone() };
        OffsetTime = OffsetTime { local_time: time, zone_offset: offset.clone() };
        ZonedDateTime = ZonedDateTime { date_time, offset: offset.clone(), zone_id: Some(zone_id.clone()) };
        Period = Period { years: 1, months: 2, days: 3 };
        Year = Year { year: 2024 };
        YearMonth = YearMonth { year: 2024, month: 2 };
        MonthDay = MonthDay { month: 2, day: 29 };
        ZoneId = ZoneId { zone_id };
        ZoneOffset = offset;
    })
}

/// The Java type for each Rust type in the tables whose first column is `Java`. Neither has spaces.
fn pairs_of_page() -> Result<BTreeMap<String, String>> {
    let page = fs::read_to_string(paths::repository().join("docs/sdk/java-types.md"))?.replace(' ', "");
    let mut pairs = BTreeMap::new();
    for table in page.split("\n\n").filter(|part| part.starts_with("|Java|Rust|")) {
        for row in table.lines().skip(2) {
            let cells: Vec<&str> = row.split('|').collect();
            for rust in cells[2].split('`').skip(1).step_by(2) {
                pairs.insert(rust.to_owned(), cells[1].replace('`', ""));
            }
        }
    }
    Ok(pairs)
}

#[tier(basic)]
fn each_row_names_the_java_type_of_its_rust_type() -> Result<()> {
    let mut pairs = pairs_of_page()?;
    for sample in samples()? {
        let rust = sample.rust.replace(' ', "");
        let shown = pairs
            .remove(&rust)
            .with_context(|| format!("the page lacks `{rust}`"))?;
        let class = shown.split('<').next().unwrap_or_default();
        let declared = &sample.declared;
        ensure!(
            declared == class || declared.ends_with(&format!(".{class}")),
            "`{rust}` is `{declared}`, but the page shows `{shown}`"
        );
        ensure!((sample.is_sample)(&sample.value), "`{rust}` changes");
        let is_nullable = rust.starts_with("Option<") || rust == "Value";
        ensure!(sample.reads_null == is_nullable, "`{rust}` treats null otherwise");
    }
    ensure!(pairs.is_empty(), "no sample for {pairs:?}");
    Ok(())
}

/// Java has an overload of `echo` for each declared type. It must return the sample, and null.
pub(super) async fn check_with_java(echo: &Reference) -> Result<()> {
    let mut failures = Vec::new();
    for sample in samples()? {
        let types = [sample.declared.as_str()];
        let returned = echo.call("echo", &types, std::slice::from_ref(&sample.value)).await;
        if !returned.as_ref().is_ok_and(|value| (sample.is_sample)(value)) {
            failures.push(format!("`{}` returns as {returned:?}", sample.rust));
        }
        if !sample.is_primitive() {
            let returned = echo.call("echo", &types, &[Value::Null]).await;
            if !matches!(returned, Ok(Value::Null)) {
                failures.push(format!("null for `{}` returns as {returned:?}", sample.rust));
            }
        }
    }
    ensure!(failures.is_empty(), "{}", failures.join("\n"));
    Ok(())
}
