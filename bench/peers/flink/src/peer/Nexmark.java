package peer;

import java.nio.file.Files;
import java.nio.file.Path;
import org.apache.flink.core.execution.JobClient;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.table.annotation.DataTypeHint;
import org.apache.flink.table.api.TableDescriptor;
import org.apache.flink.table.api.TableResult;
import org.apache.flink.table.api.bridge.java.StreamTableEnvironment;
import org.apache.flink.table.data.StringData;
import org.apache.flink.table.functions.ScalarFunction;

/**
 * A query of Nexmark: a SELECT in the folder sql. Its results go nowhere, but for those of q10, which
 * go to files in out. If broker is not empty, the query reads a topic, and q10 discards its results too.
 */
record Nexmark(Path sql, String query, Path out, String broker) implements Job {
    /** Events a second of event time, and the time of the first one: the defaults of bench/nexmark. */
    static final double RATE = 10_000;
    static final long START = 1_436_918_400_000L; // 2015-07-15

    @Override
    public JobClient submit(StreamExecutionEnvironment env, long events) throws Exception {
        StreamTableEnvironment tables = StreamTableEnvironment.create(env);
        tables.createTemporarySystemFunction("count_char", CountChar.class);
        String topic = broker.isEmpty() ? "" : Files.readString(sql.resolve("topic.sql"));
        String ddl = (Files.readString(sql.resolve("source.sql")) + topic + Files.readString(sql.resolve("views.sql")))
                .replace("${broker}", broker)
                .replace("${events}", Long.toString(events))
                .replace("${rate}", Double.toString(RATE))
                .replace("${start}", Long.toString(START))
                .replace("${parallelism}", Integer.toString(env.getParallelism()));
        for (String statement : ddl.split(";\n")) {
            tables.executeSql(statement);
        }
        TableResult r = tables.sqlQuery(Files.readString(sql.resolve(query + ".sql")))
                .insertInto(query.equals("q10") && broker.isEmpty() ? files() : TableDescriptor.forConnector("blackhole").build())
                .execute();
        return r.getJobClient().orElseThrow();
    }

    private TableDescriptor files() {
        return TableDescriptor.forConnector("filesystem")
                .option("path", out.toUri().toString())
                .format("csv")
                .partitionedBy("dt", "hm")
                .build();
    }

    /** How often a letter is in a text. Public, because generated code calls it. */
    public static final class CountChar extends ScalarFunction {
        public long eval(@DataTypeHint(value = "STRING", bridgedTo = StringData.class) StringData text,
                @DataTypeHint(value = "STRING", bridgedTo = StringData.class) StringData letter) {
            long n = 0;
            if (text != null) {
                byte wanted = letter.toBytes()[0];
                for (byte b : text.toBytes()) {
                    if (b == wanted) {
                        n++;
                    }
                }
            }
            return n;
        }
    }
}
