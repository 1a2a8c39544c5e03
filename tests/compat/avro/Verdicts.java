import java.io.*;
import java.nio.charset.StandardCharsets;
import java.util.*;
import org.apache.avro.*;
import org.apache.avro.generic.GenericDatumWriter;
import org.apache.avro.io.*;
import org.apache.avro.util.RandomData;

/** Answers each line of the input with Apache Avro. A line has a command and schemas, separated by tabs. */
public class Verdicts {
  public static void main(String[] arguments) throws IOException {
    var in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    try (var out = new PrintWriter(System.out, false, StandardCharsets.UTF_8)) {
      for (String line; (line = in.readLine()) != null;) out.println(answer(line.split("\t")));
    }
  }

  static String answer(String[] parts) throws IOException {
    Schema schema;
    try {
      schema = new Schema.Parser().parse(parts[1]);
    } catch (RuntimeException refusal) {
      return "invalid";
    }
    if (parts[0].equals("print")) return schema.toString();
    if (parts[0].equals("compare")) {
      return SchemaCompatibility.checkReaderWriterCompatibility(schema, new Schema.Parser().parse(parts[2])).getType().name();
    }
    var bytes = new ByteArrayOutputStream();
    Object value = new RandomData(schema, 1, Long.parseLong(parts[2])).iterator().next();
    new GenericDatumWriter<Object>(schema).write(value, EncoderFactory.get().directBinaryEncoder(bytes, null));
    return HexFormat.of().formatHex(bytes.toByteArray());
  }
}
