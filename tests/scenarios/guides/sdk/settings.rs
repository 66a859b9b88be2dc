//! The code and the files of `docs/sdk/settings.md`.

use std::path::Path;

use anyhow::Result;
use orana::Application;
use orana::config::{CodeSettings, Configuration, Layers};
use orana_tests::manual_page::ManualPage;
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
    for (file, format) in [
        ("orana.toml", "toml"),
        ("dubbo.yaml", "yaml"),
        ("dubbo.properties", "properties"),
    ] {
        let configuration = Configuration::load(Layers::new().file(file, page.block(format)?)?)?;
        assert!(configuration.warnings().is_empty(), "{file}");
        let registry = configuration.registries(&[])?[0].url.full_text();
        assert_eq!(registry, "zookeeper://127.0.0.1:2181", "{file}");
        let settings = configuration.reference("org.example.Greeter", &["sayHello"], &CodeSettings::default());
        let parameters: Vec<_> = settings.parameters().collect();
        assert_eq!(parameters, [("sayHello.retries", "0"), ("timeout", "500")], "{file}");
    }
    Ok(())
}
