package org.orana.interop;

import com.alibaba.csp.sentinel.SphO;
import com.alibaba.csp.sentinel.datasource.Converter;
import com.alibaba.csp.sentinel.datasource.ReadableDataSource;
import com.alibaba.csp.sentinel.datasource.nacos.NacosDataSource;
import com.alibaba.csp.sentinel.datasource.zookeeper.ZookeeperDataSource;
import com.alibaba.csp.sentinel.slots.block.flow.FlowRule;
import com.alibaba.csp.sentinel.slots.block.flow.FlowRuleManager;
import com.google.gson.Gson;
import java.util.List;
import java.util.Scanner;

/**
 * An application whose flow rules come from <code>zookeeper ADDRESS PATH</code> or from <code>nacos ADDRESS GROUP
 * KEY</code>. For each line with the name of a resource, it prints <code>CALL passed</code> or <code>CALL
 * blocked</code>.
 */
public class GuardedApplication {
    public static void main(String[] arguments) {
        Converter<String, List<FlowRule>> parser = text -> {
            FlowRule[] rules = new Gson().fromJson(text, FlowRule[].class);
            return rules == null ? List.of() : List.of(rules);
        };
        ReadableDataSource<String, List<FlowRule>> source = arguments[0].equals("zookeeper")
                ? new ZookeeperDataSource<>(arguments[1], arguments[2], parser)
                : new NacosDataSource<>(arguments[1], arguments[2], arguments[3], parser);
        FlowRuleManager.register2Property(source.getProperty());
        System.out.println("READY");
        for (var input = new Scanner(System.in); input.hasNextLine(); ) {
            boolean passed = SphO.entry(input.nextLine());
            if (passed) {
                SphO.exit();
            }
            System.out.println(passed ? "CALL passed" : "CALL blocked");
        }
        System.exit(0);
    }
}
