package splitbrain;

import dslabs.framework.Node;
import dslabs.kvstore.KVStore;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.nio.charset.StandardCharsets;
import java.util.BitSet;

/**
 * Reports each chosen slot of a PaxosServer once, so that Splitbrain can compare the servers' logs.
 * It uses reflection, because older handouts lack the methods that expose the log.
 */
final class LogReporter implements Runnable {
  /** This file is separate from the solution's output. */
  private static final String FILE_VARIABLE = "ANTITHESIS_SDK_LOCAL_OUTPUT";

  private static final String OTHER_COMMAND = "no client command";

  private final Node server;
  private final OutputStream file;
  private final BitSet reported = new BitSet();
  private Method status, command, firstNonCleared, lastNonEmpty;
  private boolean isReadable;

  LogReporter(Node server) throws IOException {
    this.server = server;
    file = new FileOutputStream(System.getenv(FILE_VARIABLE), true);
    try {
      status = server.getClass().getMethod("status", int.class);
      command = server.getClass().getMethod("command", int.class);
      firstNonCleared = server.getClass().getMethod("firstNonCleared");
      lastNonEmpty = server.getClass().getMethod("lastNonEmpty");
      isReadable = true;
      // The first entry withdraws this.
      reportUnread("status, command and lastNonEmpty showed no chosen Get, Put or Append");
    } catch (NoSuchMethodException error) {
      reportUnread("there is no method ".concat(error.getMessage()));
    }
  }

  /** Runs after each handler, because the next one may clear a slot. */
  @Override
  public void run() {
    try {
      if (isReadable) {
        reportNewSlots();
      }
    } catch (InvocationTargetException | IllegalAccessException error) {
      isReadable = false;
      error.printStackTrace();
      reportUnread("reading a slot threw " + (error.getCause() == null ? error : error.getCause()));
    }
  }

  private void reportNewSlots() throws InvocationTargetException, IllegalAccessException {
    int first = Math.max(1, (Integer) firstNonCleared.invoke(server));
    int last = (Integer) lastNonEmpty.invoke(server);
    for (int slot = first; slot <= last; slot++) {
      if (!reported.get(slot) && String.valueOf(status.invoke(server, slot)).equals("CHOSEN")) {
        reportChosen(slot, describe(command.invoke(server, slot)));
      }
    }
  }

  private void reportChosen(int slot, String text) {
    if (reported.isEmpty() && text.equals(OTHER_COMMAND)) {
      return; // The method `command` may be a stub, whose logs would always agree.
    }
    reported.set(slot);
    report("\"type\": \"entry\", \"group\": 0, \"index\": %s, \"command\": \"%s\"", slot, escape(text));
  }

  /**
   * A solution's own commands, such as no-ops, all get the same text. Their toString and their
   * serialized form can differ between JVMs even if they are equal.
   */
  private static String describe(Object chosen) {
    if (chosen instanceof KVStore.Get) {
      return String.join(" ", "get", ((KVStore.Get) chosen).key());
    }
    if (chosen instanceof KVStore.Put) {
      KVStore.Put put = (KVStore.Put) chosen;
      return String.join(" ", "put", put.key(), put.value());
    }
    if (chosen instanceof KVStore.Append) {
      KVStore.Append append = (KVStore.Append) chosen;
      return String.join(" ", "append", append.key(), append.value());
    }
    return OTHER_COMMAND;
  }

  private void reportUnread(String reason) {
    report("\"type\": \"unread-log\", \"reason\": \"%s\"", escape(reason));
  }

  private void report(String fields, Object... values) {
    String line = String.format("{\"splitbrain_fact\": {%s}}\n", String.format(fields, values));
    try {
      file.write(line.getBytes(StandardCharsets.UTF_8));
    } catch (IOException error) {
      throw new UncheckedIOException(error);
    }
  }

  private static String escape(String text) {
    return text.replace("\\", "\\\\").replace("\"", "\\\"").replace("\n", "\\n");
  }
}
