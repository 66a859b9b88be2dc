// The scenarios for all versions of the ZooKeeper client.
package orana.zkclient;

import orana.stage.ScenarioRunner;

public final class ClientScenarios {
    private ClientScenarios() {}

    public static void on(ScenarioRunner stage) {
        // The slow scenarios start first. They wait for periodic work of the server.
        NodeScenarios.on(stage);
        SessionScenarios.on(stage);
        AclScenarios.on(stage);
        WatchScenarios.on(stage);
        TransactionScenarios.on(stage);
        PipelineScenarios.on(stage);
    }
}
