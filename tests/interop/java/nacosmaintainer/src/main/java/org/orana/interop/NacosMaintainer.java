package org.orana.interop;

import com.alibaba.nacos.api.config.model.ConfigCloneInfo;
import com.alibaba.nacos.api.config.model.SameConfigPolicy;
import com.alibaba.nacos.api.exception.NacosException;
import com.alibaba.nacos.api.naming.pojo.Instance;
import com.alibaba.nacos.api.naming.pojo.Service;
import com.alibaba.nacos.api.naming.pojo.healthcheck.AbstractHealthChecker;
import com.alibaba.nacos.api.naming.pojo.maintainer.ClusterInfo;
import com.alibaba.nacos.maintainer.client.config.ConfigMaintainerFactory;
import com.alibaba.nacos.maintainer.client.config.ConfigMaintainerService;
import com.alibaba.nacos.maintainer.client.naming.NamingMaintainerFactory;
import com.alibaba.nacos.maintainer.client.naming.NamingMaintainerService;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Properties;

/** Arguments: HOST:PORT, user, password. Prints `OUTCOME passed`, or the first failure. */
public final class NacosMaintainer {
    private interface Call {
        void run() throws NacosException;
    }

    public static void main(String[] arguments) {
        Properties properties = new Properties();
        properties.putAll(Map.of("serverAddr", arguments[0], "username", arguments[1], "password", arguments[2]));
        try {
            ConfigMaintainerService configs = ConfigMaintainerFactory.createConfigMaintainerService(properties);
            manageNamespaces(configs);
            manageConfigurations(configs);
            NamingMaintainerService naming = NamingMaintainerFactory.createNamingMaintainerService(properties);
            manageServices(naming);
            manageInstances(naming);
            expect(List.of(arguments[0] + " UP"),
                configs.listClusterNodes("", "").stream().map(node -> node.getAddress() + " " + node.getState()).toList());
            expect(0, configs.listClusterNodes("", "DOWN").size());
            expectStatus(501, configs::getIdGenerators);
            System.out.println("OUTCOME passed");
        } catch (Throwable failure) {
            failure.printStackTrace();
            System.out.println("OUTCOME " + failure);
        }
        System.exit(0);
    }

    private static void expect(Object expected, Object actual) {
        if (!Objects.equals(expected, actual)) {
            int line = new Throwable().getStackTrace()[1].getLineNumber();
            throw new AssertionError("line " + line + ": expected " + expected + ", got " + actual);
        }
    }

    private static void expectStatus(int status, Call call) {
        try {
            call.run();
        } catch (NacosException refusal) {
            expect(status, refusal.getErrCode());
            return;
        }
        throw new AssertionError("expected the status " + status);
    }

    private static void manageNamespaces(ConfigMaintainerService server) throws NacosException {
        expect(true, server.liveness() && server.readiness());
        expect("standalone", server.getServerState().get("startup_mode"));
        expect(true, server.createNamespace("dev", "development", null));
        expect(true, server.createNamespace("gone", "gone", null));
        expect(true, server.updateNamespace("dev", "开发环境", "for tries"));
        expect(true, server.deleteNamespace("gone"));
        expect("开发环境", server.getNamespace("dev").getNamespaceShowName());
        expect("public", server.getNamespace("public").getNamespace());
        expect(List.of("public", "dev"), server.getNamespaceList().stream().map(one -> one.getNamespace()).toList());
        expect(true, server.checkNamespaceIdExist("dev"));
        expect(false, server.checkNamespaceIdExist("gone"));
        expectStatus(404, () -> server.getNamespace("gone"));
    }

    private static void manageConfigurations(ConfigMaintainerService server) throws NacosException {
        for (String text : List.of("a: 1", "a: 2")) {
            expect(true, server.publishConfig("shop.yaml", "SHOP", "public", text, "shop", null, "edge", "d", "yaml"));
        }
        expect(true, server.publishConfig("other", "SHOP", "public", "text"));
        expect("edge", server.getConfig("shop.yaml", "SHOP").getConfigTags());
        expect(true, server.updateConfigMetadata("shop.yaml", "SHOP", "public", "limits", "core"));
        var config = server.getConfig("shop.yaml", "SHOP");
        expect(List.of("a: 2", "yaml", "shop", "limits", "root"),
            List.of(config.getContent(), config.getType(), config.getAppName(), config.getDesc(), config.getCreateUser()));
        expect(2, server.listConfigs("public").getTotalCount());
        expect(2, server.getConfigListByNamespace("public").size());
        expect(config.getId(), server.searchConfigs("hop", "", "public").getPageItems().get(0).getId());
        expect(1, server.searchConfigByDetails("", "", "public", "blur", "*a: 2*", "", "", "", 1, 1000).getTotalCount());
        expect(Map.of(), server.getListeners("shop.yaml", "SHOP").getListenersStatus());

        var history = server.listConfigHistory("shop.yaml", "SHOP", "public", 1, 10).getPageItems();
        expect(3, history.size());
        expect("a: 1", server.getConfigHistoryInfo("shop.yaml", "SHOP", "public", history.get(2).getId()).getContent());
        expect("a: 2", server.getPreviousConfigHistoryInfo("shop.yaml", "SHOP", "public", config.getId()).getContent());

        expect(true, server.publishBetaConfig("shop.yaml", "SHOP", "public", "a: 3", null, null, null, null, "yaml", "127.0.0.1"));
        expect("a: 3", server.queryBeta("shop.yaml", "SHOP").getContent());
        expect("a: 2", server.getConfig("shop.yaml", "SHOP").getContent());
        expect(true, server.stopBeta("shop.yaml", "SHOP"));
        expectStatus(404, () -> server.queryBeta("shop.yaml", "SHOP"));

        ConfigCloneInfo copy = new ConfigCloneInfo();
        copy.setConfigId(config.getId());
        copy.setTargetDataId("copy.yaml");
        expect(1, server.cloneConfig("dev", List.of(copy), "root", SameConfigPolicy.ABORT).get("succCount"));
        expect(true, server.deleteConfigs(List.of(config.getId())));
        expect(true, server.deleteConfig("other", "SHOP"));
        expect(0, server.listConfigs("public").getTotalCount());
        expectStatus(404, () -> server.getConfig("shop.yaml", "SHOP"));
    }

    private static Service service(String name) {
        Service service = new Service();
        service.setNamespaceId("dev");
        service.setGroupName("DEFAULT_GROUP");
        service.setName(name);
        return service;
    }

    private static void manageServices(NamingMaintainerService server) throws NacosException {
        Service shop = service("shop");
        expect("ok", server.createService(shop));
        expect("ok", server.createService(service("gone")));
        shop.setProtectThreshold(0.5f);
        shop.setMetadata(Map.of("team", "a"));
        expect("ok", server.updateService(shop));
        ClusterInfo cluster = new ClusterInfo();
        cluster.setClusterName("DEFAULT");
        cluster.setHealthChecker(new AbstractHealthChecker.None());
        cluster.setMetadata(Map.of());
        expect("ok", server.updateCluster(shop, cluster));
        var details = server.getServiceDetail(shop);
        expect(0.5f, details.getProtectThreshold());
        expect(Map.of("team", "a"), details.getMetadata());
        expect("NONE", details.getClusterMap().get("DEFAULT").getHealthChecker().getType());
        expect(2, server.listServices("dev", "", "", false, 1, 1000).getTotalCount());
        expect("ok", server.removeService(service("gone")));
        expect(0, server.getSubscribers(shop, 1, 10, true).getTotalCount());
        expect("UP", server.getMetrics(true).getStatus());
    }

    private static Instance instance(int port) {
        Instance instance = new Instance();
        instance.setIp("127.0.0.1");
        instance.setPort(port);
        instance.setEphemeral(false);
        return instance;
    }

    private static void manageInstances(NamingMaintainerService server) throws NacosException {
        Service shop = service("shop");
        Instance first = instance(1);
        expect("ok", server.registerInstance(shop, first));
        expect("ok", server.registerInstance(shop, instance(2)));
        first.setWeight(2.5);
        expect("ok", server.updateInstance(shop, first));
        first.setEnabled(false);
        expect("ok", server.partialUpdateInstance(shop, first));
        expect(1, server.batchUpdateInstanceMetadata(shop, List.of(first), Map.of("a", "1", "b", "2")).getUpdated().size());
        expect(1, server.batchDeleteInstanceMetadata(shop, List.of(first), Map.of("a", "1")).getUpdated().size());
        Instance found = server.getInstanceDetail(shop, first);
        // Orana copies an operator's weight to the metadata, where Spring's weighted load balancer reads it.
        Map<String, String> metadata = Map.of("b", "2", "weight", "250", "orana.weight-is-copy", "true");
        expect(List.of(2.5, false, metadata), List.of(found.getWeight(), found.isEnabled(), found.getMetadata()));

        first.setHealthy(false);
        expect("ok", server.updateInstanceHealthStatus(shop, first));
        expect(2, server.listInstances(shop, "", false).size());
        expect(2, server.listInstances(shop, "", true).get(0).getPort());
        expect(1, server.listServices("dev").getPageItems().get(0).getHealthyInstanceCount());
        expect(2, server.listServicesWithDetail("dev").getPageItems().get(0).getClusterMap().get("DEFAULT").getHosts().size());
        expect("ok", server.deregisterInstance(shop, first));
        expectStatus(404, () -> server.getInstanceDetail(shop, first));
    }
}
