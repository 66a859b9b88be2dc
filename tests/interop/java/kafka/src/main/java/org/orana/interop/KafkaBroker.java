package org.orana.interop;

import java.io.OutputStream;
import java.util.Properties;
import kafka.server.KafkaConfig;
import kafka.server.KafkaServer;
import org.apache.kafka.common.utils.Time;
import scala.Option;

/** A broker of Kafka. Each argument is a line of its <code>server.properties</code>. Prints <code>READY</code>. */
public class KafkaBroker {
    public static void main(String[] arguments) throws Exception {
        var settings = new Properties();
        for (String argument : arguments) {
            String[] keyAndValue = argument.split("=", 2);
            settings.put(keyAndValue[0], keyAndValue[1]);
        }
        var broker = new KafkaServer(KafkaConfig.fromProps(settings, false), Time.SYSTEM, Option.empty(), false);
        try {
            broker.startup();
        } catch (Exception failure) {
            failure.printStackTrace();
            System.exit(1);
        }
        System.out.println("READY");
        System.in.transferTo(OutputStream.nullOutputStream());
        broker.shutdown();
        System.exit(0);
    }
}
