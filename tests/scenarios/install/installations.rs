//! Follows `docs/start/install.md` on a new host with systemd, once for each way to install: the server
//! starts, keeps running through an upgrade, and leaves its data when it is removed.

use std::process::Command;

use anyhow::{Result, ensure};
use orana_tests::host::release_files::{self, VERSION, output_of};
use orana_tests::host::systemd_machine::SystemdMachine;
use orana_tests::manual::manual_page::ManualPage;
use orana_tests::{run_scenario, tier};

const PAGE: &str = "docs/start/install.md";
const SERVER_PROCESS: &str = "systemctl show --property MainPID --value orana";
const OWN_SETTING: &str = "log-format = \"json\"";

/// The headings of the page for one way to install.
struct Sections {
    install: &'static str,
    upgrade: &'static str,
    remove: &'static str,
}

fn follow_the_page(machine: &SystemdMachine, sections: &Sections) -> Result<()> {
    let page = ManualPage::read(PAGE)?;
    machine.follow(&page.section(sections.install)?)?;
    ensure!(
        machine.run(SERVER_PROCESS)? == "0\n",
        "the installation has started the server"
    );
    machine.run("man orana-server >/dev/null; systemd-analyze verify orana.service")?;

    machine.run(&format!("echo '{OWN_SETTING}' >>/etc/orana/orana.toml"))?;
    machine.follow(&page.section("Start the service")?)?;
    let process = machine.run(SERVER_PROCESS)?;
    ensure!(machine.run(&format!("stat -c %U /proc/{process}"))? == "orana\n");
    machine.run("echo pool=20 | orana config put shop.properties --file - --yes")?;
    // The limits of the unit must let the server find out that this client is root.
    machine.run("orana backup create /root/backup")?;

    // The same version once more runs the scripts of an upgrade.
    machine.follow(&page.section(sections.upgrade)?)?;
    ensure!(
        machine.run(SERVER_PROCESS)? == process,
        "the upgrade has stopped the server"
    );
    machine.run("systemctl is-enabled orana; systemctl restart orana")?;
    ensure!(machine.wait_for("orana config get shop.properties")? == "pool=20\n");
    ensure!(machine.run("cat /etc/orana/orana.toml")?.contains(OWN_SETTING));

    machine.follow(&page.section(sections.remove)?)?;
    ensure!(
        machine.run(SERVER_PROCESS)? == "0\n",
        "the server runs after its removal"
    );
    let left = machine.run("find /usr /etc/systemd -name '*orana*'")?;
    ensure!(left.is_empty(), "the removal has left\n{left}");
    ensure!(machine.run("cat /etc/orana/orana.toml*")?.contains(OWN_SETTING));
    ensure!(machine.run("stat -c '%U %a' /var/lib/orana/data")? == "orana 700\n");
    Ok(())
}

#[tier(packages)]
fn the_deb_is_installed_started_upgraded_and_removed() {
    run_scenario("install-deb", 0, |scenario| {
        let machine = SystemdMachine::boot(scenario, &release_files::directory()?)?;
        let sections = Sections {
            install: "Debian and Ubuntu",
            upgrade: "Debian and Ubuntu",
            remove: "Remove the deb",
        };
        follow_the_page(&machine, &sections)?;

        // Even a purge keeps the data, and the next installation finds them.
        machine.run("dpkg --purge orana; dpkg --install orana_*_amd64.deb; systemctl start orana")?;
        ensure!(machine.wait_for("orana config get shop.properties")? == "pool=20\n");
        Ok(())
    });
}

#[tier(packages)]
fn the_files_of_init_work_within_the_limits_of_the_unit() {
    run_scenario("install-init", 0, |scenario| {
        let machine = SystemdMachine::boot(scenario, &release_files::directory()?)?;
        let install = ManualPage::read(PAGE)?.section("Debian and Ubuntu")?;
        machine.follow(&install)?;
        machine.run(
            "orana init --members 127.0.0.1
             cp -r orana-cluster/127.0.0.1/* /etc/orana
             chown -R orana: /etc/orana/certificates",
        )?;
        // An upgrade must keep these settings, too.
        machine.follow(&install)?;
        machine.run("systemctl enable --now orana")?;
        machine.wait_for("orana status --check ready")?;
        machine.run(
            "echo correct-horse-battery | orana user setup admin
             echo correct-horse-battery | orana login --user admin",
        )?;
        machine.wait_for("orana cluster check")?;
        machine.wait_for("test -n \"$(ls /var/lib/orana/backups)\"").map(drop)
    });
}

#[tier(packages)]
fn the_rpm_is_installed_started_upgraded_and_removed() {
    run_scenario("install-rpm", 0, |scenario| {
        let machine = SystemdMachine::boot(scenario, &release_files::directory()?)?;
        // On Debian, rpm does not know that glibc and `useradd` are installed.
        machine.run(
            r#"printf '#!/bin/sh\nexec /usr/bin/rpm --nodeps "$@"\n' >/usr/local/bin/rpm; chmod +x /usr/local/bin/rpm"#,
        )?;
        let sections = Sections {
            install: "RHEL and compatible distributions",
            upgrade: "RHEL and compatible distributions",
            remove: "Remove the rpm",
        };
        follow_the_page(&machine, &sections)
    });
}

#[tier(packages)]
fn the_archive_is_installed_started_upgraded_and_removed() {
    run_scenario("install-archive", 0, |scenario| {
        let machine = SystemdMachine::boot(scenario, &release_files::directory()?)?;
        machine.follow(&ManualPage::read(PAGE)?.section("Try it without installing")?)?;
        let sections = Sections {
            install: "Other Linux distributions",
            upgrade: "Upgrade an archive installation",
            remove: "Remove an archive installation",
        };
        follow_the_page(&machine, &sections)
    });
}

#[tier(packages)]
fn lintian_accepts_each_deb() -> Result<()> {
    for end in ["_amd64.deb", "_arm64.deb"] {
        let mut lintian = Command::new("lintian");
        lintian.args(["--allow-root", "--fail-on", "error,warning"]);
        output_of(lintian.arg(release_files::find(end)?))?;
    }
    Ok(())
}

#[tier(packages)]
fn each_rpm_names_its_processor_its_settings_and_the_oldest_glibc() -> Result<()> {
    for architecture in ["x86_64", "aarch64"] {
        let package = release_files::find(&format!(".{architecture}.rpm"))?;
        let query = |option: &str| output_of(Command::new("rpm").args(["-qp", option]).arg(&package));
        let version = VERSION.replace('-', "~");
        ensure!(query("--queryformat=%{NEVRA}")? == format!("orana-{version}-1.{architecture}"));
        ensure!(query("--configfiles")? == "/etc/orana/orana.toml\n");
        let needs = query("--requires")?;
        ensure!(needs.contains("libc.so.6(GLIBC_2.17)"), "{needs}");
    }
    Ok(())
}
