package peer;

import java.util.LinkedHashMap;
import java.util.Map;

/** What a run is told as NAME=VALUE, over the defaults of its case. */
final class Options {
    private final Map<String, String> values = new LinkedHashMap<>();

    /** The defaults come as name, value, name, value. */
    Options(String... defaults) {
        for (int i = 0; i < defaults.length; i += 2) {
            add(defaults[i], defaults[i + 1]);
        }
    }

    /** Makes a name known, with its default. */
    Options add(String name, String value) {
        values.put(name, value);
        return this;
    }

    /** Takes NAME=VALUE; only names with a default are known. */
    void set(String option) {
        String[] parts = option.split("=", 2);
        if (parts.length != 2 || !values.containsKey(parts[0])) {
            throw new IllegalArgumentException(option + ": an option is NAME=VALUE, with a NAME of " + values.keySet());
        }
        values.put(parts[0], parts[1]);
    }

    String text(String name) {
        return values.get(name);
    }

    long number(String name) {
        return Long.parseLong(values.get(name));
    }

    Map<String, String> all() {
        return values;
    }

    /** Flink's settings for a cluster and its jobs. */
    Map<String, String> settings() {
        Map<String, String> s = new LinkedHashMap<>(Map.of(
                "jobmanager.memory.process.size", "1600m",
                "taskmanager.memory.process.size", text("memory"),
                "state.backend.type", text("state"),
                "parallelism.default", values.getOrDefault("parallelism", "1"),
                "pipeline.object-reuse", values.getOrDefault("reuse", "true"),
                "execution.buffer-timeout.interval", values.getOrDefault("timeout", "100ms"),
                "table.exec.mini-batch.enabled", "true",
                "table.exec.mini-batch.allow-latency", "2s",
                "table.exec.mini-batch.size", "50000",
                "table.optimizer.distinct-agg.split.enabled", "true"));
        long interval = Math.round(1000 * Double.parseDouble(text("epoch")));
        if (interval > 0) {
            s.put("execution.checkpointing.interval", interval + "ms");
            s.put("execution.checkpointing.mode", "EXACTLY_ONCE");
            s.put("execution.checkpointing.incremental", "true");
            // Without this the end waits for the next epoch.
            s.put("execution.checkpointing.checkpoints-after-tasks-finish.enabled", "false");
        }
        return s;
    }
}
