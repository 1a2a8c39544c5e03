// Fills in the last column of subjects.tsv or rules.tsv with the result of Java and Apache Kafka.
// Usage: java -Dfile.encoding=UTF-8 -cp 'KAFKA/libs/*' Names.java FILE
import java.nio.file.*;
import java.util.*;
import javax.security.auth.x500.X500Principal;
import org.apache.kafka.common.security.ssl.SslPrincipalMapper;

public class Names {
  public static void main(String[] args) throws Exception {
    var lines = new ArrayList<String>();
    for (var line : Files.readAllLines(Path.of(args[0]))) {
      var columns = line.split("\t", -1);
      String result;
      try {
        result = columns.length == 2
          ? new X500Principal(HexFormat.of().parseHex(columns[0])).getName()
          : SslPrincipalMapper.fromRules(columns[0]).getName(columns[1]);
      } catch (SslPrincipalMapper.NoMatchingRule e) {
        result = "NO MATCH";
      }
      columns[columns.length - 1] = "<" + result + ">";
      lines.add(String.join("\t", columns));
    }
    Files.write(Path.of(args[0]), lines);
  }
}
