package org.orana.interop;

import com.alibaba.nacos.api.NacosFactory;
import com.alibaba.nacos.api.config.ConfigService;
import com.alibaba.nacos.api.config.listener.Listener;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.lang.reflect.Method;
import java.util.Properties;
import java.util.concurrent.Executor;

/**
 * A peer with the configuration client of Nacos. A test sends commands, and the program prints the results. The Go and
 * the Python client have the same ones:
 *
 * <pre>
 * ADDRESS [namespace=ID]
 *
 * PUBLISH ID GROUP TEXT         PUBLISHED true
 * REPLACE ID GROUP TEXT MD5     PUBLISHED true, or false if the current text has another checksum
 * GET ID GROUP                  TEXT VALUE, without a value if there is no text
 * REMOVE ID GROUP               REMOVED true
 * LISTEN ID GROUP               LISTENING, and CHANGED ID GROUP TEXT on changes
 * </pre>
 */
public final class NacosConfigPeer {
    private static final long TIMEOUT_MS = 5_000;

    private final ConfigService configs;

    private NacosConfigPeer(ConfigService configs) {
        this.configs = configs;
    }

    public static void main(String[] arguments) throws Exception {
        Properties properties = new Properties();
        properties.put("serverAddr", arguments[0]);
        for (int i = 1; i < arguments.length; i++) {
            String[] option = arguments[i].split("=", 2);
            properties.put(option[0], option[1]);
        }
        NacosConfigPeer peer = new NacosConfigPeer(NacosFactory.createConfigService(properties));
        say("READY");
        BufferedReader commands = new BufferedReader(new InputStreamReader(System.in));
        for (String line = commands.readLine(); line != null; line = commands.readLine()) {
            String[] words = line.split(" ");
            try {
                peer.execute(words[0], words[1], words[2], words);
            } catch (Exception failure) {
                say("ERROR " + failure);
            }
        }
        // Threads of the client would go on.
        Runtime.getRuntime().halt(0);
    }

    private void execute(String command, String id, String group, String[] words) throws Exception {
        switch (command) {
            case "PUBLISH":
                say("PUBLISHED " + configs.publishConfig(id, group, words[3]));
                break;
            case "REPLACE":
                // The client 1.4 lacks this method.
                Class<?>[] types = {String.class, String.class, String.class, String.class};
                Method replace = ConfigService.class.getMethod("publishConfigCas", types);
                say("PUBLISHED " + replace.invoke(configs, id, group, words[3], words[4]));
                break;
            case "GET":
                say("TEXT " + text(configs.getConfig(id, group, TIMEOUT_MS)));
                break;
            case "REMOVE":
                say("REMOVED " + configs.removeConfig(id, group));
                break;
            case "LISTEN":
                configs.addListener(id, group, new Listener() {
                    @Override
                    public Executor getExecutor() {
                        return null;
                    }

                    @Override
                    public void receiveConfigInfo(String text) {
                        say("CHANGED " + id + " " + group + " " + text(text));
                    }
                });
                say("LISTENING");
                break;
            default:
                say("ERROR unknown command " + command);
        }
    }

    private static String text(String text) {
        return text == null ? "" : text;
    }

    private static synchronized void say(String line) {
        System.out.println(line);
        System.out.flush();
    }
}
