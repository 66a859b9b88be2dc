//! Large numbers of URLs and rules.

use super::*;

fn provider(number: usize) -> String {
    MERGED.replace(
        "10.0.0.1:20880",
        &format!("10.{}.{}.1:{}", number / 250, number % 250, 20_000 + number % 3),
    )
}

#[test]
fn a_rule_for_one_provider_changes_only_that_provider() {
    let count = 2_000;
    let mut texts: Vec<String> = (0..count)
        .map(|number| {
            let url = url(&provider(number));
            format!("override://{}/bar?x={number}", url.address())
        })
        .collect();
    texts.push("override://0.0.0.0/bar?all=1&x=all".into());
    let configurators = one_layer(texts.iter().map(|text| read(text)).collect());
    let index = configurators.index_for(&CONSUMER);
    for number in 0..count {
        let result = index.configure(&url(&provider(number)));
        assert_eq!(result.parameter("x"), Some(number.to_string().as_str()));
        assert_eq!(result.parameter("all"), Some("1"));
    }
    let other = index.configure(&url(MERGED));
    assert_eq!(other.parameter("x"), Some("all"));
}

#[test]
fn the_index_leaves_out_overrides_that_never_apply() {
    let configurators = of_texts(&[
        "override://0.0.0.0/bar?enabled=false&x=1",
        "override://0.0.0.0/bar?configVersion=v2.7&x=1",
        "override://0.0.0.0/bar?configVersion=v2.7&side=provider&x=1",
        "override://10.0.0.8/bar?x=1",
        "override://0.0.0.0/bar?side=provider&x=1",
    ]);
    let count = |context| {
        let index = configurators.index_for(context);
        index.any_host.len() + index.by_host.len()
    };
    assert_eq!((count(&CONSUMER), count(&PROVIDER)), (0, 2));
}

#[test]
fn overrides_of_one_item_share_its_provider_list() {
    let list: Vec<String> = (0..2_000).map(|number| url(&provider(number)).address()).collect();
    let list = list.join(",");
    let overrides = (0..2_000)
        .map(|number| {
            let address = url(&provider(number)).address();
            read(&format!(
                "override://{address}/bar?configVersion=v2.7&side=provider&x={number}&y=1"
            ))
        })
        .map(|mut rule| {
            rule.provider_addresses = Some(list.split(',').map(Arc::from).collect());
            rule
        })
        .collect();
    let configurators = one_layer(overrides);
    let lists: Vec<_> = configurators
        .overrides
        .iter()
        .filter_map(|rule| rule.providers.as_ref())
        .collect();
    assert!(lists.windows(2).all(|pair| Arc::ptr_eq(pair[0], pair[1])));
    assert_eq!(x(&configurators, &provider(77), &PROVIDER).as_deref(), Some("77"));
}
