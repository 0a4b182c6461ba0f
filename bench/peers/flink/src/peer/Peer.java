package peer;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.apache.flink.runtime.util.EnvironmentInformation;
import org.apache.flink.shaded.jackson2.com.fasterxml.jackson.databind.ObjectMapper;

/**
 * Runs one case on a cluster that it starts and ends, and prints a line of JSON with the names that
 * `weir bench -o json` has.
 */
public final class Peer {
    private static final String QUERY = "q\\d+";

    private Peer() {}

    /** Takes the case, the number of events, and options as NAME=VALUE. */
    public static void main(String[] args) throws IOException {
        Path dir = Files.createTempDirectory("flink-peer-");
        int code = 0;
        try {
            Map<String, Object> result = new LinkedHashMap<>();
            Options o = options(args[0]);
            List.of(args).subList(2, args.length).forEach(o::set);
            result.put("case", args[0].matches(QUERY) ? "nexmark" : args[0]);
            if (args[0].matches(QUERY)) {
                result.put("query", args[0]);
            }
            measure(dir, args[0], Long.parseLong(args[1]), o, result);
            result.put("versions", Map.of("Flink", EnvironmentInformation.getVersion(), "Java", System.getProperty("java.version")));
            o.all().keySet().removeIf(name -> name.startsWith("broker")); // These differ in each run.
            result.put("settings", o.all());
            System.out.println(new ObjectMapper().writeValueAsString(result));
        } catch (IllegalArgumentException e) {
            System.err.println("flink: " + e.getMessage());
            code = 2;
        } catch (Exception e) {
            e.printStackTrace();
            System.err.println("flink: " + e + "; the logs are in " + dir);
            System.exit(1);
        }
        try (Stream<Path> files = Files.walk(dir)) {
            files.sorted(Comparator.reverseOrder()).forEach(f -> f.toFile().delete());
        }
        System.exit(code); // Flink's clients leave threads behind
    }

    /** The options that a case has, with their defaults. */
    private static Options options(String name) {
        // With reuse operators do not copy what they hand on, which halves the processor time of q0.
        Options o = new Options("parallelism", "2", "memory", "4g", "warmup", "20", "state", "hashmap", "epoch", "0", "reuse", "true");
        if (name.matches(QUERY)) {
            return o.add("state", "rocksdb").add("epoch", "10").add("broker", "").add("broker-pid", "");
        }
        switch (name) {
            case "keyed", "window" -> o.add("keys", "100000");
            case "sort" -> o.add("keys", "10000000000");
            case "wordcount" -> o.add("input", "");
            case "latency" -> o.add("keys", "1000").add("rate", "10000").add("timeout", "0ms").add("warmup", "5");
            case "cluster-recovery", "cluster-rescale", "cluster-startup" -> {
                return new Options("memory", "2g", "state", "rocksdb", "epoch", "1");
            }
            default -> throw new IllegalArgumentException("there is no case " + name + "; `run` alone says which there are");
        }
        return o;
    }

    private static void measure(Path dir, String name, long events, Options o, Map<String, Object> result) throws Exception {
        Map<String, String> settings = o.settings();
        switch (name) {
            case "cluster-recovery" -> result.put("figures", Hearts.recovery(dir, settings));
            case "cluster-rescale" -> result.put("figures", Hearts.rescale(dir, settings));
            case "cluster-startup" -> result.put("figures", Hearts.startup(dir, settings));
            case "keyed" -> Speed.stream(dir, Streams.keyed(o), events, o, result);
            case "window" -> Speed.stream(dir, Streams.window(o), events, o, result);
            case "latency" -> Speed.stream(dir, Streams.latency(o), events, o, result);
            case "sort" -> Speed.batch(dir, Streams.sort(o), events, o, result);
            case "wordcount" -> Speed.batch(dir, Streams.wordcount(o), events, o, result);
            default -> {
                Path queries = Path.of(System.getProperty("peer.sql"));
                if (!Files.exists(queries.resolve(name + ".sql"))) {
                    throw new IllegalArgumentException("there is no query " + name + "; they are in " + queries);
                }
                Speed.stream(dir, new Nexmark(queries, name, dir.resolve("out"), o.text("broker")), events, o, result);
            }
        }
    }
}
