package org.orana.interop;

import java.util.Scanner;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.stream.Collectors;
import org.apache.shardingsphere.elasticjob.api.JobConfiguration;
import org.apache.shardingsphere.elasticjob.infra.env.IpUtils;
import org.apache.shardingsphere.elasticjob.lite.api.bootstrap.impl.ScheduleJobBootstrap;
import org.apache.shardingsphere.elasticjob.reg.zookeeper.ZookeeperConfiguration;
import org.apache.shardingsphere.elasticjob.reg.zookeeper.ZookeeperRegistryCenter;
import org.apache.shardingsphere.elasticjob.simple.job.SimpleJob;

/**
 * A worker of the job <code>/jobs/billing</code>, which runs each second. The arguments are the address of ZooKeeper
 * and the number of shards. For each line, it prints <code>RAN</code> and the shards that it ran since the last one.
 */
public class JobWorker {
    private static final int SESSION_TIMEOUT_MS = 20_000;

    public static void main(String[] arguments) throws ReflectiveOperationException, InterruptedException {
        // ElasticJob refuses the address of the loopback device as its own.
        var ownAddress = IpUtils.class.getDeclaredField("cachedIpAddress");
        ownAddress.setAccessible(true);
        ownAddress.set(null, "127.0.0.1");

        var zookeeper = new ZookeeperConfiguration(arguments[0], "jobs");
        zookeeper.setSessionTimeoutMilliseconds(SESSION_TIMEOUT_MS);
        zookeeper.setMaxRetries(20);
        var registry = new ZookeeperRegistryCenter(zookeeper);
        registry.init();

        var ran = new ConcurrentSkipListSet<Integer>();
        // No lambda, whose class has another name in each process. ElasticJob compares the names.
        SimpleJob job = new SimpleJob() {
            @Override
            public void execute(org.apache.shardingsphere.elasticjob.api.ShardingContext context) {
                ran.add(context.getShardingItem());
            }
        };
        var settings = JobConfiguration.newBuilder("billing", Integer.parseInt(arguments[1])).cron("* * * * * ?");
        var scheduler = new ScheduleJobBootstrap(registry, job, settings.build());
        scheduler.schedule();
        // ElasticJob overlooks a worker that registers while the leader is assigning shards. Once that is over, another
        // write to the server's node makes the leader's watch request a new assignment.
        Thread.sleep(3_000);
        registry.persist("/billing/servers/127.0.0.1", "ENABLED");
        System.out.println("READY");
        for (var input = new Scanner(System.in); input.hasNextLine(); input.nextLine()) {
            var shards = ran.stream().filter(ran::remove).map(String::valueOf);
            System.out.println("RAN " + shards.collect(Collectors.joining(" ")));
        }
        scheduler.shutdown();
        registry.close();
        System.exit(0);
    }
}
