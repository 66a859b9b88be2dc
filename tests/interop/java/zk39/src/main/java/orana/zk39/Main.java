// The ZooKeeper client 3.9: all scenarios of the client, and those for features since 3.9.
package orana.zk39;

import orana.stage.ScenarioRunner;
import orana.zkclient.ClientScenarios;

public final class Main {
    private Main() {}

    public static void main(String[] args) throws InterruptedException {
        ScenarioRunner stage = new ScenarioRunner(args);
        ClientScenarios.on(stage);
        Version39Scenarios.on(stage);
        stage.run();
    }
}
