//! `docs/guides/deployments.md` and `docs/guides/kubernetes-pods.md`, against a server of the chart.

use anyhow::{Context, Result, ensure};
use orana_tests::scenario::eventually;
use orana_tests::tier;
use serde_json::{Value, json};

use super::api_server::ApiServer;
use super::page::{ManualPage, ReaderShell};
use super::probes::wait_for_administrator;
use super::{TIMEOUT, run_in_kubernetes};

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
fn the_guides_about_deployments_work() -> Result<()> {
    run_in_kubernetes("deploy-guides", |api, kubelet| {
        let shell = &api.shell;
        shell.run(
            "echo '{image: orana, members: 1, settings: {drain-apply-other: 3s}}' > values.yaml
             helm install orana deploy/helm/orana -n orana --create-namespace -f values.yaml
             kubectl create namespace shop
             kubectl -n shop create deployment shop --image=shop",
        )?;
        api.wait_for_rollout()?;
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

        page.run_through("Drain from a deployment script", shell, kubelet)?;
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

        page.finish()?;

        let mut page = ManualPage::read("guides/kubernetes-pods.md", &[])?;
        page.run_through("Prepare your applications", shell, kubelet)?;
        check_pods_are_followed(api)?;
        page.finish()
    })
}

/// Creates a pod of the patched Deployment. The server reads it with the token that the chart has given it.
fn check_pods_are_followed(api: &ApiServer) -> Result<()> {
    let shell = &api.shell;
    for (request, is_allowed) in [
        ("watch pods", true),
        ("get pods", false),
        ("patch pods", false),
        ("list secrets", false),
    ] {
        let answer = shell.run(&format!(
            "kubectl auth can-i {request} -A --as system:serviceaccount:orana:orana"
        ));
        ensure!(answer.is_ok() == is_allowed, "{request}");
    }
    let mut pod = api.get("shop", "deployment/shop")?["spec"]["template"].clone();
    pod["apiVersion"] = json!("v1");
    pod["kind"] = json!("Pod");
    pod["metadata"]["name"] = json!("shop-1");
    pod["spec"]["nodeName"] = json!("node-1");
    pod["spec"]["containers"][0]["lifecycle"]["preStop"]["sleep"]["seconds"] = json!(2);
    api.create(&pod, "-n shop")?;
    let set_status = |status: Value| {
        let patch = json!({"status": status});
        shell.run(&format!(
            "kubectl -n shop patch pod shop-1 --subresource status -p '{patch}'"
        ))
    };
    let wait_until_listed = |address, is_expected| {
        eventually(TIMEOUT, || {
            ensure!(
                is_listed(shell, "shop", address)? == is_expected,
                "{address}: expected {is_expected}"
            );
            Ok(())
        })
    };
    let addresses = ["10.0.0.7:8080", "[fd00::7]:8080"];
    set_status(json!({"phase": "Running", "podIP": "10.0.0.7", "podIPs": [{"ip": "10.0.0.7"}, {"ip": "fd00::7"}]}))?;
    for address in addresses {
        register(shell, "shop", address)?;
        wait_until_listed(address, false)?;
    }

    set_status(json!({"conditions": [{"type": "ContainersReady", "status": "True"}]}))?;
    shell.run("kubectl -n shop wait pod/shop-1 --for=condition=orana/serving --timeout=120s")?;
    ensure!(is_listed(shell, "shop", addresses[0])? && is_listed(shell, "shop", addresses[1])?);
    // A short sleep is a problem only if the service has a consumer.
    shell.wait_for(
        "curl -fsS --cacert ca.pem -u admin:$ORANA_PASSWORD 'https://localhost:7710/v1/instances/shop?wait=1s' &&
         orana problem list | grep -F 'sleep: {seconds: 8}'",
    )?;

    shell.run(
        "kubectl -n shop create --raw /api/v1/namespaces/shop/pods/shop-1/eviction -f - <<< \
        '{\"apiVersion\": \"policy/v1\", \"kind\": \"Eviction\", \"metadata\": {\"name\": \"shop-1\"}}'",
    )?;
    eventually(TIMEOUT, || {
        let events = call(shell, "GET /v1/timeline?q=shop-1", "")?.to_string();
        events.contains("pod_evicted").then_some(()).context(events)
    })?;
    check_pod_is_visible_only_with_its_instance(shell)?;
    // No kubelet has reported the pod as `Ready`, so it looks as if its node were unreachable.
    ensure!(is_listed(shell, "shop", addresses[0])?);
    set_status(json!({"conditions": [{"type": "Ready", "status": "True"}]}))?;
    addresses
        .into_iter()
        .try_for_each(|address| wait_until_listed(address, false))
}

fn check_pod_is_visible_only_with_its_instance(shell: &ReaderShell) -> Result<()> {
    for (service, is_visible) in [("shop", true), ("bank", false)] {
        let create = format!("orana service-account create {service}-viewer --role viewer --scope {service}");
        let token = shell.run(&create)?;
        for command in ["resource list node-1", "instance list", "event list", "problem list"] {
            let printed = shell.run(&format!("orana {command} -o json --token {}", token.trim()))?;
            let has_pod = printed.contains("shop-1") || printed.contains("node-1\"");
            ensure!(has_pod == is_visible, "{service}: `{command}`: {printed}");
        }
    }
    Ok(())
}
