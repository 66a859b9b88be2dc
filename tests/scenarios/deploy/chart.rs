//! The Helm chart, `docs/operate/kubernetes.md` and `docs/operate/kubernetes-operations.md`.

use std::fs;
use std::net::Ipv4Addr;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana_tests::host::paths;
use orana_tests::host::release_files::output_of;
use orana_tests::scenario::eventually;
use orana_tests::{run_scenario, tier};
use serde_json::Value;

use super::api_server::{ApiServer, selects};
use super::kubelet::{Kubelet, RELEASE, port_number};
use super::page::{ManualPage, ReaderShell};
use super::probes::{
    check_anonymous_https_is_rejected, check_anonymous_is_rejected, check_application_logs_in, wait_for_administrator,
};
use super::{TIMEOUT, list, run_in_kubernetes, text};

const UPGRADE: &str = "helm upgrade orana deploy/helm/orana -n orana -f values.yaml";

#[tier(interop)]
fn the_page_about_kubernetes_works() -> Result<()> {
    run_in_kubernetes("deploy-kubernetes", |api, kubelet| {
        api.define_service_monitors()?;
        let shell = &api.shell;
        let mut page = ManualPage::read(
            "operate/kubernetes.md",
            &[("backup-interval: 1h", "backup-interval: 5s")],
        )?;

        page.run_through("Install the chart", shell, kubelet)?;
        let generated = generated_secrets(api)?;
        check_selectors_and_ports(api)?;
        shell.expect_rejection(
            "kubectl -n orana run open --image=x --dry-run=server",
            "violates PodSecurity",
        )?;
        for address in kubelet.addresses() {
            wait_for_administrator(shell, address)?;
            check_anonymous_is_rejected(shell, address)?;
        }
        shell.wait_for("kubectl -n orana get pdb/orana -o 'jsonpath={.status.disruptionsAllowed}' | grep -x 1")?;
        for account in ["", "--user admin"] {
            let login = format!("ORANA_PASSWORD=any orana login {} {account}", kubelet.addresses()[0]);
            shell.expect_rejection(&login, "with `--ca ca.pem`")?;
        }

        page.run_through("Connect applications", shell, kubelet)?;
        let address = kubelet.addresses()[0];
        check_application_logs_in(shell, address)?;
        // ZooKeeper clients learn the names of the members, and the certificate is valid for these.
        let member = "orana-0.orana-members.orana.svc";
        shell.wait_for(&format!("orana znode get /zookeeper/config | grep {member}:2181"))?;
        shell.run(&format!(
            "curl -fsS --cacert ca.pem --resolve {member}:7710:{address} https://{member}:7710/health/live"
        ))?;

        page.run_through("Scrape the metrics", shell, kubelet)?;
        scrape_as_the_monitor_says(api, kubelet)?;
        page.finish()?;

        let mut page = ManualPage::read("operate/kubernetes-operations.md", &[])?;
        page.run_through("Upgrade or scale the cluster", shell, kubelet)?;
        shell.expect_rejection(&format!("{UPGRADE} --set members=1"), "the cluster has 3 members")?;
        check_no_write_is_lost(shell, kubelet, "upgrade", || {
            shell.run(&format!("{UPGRADE} --set image=orana:next"))?;
            api.wait_for_rollout()
        })?;
        let images = shell.run("podman ps --format '{{.Image}}'")?;
        ensure!(images.matches("orana:next").count() == 3, "{images}");
        let claim = || anyhow::Ok(api.get(RELEASE, "pvc/data-orana-1")?["metadata"]["uid"].clone());
        let old_claim = claim()?;
        check_no_write_is_lost(shell, kubelet, "volume", || {
            page.run_through("Replace a volume", shell, kubelet)
        })?;
        ensure!(claim()? != old_claim, "the member has its old volume");

        let count_backups = || shell.run("podman logs orana-0 2>&1 | grep -c 'scheduled backup is complete' || true");
        let earlier = count_backups()?;
        eventually(TIMEOUT, || {
            (count_backups()? != earlier).then_some(()).context("no new backup")
        })?;
        page.run_through("Restore a backup", shell, kubelet)?;
        shell.run("podman exec orana-2 ls /data/restored")?;

        page.run_through("Uninstall the chart", shell, kubelet)?;
        shell.run("kubectl -n orana wait --for=delete --timeout=5m pod -l statefulset.kubernetes.io/pod-name")?;
        shell.run("helm install orana deploy/helm/orana -n orana -f values.yaml")?;
        api.wait_for_rollout()?;
        ensure!(generated_secrets(api)? == generated, "a Secret has changed");

        // The old CA signs the new name, so the reader's `ca.pem` stays valid.
        shell.run(&format!(
            "{UPGRADE} --set 'tls.extraNames={{lb.example.com}},settings.log-format=json'"
        ))?;
        api.wait_for_rollout()?;
        let address = kubelet.addresses()[0];
        shell.run(&format!(
            "curl -fsS --cacert ca.pem --resolve lb.example.com:7710:{address} https://lb.example.com:7710/health/live"
        ))?;
        page.finish()
    })
}

#[tier(interop)]
fn one_member_with_given_secrets_and_only_tls_grows_to_three() -> Result<()> {
    run_in_kubernetes("deploy-given-secrets", |api, kubelet| {
        let shell = &api.shell;
        let values = "image: orana
members: 1
settings: {zookeeper-tls: required, http-tls: required, max-state-bytes: 100000000, reconfig: false}
administrator: {existingSecret: password}
tls: {existingSecret: certificate}
spread: {nodes: preferred, zones: required}
clientAddresses: false";
        fs::write(shell.directory.join("values.yaml"), values)?;
        shell.run(
            "kubectl create namespace orana
             kubectl label namespace orana pod-security.kubernetes.io/enforce=restricted
             orana certificate create --for orana --out own
             kubectl -n orana create secret generic certificate --from-file=tls.crt=own/orana/certificate.pem \
               --from-file=tls.key=own/orana/key.pem --from-file=ca.crt=own/orana/ca.pem
             kubectl -n orana create secret generic password --from-literal=password=my-own-password
             helm install orana deploy/helm/orana -n orana -f values.yaml",
        )?;
        shell.expect_rejection("kubectl -n orana get secret orana-authority", "not found")?;
        api.wait_for_rollout()?;
        kubelet.open_tunnel()?;
        wait_for_administrator(shell, kubelet.addresses()[0])?;
        shell.run(
            "ORANA_PASSWORD=my-own-password orana login https://localhost:7710 --ca own/orana/ca.pem --user admin",
        )?;
        shell.run("orana user create shop --role client")?;

        shell.run(&format!("{UPGRADE} --set members=3"))?;
        api.wait_for_rollout()?;
        eventually(TIMEOUT, || {
            let members = shell.run("orana cluster")?;
            ensure!(members.matches("follower").count() == 2, "{members}");
            Ok(())
        })?;
        ensure!(shell.run("orana users")?.contains("shop"));
        let address = kubelet.addresses()[2];
        check_anonymous_https_is_rejected(shell, address)?;
        let in_plain_text = format!("orana services --registry zookeeper://{address}:2181");
        shell.expect_rejection(&in_plain_text, "add `ssl-enabled=true`")
    })
}

#[tier(interop)]
fn the_chart_passes_the_lint_and_rejects_wrong_values() {
    run_scenario("deploy-values", 0, |scenario| {
        let shell = ReaderShell::new(scenario.dir(), &[("kubernetes-helm", "helm")])?;
        for values in [
            "members=1",
            "members=5",
            "kubernetes.followPods=true,kubernetes.readinessGate=true",
            "restore.file=a,restore.identitySecret=b",
        ] {
            shell.run(&format!(
                "helm lint --strict deploy/helm/orana --set image=orana,{values}"
            ))?;
        }
        for (values, reason) in [
            ("image=", "`image` is empty"),
            ("members=2", "members"),
            ("replicas=3", "replicas"),
            ("settings.http-tls=off", "http-tls"),
            ("settings.peers=a:1", "the chart sets `peers` itself"),
            ("settings.client-certificates=required", "have no client certificate"),
            ("tls.existingSecret=a,tls.extraNames={b}", "cannot add names"),
            ("serviceMonitor.enabled=true", "needs a login"),
            ("kubernetes.readinessGate=true", "needs `kubernetes.followPods=true`"),
            ("restore.file=a,restore.member=3", "is not a member"),
        ] {
            let command = format!("helm template orana deploy/helm/orana --set image=orana --set '{values}'");
            shell.expect_rejection(&command, reason)?;
        }
        let rendered =
            shell.run("helm template orana deploy/helm/orana --set image=orana,settings.dubbo=0.0.0.0:9090")?;
        for opened in ["- port: 9090", "{name: dubbo, port: 9090,"] {
            ensure!(rendered.contains(opened), "`{opened}` is missing in {rendered}");
        }
        let chart = fs::read_to_string(paths::repository().join("deploy/helm/orana/Chart.yaml"))?;
        ensure!(
            chart.contains(concat!("appVersion: \"", env!("CARGO_PKG_VERSION"), "\"")),
            "{chart}"
        );
        Ok(())
    });
}

/// Creates configs in `group` through all members while `operation` runs. Then each member must have the acknowledged ones.
fn check_no_write_is_lost(
    shell: &ReaderShell,
    kubelet: &Kubelet<'_>,
    group: &str,
    operation: impl FnOnce() -> Result<()>,
) -> Result<()> {
    let token = shell.run(&format!("orana service-account create {group} --role operator"))?;
    let request = |address: Ipv4Addr, number: usize, options: &[&str]| {
        let mut curl = Command::new("curl");
        curl.args(["-fsSk", "-m", "5", "-u", &format!("{group}:{}", token.trim())]);
        curl.arg(format!(
            "https://{address}:8848/nacos/v1/cs/configs?group={group}&dataId={number}"
        ));
        output_of(curl.args(options))
    };
    let is_done = AtomicBool::new(false);
    let write = || {
        let mut acknowledged = Vec::new();
        for number in (0..).take_while(|_| !is_done.load(Ordering::Relaxed)) {
            let addresses = kubelet.addresses();
            if request(addresses[number % addresses.len()], number, &["-d", "content=kept"]).is_ok() {
                acknowledged.push(number);
            }
            thread::sleep(Duration::from_millis(200));
        }
        acknowledged
    };
    let acknowledged = thread::scope(|scope| {
        let writer = scope.spawn(write);
        let outcome = operation();
        is_done.store(true, Ordering::Relaxed);
        outcome.and(writer.join().ok().context("the writer has panicked"))
    })?;
    ensure!(!acknowledged.is_empty(), "no write has succeeded");
    for address in kubelet.addresses() {
        for number in &acknowledged {
            ensure!(request(address, *number, &[])? == "kept");
        }
    }
    Ok(())
}

fn generated_secrets(api: &ApiServer) -> Result<Vec<Value>> {
    let read = |name| Ok(api.get(RELEASE, &format!("secret/orana-{name}"))?["data"].clone());
    ["authority", "tls", "admin"].into_iter().map(read).collect()
}

/// Nothing enforces these objects here, so the test compares them with the pods.
fn check_selectors_and_ports(api: &ApiServer) -> Result<()> {
    let set = api.get(RELEASE, "statefulset/orana")?;
    let template = &set["spec"]["template"];
    let budget = api.get(RELEASE, "poddisruptionbudget/orana")?;
    let policy = api.get(RELEASE, "networkpolicy/orana")?;
    let of_members = &policy["spec"]["ingress"][0];
    let other_nodes =
        &template["spec"]["affinity"]["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"];
    for selector in [
        &budget["spec"]["selector"],
        &policy["spec"]["podSelector"],
        &of_members["from"][0]["podSelector"],
        &other_nodes[0]["labelSelector"],
        &template["spec"]["topologySpreadConstraints"][0]["labelSelector"],
    ] {
        ensure!(
            selects(&selector["matchLabels"], &template["metadata"]["labels"]),
            "{selector}"
        );
    }
    for service in list(&api.get(RELEASE, "services")?["items"]) {
        ensure!(selects(&service["spec"]["selector"], &template["metadata"]["labels"]));
        for port in list(&service["spec"]["ports"]) {
            ensure!(port["port"] == port_number(template, &port["targetPort"])?, "{port}");
        }
    }
    let admits = |rule: &Value, number: &Value| list(&rule["ports"]).iter().any(|port| port["port"] == *number);
    for port in list(&template["spec"]["containers"][0]["ports"]) {
        let is_peer = port["name"] == "peer";
        ensure!(admits(of_members, &port["containerPort"]) == is_peer, "{port}");
        ensure!(
            admits(&policy["spec"]["ingress"][1], &port["containerPort"]) != is_peer,
            "{port}"
        );
    }
    Ok(())
}

fn scrape_as_the_monitor_says(api: &ApiServer, kubelet: &Kubelet<'_>) -> Result<()> {
    let monitor = api.get(RELEASE, "servicemonitor/orana")?;
    let services = api.get(RELEASE, "services")?;
    let is_selected = |service: &&Value| {
        selects(
            &monitor["spec"]["selector"]["matchLabels"],
            &service["metadata"]["labels"],
        )
    };
    ensure!(
        list(&services["items"]).iter().filter(is_selected).count() == 1,
        "each member is one target"
    );

    let endpoint = &monitor["spec"]["endpoints"][0];
    let port = port_number(
        &api.get(RELEASE, "statefulset/orana")?["spec"]["template"],
        &endpoint["port"],
    )?;
    let token = api.secret_value(RELEASE, &endpoint["authorization"]["credentials"])?;
    let ca = api.secret_value(RELEASE, &endpoint["tlsConfig"]["ca"]["secret"])?;
    fs::write(api.shell.directory.join("monitor.pem"), ca)?;
    let name = text(&endpoint["tlsConfig"]["serverName"])?;
    let url = format!(
        "{}://{name}:{port}{}",
        text(&endpoint["scheme"])?,
        text(&endpoint["path"])?
    );
    for address in kubelet.addresses() {
        let metrics = api.shell.run(&format!(
            "curl -fsS --cacert monitor.pem --resolve {name}:{port}:{address} -H 'Authorization: Bearer {token}' {url}"
        ))?;
        ensure!(metrics.contains("orana_leader"), "{metrics}");
    }
    Ok(())
}
