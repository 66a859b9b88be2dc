//! The drain hook, and `docs/guides/deployments.md`, against a server of the chart.

use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use orana_tests::clients::admin_client::ensure_fields;
use orana_tests::scenario::eventually;
use orana_tests::tier;
use serde_json::{Value, json};

use super::api_server::ApiServer;
use super::kubelet::Kubelet;
use super::page::{ManualPage, ReaderShell};
use super::probes::wait_for_administrator;
use super::{TIMEOUT, run_isolated, texts};

/// Sends `METHOD PATH` as the administrator.
fn call(shell: &ReaderShell, line: &str, body: &str) -> Result<Value> {
    let (method, path) = line.split_once(' ').context("expected `METHOD PATH`")?;
    let response = shell.run(&format!(
        "curl -fsS --cacert ca.pem -u admin:$ORANA_PASSWORD -X {method} -d '{body}' https://localhost:7710{path}"
    ))?;
    Ok(serde_json::from_str(&response).unwrap_or(response.into()))
}

fn register(shell: &ReaderShell, service: &str, address: &str) -> Result<()> {
    let instance = json!({"service": service, "address": address, "ttl": "1h"});
    call(shell, "POST /v1/instances", &instance.to_string()).map(drop)
}

fn is_listed(shell: &ReaderShell, service: &str, address: &str) -> Result<bool> {
    let instances = call(shell, &format!("GET /v1/instances/{service}"), "")?;
    Ok(instances.to_string().contains(address))
}

#[tier(interop)]
fn the_guide_about_deployments_works() -> Result<()> {
    run_isolated("deploy-drain-hook", |scenario| {
        let api = ApiServer::start(scenario.dir())?;
        let shell = &api.shell;
        let mut kubelet = Kubelet::new(&api, scenario.dir());
        shell.run(
            "helm install orana deploy/helm/orana -n orana --create-namespace \
               --set image=orana,members=1,settings.drain-apply-other=3s
             kubectl create namespace shop
             kubectl -n shop create deployment shop --image=shop",
        )?;
        kubelet.roll_out()?;
        kubelet.open_tunnel()?;
        wait_for_administrator(shell, kubelet.addresses()[0])?;
        shell.run(
            "kubectl -n orana get secret orana-tls -o 'jsonpath={.data.ca\\.crt}' | base64 -d > ca.pem
             export ORANA_PASSWORD=$(kubectl -n orana get secret orana-admin -o 'jsonpath={.data.password}' | base64 -d)
             orana login https://localhost:7710 --ca ca.pem --user admin",
        )?;
        for (service, address) in [
            ("shop", "10.0.0.8:20880"),
            ("shop", "10.0.0.9:20880"),
            ("bank", "10.0.0.8:80"),
        ] {
            register(shell, service, address)?;
        }
        let mut page = ManualPage::read(
            "guides/deployments.md",
            &[("systemctl restart shop", "touch restarted")],
        )?;

        page.run_through("Drain from a deployment script", shell, &mut kubelet)?;
        shell.run("rm restarted")?;
        ensure!(!is_listed(shell, "shop", "10.0.0.9:20880")?);
        let of_bank = "ORANA_TOKEN=$(cat shop-drain.token) sh restart.sh 10.0.0.8:80";
        shell.expect_rejection(of_bank, "outside the scopes")?;
        shell.run("test ! -e restarted")?;
        // The successor is serving without a further step.
        call(shell, "DELETE /v1/instances/shop/10.0.0.9:20880", "")?;
        register(shell, "shop", "10.0.0.9:20880")?;
        eventually(TIMEOUT, || {
            is_listed(shell, "shop", "10.0.0.9:20880")?
                .then_some(())
                .context("still drained")
        })?;

        page.run_through("Drain pods in Kubernetes", shell, &mut kubelet)?;
        check_hook(&api, &kubelet)?;
        page.finish()
    })
}

/// Runs the hook of the patched Deployment in a container that has nothing but `sh` and `curl`.
fn check_hook(api: &ApiServer, kubelet: &Kubelet<'_>) -> Result<()> {
    let shell = &api.shell;
    let deployment = api.get("shop", "deployment/shop")?;
    let template = &deployment["spec"]["template"];
    let hook = texts(&template["spec"]["containers"][0]["lifecycle"]["preStop"]["exec"]["command"])?;
    let image = [
        ("sh", PathBuf::from("/bin/sh")),
        ("curl", PathBuf::from("/usr/bin/curl")),
    ];
    let mut pod = kubelet.create_container("shop", "shop-1", template, &image)?;
    let host = pod.network.address;
    for (service, port) in [("shop", 20880), ("shop", 8080), ("bank", 9090)] {
        register(shell, service, &format!("{host}:{port}"))?;
    }
    let check_is_safe = |port: u16| {
        ensure!(!is_listed(shell, "shop", &format!("{host}:{port}"))?);
        let drain = call(shell, &format!("GET /v1/drains/{host}:{port}"), "")?;
        ensure_fields(
            &drain,
            json!({"safe": true, "until_exit": true, "reason": "the pod stops"}),
        )
    };

    pod.run(&hook)?;
    check_is_safe(20880)?;

    // A rejected port fails the hook, but only after the other ports are safe.
    pod.variables.push(("DRAIN_PORTS".to_owned(), "9090 8080".to_owned()));
    let rejection = pod.run(&hook).err().context("the hook has drained a neighbour")?;
    ensure!(rejection.to_string().contains("outside the scopes"), "{rejection}");
    check_is_safe(8080)?;
    ensure!(is_listed(shell, "bank", &format!("{host}:9090"))?);

    pod.variables
        .push(("DRAIN_SERVER".to_owned(), "https://orana.orana.svc:1".to_owned()));
    pod.variables.push(("DRAIN_TIMEOUT".to_owned(), "3".to_owned()));
    ensure!(pod.run(&hook).is_err(), "the hook succeeds without a server");
    Ok(())
}
