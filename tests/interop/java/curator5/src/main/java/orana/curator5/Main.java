// The scenarios for Curator's framework and recipes.
package orana.curator5;

import orana.stage.ScenarioRunner;

public final class Main {
    private Main() {}

    public static void main(String[] args) throws InterruptedException {
        ScenarioRunner stage = new ScenarioRunner(args);
        PersistenceScenarios.on(stage);
        LeaderScenarios.on(stage);
        LockScenarios.on(stage);
        CacheScenarios.on(stage);
        DiscoveryScenarios.on(stage);
        FrameworkScenarios.on(stage);
        stage.run();
    }
}
