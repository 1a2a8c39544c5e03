/** The start of a command that runs a Java client in a test. Most run for a second or two, and need 40 % less processor time with these flags. */
export const JAVA: readonly string[] = [
  "java",
  "-Xmx256m",
  "-XX:TieredStopAtLevel=1",
  "-XX:CompileThresholdScaling=10",
  "-XX:+UseSerialGC",
  "-XX:+UnlockDiagnosticVMOptions",
  "-XX:-BytecodeVerificationRemote",
  "-Dlog4j2.loggerContextFactory=org.apache.logging.log4j.simple.SimpleLoggerContextFactory",
];
