import java.io.FileInputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.sql.Connection;
import java.sql.DriverManager;
import java.util.Map;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicBoolean;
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
    int inner;
    try (ServerSocket free = new ServerSocket(0, 1, LOOPBACK)) {
      inner = free.getLocalPort();
    }
    start(() -> serve(Integer.parseInt(args[1]), inner));
    HiveMetaStore.main(new String[] {"-p", Integer.toString(inner)});
  }

  static final InetAddress LOOPBACK = InetAddress.getLoopbackAddress();

  /** Held from a request until its response. On Derby, concurrent requests for locks can deadlock the metastore for good. */
  static final Semaphore TURN = new Semaphore(1, true);

  interface Task {
    void run() throws IOException, InterruptedException;
  }

  static void start(Task task) {
    Thread thread = new Thread(() -> {
      try {
        task.run();
      } catch (IOException e) {
        throw new UncheckedIOException(e);
      } catch (InterruptedException e) {
        throw new IllegalStateException(e);
      }
    });
    thread.setDaemon(true);
    thread.start();
  }

  /** Forwards the connections of a port to the metastore, once that answers. */
  static void serve(int port, int inner) throws IOException, InterruptedException {
    while (true) {
      try {
        new Socket(LOOPBACK, inner).close();
        break;
      } catch (IOException e) {
        Thread.sleep(100);
      }
    }
    try (ServerSocket listener = new ServerSocket(port, 100, LOOPBACK)) {
      while (true) {
        Socket client = listener.accept();
        Socket server = new Socket(LOOPBACK, inner);
        AtomicBoolean waiting = new AtomicBoolean();
        Task release = () -> {
          if (waiting.getAndSet(false)) {
            TURN.release();
          }
        };
        start(() -> copy(client, server, release, () -> {
          if (!waiting.get()) {
            TURN.acquire();
            waiting.set(true);
          }
        }));
        start(() -> copy(server, client, release, release));
      }
    }
  }

  static void copy(Socket from, Socket to, Task atEnd, Task beforeWrite) throws IOException, InterruptedException {
    try (from; to) {
      to.setTcpNoDelay(true);
      byte[] buffer = new byte[65536];
      for (int n; (n = from.getInputStream().read(buffer)) > 0; ) {
        beforeWrite.run();
        to.getOutputStream().write(buffer, 0, n);
      }
    } catch (IOException e) {
      // One side has closed the connection.
    } finally {
      atEnd.run();
    }
  }
}
