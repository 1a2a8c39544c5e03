import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.util.*;
import org.apache.kafka.common.utils.internals.Exit;

/**
 * Runs several of Kafka's tools in one process, which saves the start of a JVM for each. Reads a JSON list of command lines, each of which starts
 * with a class name. Prints a JSON list of their outputs. Ends at the first tool that fails.
 */
public class Tools {
  public static void main(String[] arguments) throws Exception {
    var json = new ObjectMapper();
    var out = System.out;
    var printed = new ByteArrayOutputStream();
    System.setOut(new PrintStream(printed));
    Exit.setExitProcedure((code, message) -> {
      if (code == 0) return;
      out.print(printed);
      System.exit(code);
    });
    var outputs = new ArrayList<String>();
    for (var command : json.readValue(System.in, String[][].class)) {
      printed.reset();
      Class.forName(command[0]).getMethod("main", String[].class).invoke(null, (Object) Arrays.copyOfRange(command, 1, command.length));
      outputs.add(printed.toString());
    }
    out.println(json.writeValueAsString(outputs));
  }
}
