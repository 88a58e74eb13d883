package splitbrain;

import java.io.FileOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;

/** Reports facts to Splitbrain through the assertion file, apart from the solution's output. */
final class FactFile {
  private OutputStream file;

  void reportEntry(int slot, String command) {
    write("\"type\":\"entry\",\"group\":0,\"index\":%s,\"command\":\"%s\"", slot, escape(command));
  }

  /** States why the log is not checked. The next entry withdraws this. */
  void reportUnreadLog(String reason) {
    write("\"type\":\"unread-log\",\"reason\":\"%s\"", escape(reason));
  }

  void reportRole(boolean isLeader) {
    write("\"type\":\"role\",\"is_leader\":%s", isLeader);
  }

  private void write(String fields, Object... values) {
    String line = String.format("{\"splitbrain_fact\":{%s}}\n", String.format(fields, values));
    try {
      if (file == null) { // Splitbrain would take an empty file for lost output.
        file = new FileOutputStream(System.getenv("ANTITHESIS_SDK_LOCAL_OUTPUT"), true);
      }
      file.write(line.getBytes(StandardCharsets.UTF_8));
    } catch (IOException error) {
      throw new UncheckedIOException(error);
    }
  }

  private static String escape(String text) {
    return text.replace("\\", "\\\\").replace("\"", "\\\"").replace("\n", "\\n");
  }
}
