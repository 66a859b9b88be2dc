//! What existing Nacos deployments and their setup scripts rely on, besides instances and configs.

use anyhow::ensure;
use orana_tests::admin_client::{AdminClient, PASSWORD, USER};
use orana_tests::frontends::FrontendCluster;
use orana_tests::{run_scenario, tier};

#[tier(basic)]
fn a_custom_context_path_has_the_same_routes_probes_and_permissions() {
    run_scenario("nacos-context-path", 0, |scenario| {
        for (setting, prefix) in [("/", ""), ("/tools/registry", "/tools/registry")] {
            let settings = [("nacos-context-path", setting), ("anonymous", "none")];
            let mut cluster = FrontendCluster::start(scenario, 1, &settings)?;
            let root = AdminClient::set_up_with_user(cluster.members.server(0))?;
            let nacos = AdminClient::new(cluster.ports[0].nacos);
            let login = format!("username={USER}&password={PASSWORD}");
            let config = "v1/cs/configs?group=G&dataId=a";
            nacos.expect(200, &format!("GET {prefix}/v1/console/health/readiness"), "")?;
            nacos.expect(200, &format!("POST {prefix}/v1/auth/login"), &login)?;
            nacos.expect(200, &format!("POST {prefix}/{config}&content=one"), &login)?;
            nacos.expect(403, &format!("GET {prefix}/{config}"), "")?;
            ensure!(nacos.expect(200, &format!("GET /nacos/{config}&{login}"), "")? == "one");
            root.get("configs/public/G/a")?;
        }
        Ok(())
    });
}
