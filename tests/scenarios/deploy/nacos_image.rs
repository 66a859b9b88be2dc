//! The image in place of `nacos/nacos-server`: its real entry point, with the variables, mounts and health checks that
//! are common in compose files. The shell, curl and wget are the host's, because no container engine builds the image.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use orana_tests::clients::admin_client::PASSWORD;
use orana_tests::host::paths;
use orana_tests::host::process::{ChildProcess, LogFile};
use orana_tests::scenario::eventually;
use orana_tests::tier;

use super::container::{Container, ContainerMount, USER, image_instruction};
use super::page::ReaderShell;
use super::{TIMEOUT, run_isolated};

const STANDALONE: (&str, &str) = ("MODE", "standalone");
const CONFIG: &str = "nacos/v1/cs/configs?dataId=app.yaml&group=G";
const HEALTH_CHECKS: [&str; 11] = [
    "curl -f http://localhost:8848/nacos",
    "curl -fL http://localhost:8848/nacos/ || exit 1",
    "curl -fI http://localhost:8848/nacos/index.html",
    "curl -fs http://localhost:8848/nacos/actuator/health | grep -q '\"status\":\"UP\"'",
    "curl -f http://127.0.0.1:8848/nacos/v1/console/health/readiness",
    "curl -f http://localhost:8848/nacos/v1/ns/operator/metrics",
    "curl -f http://localhost:8848/nacos/v3/admin/core/state/readiness",
    "curl -f http://localhost:8080/v3/console/health/liveness",
    "curl -f http://localhost:8080/index.html",
    "wget -q --spider http://localhost:8848/nacos/",
    "bash -c 'echo > /dev/tcp/127.0.0.1/9848'",
];

struct RunningImage {
    process: ChildProcess,
    container: Container,
    host: ReaderShell,
    /// The log up to the `ready` line.
    log: String,
}

impl RunningImage {
    /// Like `docker run`, with `volume` mounted at the data directory of Nacos.
    fn start(host: &ReaderShell, variables: &[(&str, &str)], volume: Option<&Path>) -> Result<RunningImage> {
        let mut programs = vec![("orana", paths::orana_binary()?)];
        programs.extend(["sh", "bash", "curl", "grep", "wget"].map(|name| (name, Path::new("/usr/bin").join(name))));
        let mut container = Container::new(&host.directory, &programs)?;
        container.is_restricted = false;
        for &(name, value) in variables {
            container.variables.push((name.to_owned(), value.to_owned()));
        }
        container.mounts.extend(volume.map(|source| ContainerMount {
            source: source.to_owned(),
            target: "/home/nacos/data".to_owned(),
            is_read_only: false,
        }));
        let log = LogFile::new(host.directory.join(format!("{}.log", container.network.address)));
        let command = [image_instruction("ENTRYPOINT")?, image_instruction("CMD")?].concat();
        let mut process = container.start(&command, &log)?;
        eventually(TIMEOUT, || {
            ensure!(log.text_from(0).contains("\nready ") || process.exit_status()?.is_some());
            Ok(())
        })?;
        container
            .run(&image_instruction("HEALTHCHECK")?)
            .with_context(|| log.tail(20))?;
        let owner = fs::metadata(format!("/proc/{}", process.id()))?;
        ensure!((owner.uid(), owner.gid()) == (USER, USER), "the server runs as root");
        Ok(RunningImage {
            process,
            container,
            host: host.clone(),
            log: log.text_from(0),
        })
    }

    /// Like `docker exec`, or a `CMD-SHELL` health check.
    fn exec(&self, script: &str) -> Result<()> {
        self.container
            .run(&["sh", "-c", script].map(str::to_owned))
            .with_context(|| script.to_owned())
    }

    /// Runs curl on the host, where only port 8848 is published, as 18848.
    fn expect_response(&self, options: &str, path: &str, status: u16, text: &str) -> Result<()> {
        let address = self.container.network.address;
        let response = self.host.run(&format!(
            "curl -sS --connect-to :18848:{address}:8848 -w '%{{http_code}}' {options} 'http://localhost:18848/{path}'"
        ))?;
        ensure!(
            response.ends_with(&status.to_string()) && response.contains(text),
            "{options} {path}: {response}"
        );
        Ok(())
    }

    fn expect_log(&self, text: &str) -> Result<()> {
        ensure!(self.log.contains(text), "no `{text}` in {}", self.log);
        Ok(())
    }

    fn stop(mut self) -> Result<()> {
        ensure!(self.process.terminate(TIMEOUT)?.success());
        Ok(())
    }
}

#[tier(interop)]
fn the_image_replaces_nacos_with_and_without_authentication() -> Result<()> {
    run_isolated("deploy-nacos-image", |scenario| {
        let host = ReaderShell::new(scenario.dir(), &[])?;
        // A bind mount as Nacos leaves it behind: owned by root.
        let volume = scenario.dir().join("nacos-data");
        fs::create_dir_all(volume.join("derby-data"))?;

        let variables = [STANDALONE, ("JVM_XMS", "256m"), ("MYSQL_SERVICE_HOST", "mysql")];
        let open = RunningImage::start(&host, &variables, Some(&volume))?;
        check_development_mode(&open)?;
        open.stop()?;

        let secured = RunningImage::start(&host, &[STANDALONE, ("NACOS_AUTH_ENABLE", "true")], Some(&volume))?;
        HEALTH_CHECKS.iter().try_for_each(|check| secured.exec(check))?;
        let stranger = format!("-d 'do=set_up&secret=guess&name=eve&password={PASSWORD}'");
        secured.expect_response(&stranger, "setup", 403, "")?;
        secured.expect_log("orana user setup admin")?;
        secured.exec(&format!("echo {PASSWORD} | orana user setup admin"))?;
        check_login_is_required(&secured)?;
        secured.stop()?;

        let with_accounts = RunningImage::start(&host, &[STANDALONE], Some(&volume))?;
        with_accounts.expect_log("authentication stays enabled")?;
        check_login_is_required(&with_accounts)?;
        ensure!(fs::metadata(volume.join("derby-data"))?.uid() == 0);
        with_accounts.stop()
    })
}

fn check_development_mode(image: &RunningImage) -> Result<()> {
    for text in ["DEVELOPMENT MODE", "JVM_XMS", "orana config import FILE.sql"] {
        image.expect_log(text)?;
    }
    ensure!(!image.log.contains("not on a volume"), "{}", image.log);
    HEALTH_CHECKS.iter().try_for_each(|check| image.exec(check))?;
    image.expect_response("-H 'Host: nacos:8848' -d content=kept", CONFIG, 200, "true")?;
    image.expect_response("-A Mozilla/5.0 -H 'Host: nacos:8848'", CONFIG, 200, "kept")?;
    image.expect_response("-A Mozilla/5.0", "nacos", 200, "Development mode")?;
    let own_page = "-H 'Origin: http://localhost:18848' -H 'Content-Type: application/json'";
    image.expect_response(
        &format!(r#"{own_page} -d '{{"id":"dev"}}'"#),
        "v1/namespaces",
        201,
        "dev",
    )?;
    image.expect_response("-A Mozilla/5.0 -H 'Host: evil.example.com:18848'", CONFIG, 421, "")?;
    image.expect_response("-H 'Origin: http://evil.example.com' -d content=lost", CONFIG, 403, "")
}

fn check_login_is_required(image: &RunningImage) -> Result<()> {
    image.expect_response("", CONFIG, 403, "")?;
    image.expect_response("", "v1/configs", 401, "")?;
    image.expect_response("-L", "nacos", 200, "Log in")?;
    let in_console = format!("-L -b /dev/null -d 'do=log_in&name=admin&password={PASSWORD}'");
    image.expect_response(&in_console, "login", 200, "Log out")?;
    let as_application = format!("-d 'username=admin&password={PASSWORD}'");
    image.expect_response(&as_application, "nacos/v1/auth/login", 200, "accessToken")?;
    image.expect_response(&format!("-u admin:{PASSWORD}"), CONFIG, 200, "kept")
}

#[tier(interop)]
fn without_settings_the_image_is_closed_and_explains_how_to_start() -> Result<()> {
    run_isolated("deploy-closed-image", |scenario| {
        let host = ReaderShell::new(scenario.dir(), &[])?;
        let image = RunningImage::start(&host, &[], None)?;
        for text in ["MODE=standalone", "NACOS_AUTH_ENABLE=true", "not on a volume"] {
            image.expect_log(text)?;
        }
        image.expect_response("", CONFIG, 403, "")?;
        let address = image.container.network.address;
        for target in ["7710/v1/services", "8761/eureka/apps"] {
            host.expect_rejection(&format!("curl -fsS http://{address}:{target}"), "401")?;
        }
        host.expect_rejection(
            &format!("orana service list --registry zookeeper://{address}:2181"),
            "not authorized",
        )?;
        image.stop()
    })
}
