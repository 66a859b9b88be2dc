//! `orana instance update`, with the Nacos instances of the demo.

use crate::demo::{Demo, column};

#[test]
fn a_setting_reaches_one_instance_in_one_namespace() {
    let demo = Demo::start();
    let providers = demo.json("instance list mall-search -n staging");
    let address = column(&providers, "address")[0];
    let set = format!("instance update mall-search {address}");

    assert_eq!(demo.run(&format!("{set} -n staging")).0, 2, "nothing to set");
    assert_eq!(demo.run(&format!("{set} --weight 0.5")).0, 3, "not in `public`");
    let changed = demo.json(&format!("{set} -n staging --weight 0.5 --metadata lane=gray"));
    assert_eq!(changed["weight"], 0.5, "{changed}");
    assert_eq!(changed["parameters"]["lane"], "gray", "{changed}");

    demo.text(&format!("{set} -n staging --enabled false"));
    assert!(demo.text("services -n staging").contains("degraded (2 of 3)"));
    demo.text(&format!(
        "instance update mall-search@DEFAULT_GROUP@staging {address} --enabled true"
    ));
    assert!(!demo.text("services -n staging").contains("degraded"));
}
