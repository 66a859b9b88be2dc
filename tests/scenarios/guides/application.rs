//! Starts the applications of the guides, which are in `tests/interop/java/guides`.

use std::fs;

use anyhow::Result;
use orana_tests::{InteropProcess, InteropProgram, JavaProgram};

use super::reader::{GuideReader, WAIT_TIMEOUT};

const fn project(project: &'static str, with_sources_of: &'static [&'static str]) -> JavaProgram {
    JavaProgram {
        project,
        main: "org.orana.interop.GuideLauncher",
        with_sources_of,
    }
}

pub(super) const ALIBABA: JavaProgram = project("guides/alibaba", &["guides/launcher"]);
pub(super) const GATEWAY: JavaProgram = project("guides/gateway", &["guides/launcher", "gateway"]);
pub(super) const NETFLIX: JavaProgram = project("guides/netflix", &["guides/launcher"]);
pub(super) const DUBBO: JavaProgram = project("guides/dubbo", &["guides/launcher"]);
pub(super) const DUBBO_27: JavaProgram = project("guides/dubbo27", &["guides/launcher", "guides/dubbo"]);

/// An application before its start.
pub(super) struct GuideApplication {
    program: JavaProgram,
    /// The main class, and the arguments that keep the application on loopback.
    arguments: Vec<String>,
    /// Blocks of a page. Each later one adds to the earlier ones, or overrides them.
    settings: Vec<String>,
    jvm_options: Vec<String>,
}

impl GuideApplication {
    fn new(program: JavaProgram, main: &str) -> GuideApplication {
        GuideApplication {
            program,
            arguments: vec![main.to_owned()],
            settings: Vec::new(),
            jvm_options: Vec::new(),
        }
    }

    /// The web application `shop`. The page says that it runs at `host`, and asks it there or on loopback.
    pub(super) fn shop(reader: &mut GuideReader<'_>, program: JavaProgram, host: &str) -> Result<GuideApplication> {
        let port = reader.scenario.reserve_port()?;
        // Of two texts for one address, the output gets the later one.
        reader.shell.replace("127.0.0.1:8080", format!("127.0.0.1:{port}"));
        reader
            .shell
            .replace(&format!("{host}:8080"), format!("127.0.0.1:{port}"));
        reader.shell.add_question("curl");
        let mut shop = GuideApplication::new(program, "com.example.shop.ShopApplication");
        shop.arguments.extend([
            format!("--server.port={port}"),
            "--server.address=127.0.0.1".to_owned(),
            "--spring.cloud.nacos.discovery.ip=127.0.0.1".to_owned(),
            "--eureka.instance.ip-address=127.0.0.1".to_owned(),
        ]);
        Ok(shop.jvm_options(&format!("-Dcom.alibaba.nacos.client.local.ip={host}")))
    }

    /// The Dubbo provider `stock`, which the page shows at `host` and `port_on_page`.
    pub(super) fn stock(
        reader: &mut GuideReader<'_>,
        program: JavaProgram,
        host: &str,
        port_on_page: u16,
    ) -> Result<GuideApplication> {
        let port = reader.scenario.reserve_port()?;
        let shell = &mut reader.shell;
        shell.replace(&format!("{host}:{port_on_page}"), format!("127.0.0.1:{port}"));
        shell.replace(&format!("port {port_on_page}"), format!("port {port}"));
        let mut stock = GuideApplication::new(program, "com.example.stock.StockApplication");
        stock.arguments.extend([
            format!("--dubbo.protocol.port={port}"),
            "--dubbo.protocol.host=127.0.0.1".to_owned(),
            // The provider of the page lacks the web starter, which the one project of both applications has.
            "--spring.main.web-application-type=none".to_owned(),
        ]);
        Ok(stock)
    }

    /// Starts another application of the same project, with the same arguments.
    pub(super) fn main_class(mut self, main: &str) -> GuideApplication {
        self.arguments[0] = main.to_owned();
        self
    }

    /// Adds a block of YAML to its `application.yml`.
    pub(super) fn settings(mut self, block: &str) -> GuideApplication {
        self.settings.push(block.to_owned());
        self
    }

    /// Adds options of the JVM, with white space between them.
    pub(super) fn jvm_options(mut self, block: &str) -> GuideApplication {
        self.jvm_options.extend(block.split_whitespace().map(str::to_owned));
        self
    }

    /// Returns when Spring has started it. Each application of a scenario needs a `name` of its own.
    pub(super) fn start(self, reader: &GuideReader<'_>, name: &str) -> Result<InteropProcess> {
        let home = reader.scenario.dir().join(format!("{name}-home"));
        fs::create_dir_all(&home)?;
        let settings = reader.shell.localize(&self.settings.join("\n---\n"));
        fs::write(home.join("application.yml"), settings)?;
        let mut command = self.program.command(&home)?;
        command.args(&self.arguments).current_dir(&home);
        command.env("JAVA_TOOL_OPTIONS", reader.shell.localize(&self.jvm_options.join(" ")));
        // A page with several applications exports a token for each, such as `SHOP_TOKEN` for `shop-nacos`.
        let application = name.split('-').next().unwrap_or(name);
        let own_token = reader.shell.variable(&format!("{}_TOKEN", application.to_uppercase()));
        if let Some(token) = own_token.or(reader.shell.variable("REGISTRY_PASSWORD")) {
            command.env("REGISTRY_PASSWORD", token);
        }
        let mut process = InteropProcess::start(command, name, reader.log(name))?;
        process.wait_for("READY", WAIT_TIMEOUT * 2)?;
        Ok(process)
    }
}
