package org.orana.interop.simple;

import java.util.HashMap;
import java.util.Map;
import org.apache.dubbo.common.utils.NetUtils;
import org.apache.dubbo.config.ApplicationConfig;
import org.apache.dubbo.config.ReferenceConfig;

/**
 * Calls a {@link CallbackService}. Arguments: {@code PORT [GROUP]}. Commands: {@code WATCH WORDS} and {@code
 * FORGET}. Prints the received callbacks.
 */
public final class CallbackConsumer {
    private CallbackConsumer() {}

    public static void main(String[] args) throws Exception {
        Loopback.advertise(NetUtils.class);
        ApplicationConfig application = new ApplicationConfig("caller");
        application.setQosEnable(false);
        ReferenceConfig<CallbackService> reference = new ReferenceConfig<>();
        reference.setApplication(application);
        reference.setInterface(CallbackService.class);
        reference.setUrl("dubbo://127.0.0.1:" + args[0]);
        reference.setTimeout(20_000);
        reference.setRetries(0);
        if (args.length > 1) {
            reference.setGroup(args[1]);
        }
        Map<String, String> parameters = new HashMap<>();
        parameters.put("watch.1.callback", "true");
        parameters.put("forget.1.callback", "false");
        parameters.put("callbacks", "2");
        reference.setParameters(parameters);
        CallbackService teller = reference.get();
        CallbackService.Listener listener = new Heard();
        LineProtocol.printLine("READY");
        LineProtocol.listen(line -> {
            try {
                if (line.startsWith("WATCH ")) {
                    LineProtocol.printLine("ANSWER " + teller.watch(line.substring(6), listener));
                } else {
                    teller.forget("", listener);
                    LineProtocol.printLine("ANSWER forgotten");
                }
            } catch (RuntimeException e) {
                LineProtocol.printLine("ANSWER " + String.valueOf(e).replace('\n', ' '));
            }
        });
    }

    private static final class Heard implements CallbackService.Listener {
        @Override
        public String onWords(String words) {
            LineProtocol.printLine("TOLD " + words);
            return "heard " + words;
        }
    }
}
