import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Properties;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.hive.serde2.SerDeUtils;
import org.apache.hadoop.hive.serde2.lazy.LazySimpleSerDe;
import org.apache.hadoop.io.Text;

/** Prints the rows of a file as Hive's SerDe reads them, in JSON. The arguments are the file and its properties as name=value. */
public class ReadText {
  public static void main(String[] args) throws Exception {
    Properties properties = new Properties();
    for (int i = 1; i < args.length; i++) {
      String[] pair = args[i].split("=", 2);
      properties.setProperty(pair[0], pair[1]);
    }
    LazySimpleSerDe serde = new LazySimpleSerDe();
    serde.initialize(new Configuration(false), properties, null);
    for (String line : Files.readAllLines(Path.of(args[0]))) {
      String row = SerDeUtils.getJSONString(serde.deserialize(new Text(line)), serde.getObjectInspector());
      System.out.write((row + "\n").getBytes("UTF-8"));
    }
    System.out.flush();
  }
}
