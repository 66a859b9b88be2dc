//! The code and the files of `docs/sdk/settings.md`.

use std::path::Path;

use anyhow::Result;
use orana::Application;
use orana::config::Layers;
use orana_tests::manual::manual_page::ManualPage;
use orana_tests::tier;

#[tier(basic)]
fn an_application_without_files_keeps_its_name() -> orana::Result<()> {
    let app = Application::new("shop").configure(Layers::of_process(Path::new("."))?)?;
    assert_eq!(app.name(), "shop");
    Ok(())
}

#[tier(basic)]
fn the_files_in_all_three_formats_are_equivalent() -> Result<()> {
    let page = ManualPage::read("docs/sdk/settings.md")?;
    let runtime = tokio::runtime::Runtime::new()?;
    for (file, format) in [
        ("orana.toml", "toml"),
        ("dubbo.yaml", "yaml"),
        ("dubbo.properties", "properties"),
    ] {
        let text = page
            .block(format)?
            .replace("zookeeper://127.0.0.1:2181", "memory://settings-page");
        let app = Application::new("shop").configure(Layers::new().file(file, &text)?)?;
        // Without a registry, there would be no reference.
        let refer = app.consumer().refer_to("org.example.Greeter").check(false);
        let greeter = runtime.block_on(refer.into_future())?;
        assert_eq!(greeter.url().parameter("timeout"), Some("500"), "{file}");
        assert_eq!(greeter.url().parameter("sayHello.retries"), Some("0"), "{file}");
    }
    Ok(())
}
