package peer;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.ExecutionException;
import org.apache.flink.api.common.JobExecutionResult;
import org.apache.flink.core.execution.JobClient;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/** Measures how fast a job is on a cluster that has compiled what it needs, and what it costs. */
final class Speed {
    private Speed() {}

    private static final long PATIENCE = 180_000; // ms

    /** A stream runs before until the cluster has taken so many seconds of processor time: o's warmup. */
    static void stream(Path dir, Job job, long events, Options o, Map<String, Object> result) throws Exception {
        try (Cluster c = new Cluster(dir, o.settings(), 1, (int) o.number("parallelism"))) {
            warmUp(c, job, o.number("warmup"));
            double broker = brokerCpu(o);
            String id = measure(c, job, events, result);
            result.put("cpu_s", (double) result.get("cpu_s") + brokerCpu(o) - broker);
            int completed = c.rest.get("/jobs/" + id + "/checkpoints").path("counts").path("completed").asInt();
            result.put("checkpoints", Map.of("count", completed));
        }
    }

    /** Runs the job for some CPU seconds. A job that reaches the end of a topic starts again. */
    private static void warmUp(Cluster c, Job job, long seconds) throws Exception {
        double until = cpu(c) + seconds;
        long late = System.currentTimeMillis() + PATIENCE;
        while (cpu(c) < until && System.currentTimeMillis() < late) {
            JobClient client = submit(c, job, Long.MAX_VALUE / 2);
            while (!ended(client) && cpu(c) < until && System.currentTimeMillis() < late) {
                Thread.sleep(100);
            }
            try {
                client.cancel().get();
            } catch (ExecutionException e) {
                if (!ended(client)) {
                    throw e;
                }
            }
            while (!ended(client)) {
                Thread.sleep(20);
            }
        }
    }

    private static boolean ended(JobClient client) throws Exception {
        return client.getJobStatus().get().isGloballyTerminalState();
    }

    private static double brokerCpu(Options o) throws IOException {
        return o.all().getOrDefault("broker-pid", "").isEmpty() ? 0 : Proc.cpu(o.number("broker-pid"));
    }

    /** A batch job runs once before, unless o's warmup is 0. */
    static void batch(Path dir, Job job, long events, Options o, Map<String, Object> result) throws Exception {
        try (Cluster c = new Cluster(dir, o.settings(), 1, (int) o.number("parallelism"))) {
            if (o.number("warmup") > 0) {
                submit(c, job, events).getJobExecutionResult().get();
            }
            measure(c, job, events, result);
        }
    }

    private static JobClient submit(Cluster c, Job job, long events) throws Exception {
        return job.submit(new StreamExecutionEnvironment(c.client()), events);
    }

    /** Runs the job to its end and returns its id. */
    private static String measure(Cluster c, Job job, long events, Map<String, Object> result) throws Exception {
        for (Process p : c.processes()) {
            Proc.resetPeak(p.pid());
        }
        double before = cpu(c);
        JobClient client = submit(c, job, events);
        JobExecutionResult done = client.getJobExecutionResult().get();
        double cpu = cpu(c) - before;
        double peak = 0;
        for (Process p : c.processes()) {
            peak += Proc.peak(p.pid());
        }
        String id = client.getJobID().toString();
        double seconds = c.rest.ranFor(id) / 1000.0;
        Long words = done.getAccumulatorResult(Streams.WORDS);
        long n = words == null ? events : words;
        result.put("events", n);
        result.put("wall_s", seconds);
        result.put("events_per_s", n / seconds);
        result.put("cpu_s", cpu);
        result.put("peak_rss_mb", peak);
        TreeMap<Integer, Integer> ages = done.getAccumulatorResult(Streams.AGES);
        if (ages != null) {
            result.put("p50_ms", quantile(ages, 0.5));
            result.put("p99_ms", quantile(ages, 0.99));
            result.put("p999_ms", quantile(ages, 0.999));
        }
        return id;
    }

    private static double cpu(Cluster c) throws IOException {
        double sum = 0;
        for (Process p : c.processes()) {
            sum += Proc.cpu(p.pid());
        }
        return sum;
    }

    /** The least age in ms that is not exceeded by a share q of them. */
    private static double quantile(TreeMap<Integer, Integer> ages, double q) {
        long all = ages.values().stream().mapToLong(Integer::longValue).sum();
        long seen = 0;
        for (Map.Entry<Integer, Integer> e : ages.entrySet()) {
            seen += e.getValue();
            if (seen >= q * all) {
                return e.getKey() / 1000.0;
            }
        }
        return 0;
    }
}
