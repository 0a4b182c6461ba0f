import java.io.FileInputStream;
import java.io.OutputStream;
import java.sql.Connection;
import java.sql.DriverManager;
import java.util.Map;
import org.apache.derby.tools.ij;
import org.apache.hadoop.hive.metastore.HiveMetaStore;

/** Creates the schema in an in-memory Derby database, and serves it. The arguments are the directory, the port and the schema's script. */
public class Metastore {
  public static void main(String[] args) throws Throwable {
    String home = args[0];
    String database = "jdbc:derby:memory:metastore;create=true";
    Map.of(
            "derby.stream.error.file", home + "/derby.log",
            "javax.jdo.option.ConnectionURL", database,
            "metastore.thrift.bind.host", "127.0.0.1",
            "metastore.warehouse.dir", "file:" + home + "/managed",
            "metastore.warehouse.external.dir", "file:" + home + "/external",
            // The defaults of these two name classes of the query engine.
            "metastore.expression.proxy", "org.apache.hadoop.hive.metastore.DefaultPartitionExpressionProxy",
            "metastore.task.threads.always", "org.apache.hadoop.hive.metastore.events.EventCleanerTask")
        .forEach(System::setProperty);
    try (Connection c = DriverManager.getConnection(database);
        FileInputStream schema = new FileInputStream(args[2])) {
      if (ij.runScript(c, schema, "UTF-8", OutputStream.nullOutputStream(), "UTF-8") != 0) {
        throw new IllegalStateException("the schema could not be created");
      }
    }
    HiveMetaStore.main(new String[] {"-p", args[1]});
  }
}
