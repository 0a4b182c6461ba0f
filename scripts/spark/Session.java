import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import org.apache.iceberg.expressions.Literal;
import org.apache.iceberg.spark.Spark3Util;
import org.apache.iceberg.types.Types;
import org.apache.spark.sql.Encoders;
import org.apache.spark.sql.SparkSession;

/** A Spark session that answers each line of JSON on standard input with one line. The catalog "ice" has Iceberg tables. */
public class Session {
  /** Runs a statement. With a format, its result is appended to the path. */
  public static class Request {
    public String sql, format, path;
    public Map<String, String> options = Map.of();
    /** Instead of a statement, adds a string column with an initial default to an Iceberg table, which Spark's SQL cannot. */
    public String table, column, initialDefault;
  }

  static List<String> answer(SparkSession spark, Request q) throws Exception {
    if (q.table != null) {
      Spark3Util.loadIcebergTable(spark, q.table).updateSchema()
          .addColumn(q.column, Types.StringType.get(), Literal.of(q.initialDefault)).commit();
    } else if (q.format != null) {
      spark.sql(q.sql).write().format(q.format).options(q.options).mode("append").save(q.path);
    } else if (q.sql.startsWith("SELECT")) {
      return spark.sql(q.sql).selectExpr("to_json(struct(*), map('timestampFormat', 'yyyy-MM-dd HH:mm:ss.SSSSSSXXX'))")
          .as(Encoders.STRING()).collectAsList();
    } else {
      spark.sql(q.sql);
    }
    return List.of();
  }

  public static void main(String[] args) throws Exception {
    PrintStream responses = new PrintStream(System.out, true, StandardCharsets.UTF_8);
    System.setOut(System.err); // Libraries print to standard output.
    SparkSession spark = SparkSession.builder().master("local[1]")
        .config("spark.log.level", "ERROR")
        .config("spark.ui.enabled", "false")
        .config("spark.driver.host", "127.0.0.1")
        .config("spark.local.dir", args[0] + "/scratch")
        .config("spark.serializer", "org.apache.spark.serializer.KryoSerializer")
        .config("spark.sql.extensions",
            "io.delta.sql.DeltaSparkSessionExtension,org.apache.iceberg.spark.extensions.IcebergSparkSessionExtensions")
        .config("spark.sql.catalog.spark_catalog", "org.apache.spark.sql.delta.catalog.DeltaCatalog")
        .config("spark.sql.catalog.ice", "org.apache.iceberg.spark.SparkCatalog")
        .config("spark.sql.catalog.ice.type", "hadoop")
        .config("spark.sql.catalog.ice.cache-enabled", "false")
        .config("spark.sql.catalog.ice.warehouse", args[0])
        // The tables are tiny, so these settings save most of the time.
        .config("spark.sql.shuffle.partitions", "1")
        .config("spark.sql.adaptive.enabled", "false")
        .config("spark.sql.codegen.wholeStage", "false")
        .config("spark.sql.artifact.isolation.enabled", "false")
        .config("spark.databricks.delta.snapshotPartitions", "1")
        .getOrCreate();
    ObjectMapper json = new ObjectMapper();
    BufferedReader requests = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line; (line = requests.readLine()) != null; ) {
      Map<String, Object> response;
      try {
        response = Map.of("rows", answer(spark, json.readValue(line, Request.class)));
      } catch (Exception | LinkageError e) {
        StringWriter trace = new StringWriter();
        e.printStackTrace(new PrintWriter(trace));
        response = Map.of("error", trace.toString());
      }
      responses.println(json.writeValueAsString(response));
    }
    Runtime.getRuntime().halt(0); // An orderly exit takes seconds, and the test deletes the directory.
  }
}
