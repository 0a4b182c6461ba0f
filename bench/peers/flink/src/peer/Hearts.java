package peer;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.flink.api.common.JobStatus;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.api.java.tuple.Tuple2;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.core.execution.JobClient;
import org.apache.flink.shaded.jackson2.com.fasterxml.jackson.databind.JsonNode;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/**
 * The cases of `weir bench` that look for how long a job on a cluster gives no result: the same job,
 * a sum for each of a million keys, 100,000 records a second and an epoch each second.
 */
final class Hearts {
    /** A time or a size, with the words of `weir bench`. */
    record Figure(String what, double value, String unit) {}

    private static final long KEYS = 1_000_000;
    private static final double RATE = 100_000;
    private static final long CALM = 4000; // ms without a change before the results are looked at

    private final Path dir;
    private final Map<String, String> settings;
    private final List<Figure> figures = new ArrayList<>();

    private Hearts(Path dir, Map<String, String> settings) {
        this.dir = dir;
        this.settings = new HashMap<>(settings);
    }

    private static Hearts of(Path dir, Map<String, String> settings, String... more) {
        Hearts h = new Hearts(dir, settings);
        for (int i = 0; i < more.length; i += 2) {
            h.settings.put(more[i], more[i + 1]);
        }
        return h;
    }

    /** Kills one of two TaskManagers of the job while a third stands by: with Flink's settings, and with shorter times. */
    static List<Figure> recovery(Path dir, Map<String, String> settings) throws Exception {
        Hearts tuned = of(dir.resolve("tuned"), settings, "heartbeat.interval", "500", "heartbeat.timeout", "3000",
                "restart-strategy.type", "fixed-delay", "restart-strategy.fixed-delay.attempts", "100", "restart-strategy.fixed-delay.delay", "100ms");
        tuned.kill("an executor");
        Hearts plain = of(dir.resolve("plain"), settings);
        plain.kill("a TaskManager, with Flink's own settings");
        tuned.figures.addAll(plain.figures);
        return tuned.figures;
    }

    private void kill(String what) throws Exception {
        try (Cluster c = new Cluster(Files.createDirectories(dir), settings, 3, 1)) {
            JobClient job = begin(c, 2, KEYS);
            Process victim = null;
            for (Process p : c.taskManagers) {
                if (Files.list(beats()).anyMatch(f -> f.getFileName().toString().startsWith("subtask-" + p.pid() + "-"))) {
                    victim = p;
                }
            }
            if (victim == null) {
                throw new IOException("no TaskManager has given a result");
            }
            Process dead = victim;
            figures.add(new Figure(what, gapAfter(c, job, dead::destroyForcibly, 2), "ms"));
        }
    }

    /** Changes the parallelism of a job that runs, which Flink's adaptive scheduler can. */
    static List<Figure> rescale(Path dir, Map<String, String> settings) throws Exception {
        Hearts h = of(dir, settings, "jobmanager.scheduler", "Adaptive",
                "jobmanager.adaptive-scheduler.executing.cooldown-after-rescaling", "0s",
                "jobmanager.adaptive-scheduler.executing.resource-stabilization-timeout", "0s",
                "jobmanager.adaptive-scheduler.submission.resource-stabilization-timeout", "0s");
        try (Cluster c = new Cluster(dir, h.settings, 2, 2)) {
            JobClient job = h.begin(c, 1, KEYS);
            int was = 1;
            for (int to : new int[] {2, 4, 1}) {
                h.figures.add(new Figure("from " + was + " to " + to, h.gapAfter(c, job, () -> h.require(c, job, to), to), "ms"));
                was = to;
            }
        }
        return h.figures;
    }

    private void require(Cluster c, JobClient job, int parallelism) throws Exception {
        StringBuilder body = new StringBuilder("{");
        for (JsonNode v : c.rest.get("/jobs/" + job.getJobID()).get("vertices")) {
            int most = v.get("name").asText().startsWith("Source") ? 1 : parallelism;
            body.append(body.length() > 1 ? "," : "").append('"').append(v.get("id").asText())
                    .append("\":{\"parallelism\":{\"lowerBound\":1,\"upperBound\":").append(most).append("}}");
        }
        c.rest.put("/jobs/" + job.getJobID() + "/resource-requirements", body.append("}").toString());
    }

    /** Starts a cluster, looks at its memory, and submits small jobs. */
    static List<Figure> startup(Path dir, Map<String, String> settings) throws Exception {
        Hearts h = of(dir, settings);
        long began = System.nanoTime();
        try (Cluster c = new Cluster(dir, h.settings, 1, 4)) {
            h.figures.add(new Figure("an agent alone, until it is ready", (System.nanoTime() - began) / 1e6, "ms"));
            Thread.sleep(5000);
            double idle = 0;
            for (Process p : c.processes()) {
                idle += Proc.rss(p.pid());
            }
            h.figures.add(new Figure("memory of an idle agent", idle, "MB"));
            for (int i = 0; i < 4; i++) {
                long at = System.currentTimeMillis();
                JobClient job = h.submit(c, 2, 1000);
                long first = h.firstAfter(at) - at;
                h.figures.add(new Figure(i == 0 ? "the first job, from its submission to its first result" : "a job, from its submission to its first result", first, "ms"));
                job.cancel().get();
                while (job.getJobStatus().get() != JobStatus.CANCELED) {
                    Thread.sleep(20);
                }
            }
        }
        return h.figures;
    }

    private Path beats() throws IOException {
        return Files.createDirectories(dir.resolve("beats"));
    }

    private JobClient submit(Cluster c, int parallelism, long keys) throws Exception {
        Configuration conf = c.client();
        conf.setString("parallelism.default", Integer.toString(parallelism));
        StreamExecutionEnvironment env = new StreamExecutionEnvironment(conf);
        Pace pace = new Pace(RATE);
        Numbers<Tuple2<Long, Long>> numbers = new Numbers<>(Long.MAX_VALUE / 2, 1, n -> {
            pace.next();
            return Tuple2.of(n % keys, 1L);
        });
        env.fromSource(numbers, WatermarkStrategy.noWatermarks(), "events", Types.TUPLE(Types.LONG, Types.LONG)).setParallelism(1)
                .keyBy(e -> e.f0)
                .reduce((a, b) -> Tuple2.of(a.f0, a.f1 + b.f1))
                .sinkTo(new Beats<>(beats().toString()));
        return env.executeAsync("heart");
    }

    /** Submits the job, and returns when all its keys have come. */
    private JobClient begin(Cluster c, int parallelism, long keys) throws Exception {
        long at = System.currentTimeMillis();
        JobClient job = submit(c, parallelism, keys);
        firstAfter(at);
        Thread.sleep((long) (1000 * keys / RATE) + 3000);
        return job;
    }

    private long firstAfter(long at) throws Exception {
        for (long late = at + 60_000; System.currentTimeMillis() < late; Thread.sleep(10)) {
            for (long beat : Beats.read(beats())) {
                if (beat >= at) {
                    return beat;
                }
            }
        }
        throw new IOException("no result within a minute");
    }

    private interface Action {
        void run() throws Exception;
    }

    /** The longest time without a result from before the action until they flow steadily in so many subtasks. */
    private long gapAfter(Cluster c, JobClient job, Action action, int parallelism) throws Exception {
        long from = System.currentTimeMillis();
        action.run();
        while (System.currentTimeMillis() < from + 120_000) {
            Thread.sleep(CALM);
            long to = System.currentTimeMillis();
            long[] beats = Beats.read(beats());
            long steady = Beats.gap(beats, to - CALM / 2, to - 1000);
            long longest = Beats.gap(beats, from, to - 1000);
            if (longest >= 0 && steady >= 0 && steady < CALM / 2 && runs(c, job, parallelism)) {
                return longest;
            }
        }
        throw new IOException("results do not flow again within two minutes");
    }

    private static boolean runs(Cluster c, JobClient job, int parallelism) throws Exception {
        JsonNode details = c.rest.get("/jobs/" + job.getJobID());
        int most = 0;
        for (JsonNode v : details.get("vertices")) {
            most = Math.max(most, v.get("tasks").get("RUNNING").asInt());
        }
        return details.get("state").asText().equals("RUNNING") && most == parallelism;
    }
}
