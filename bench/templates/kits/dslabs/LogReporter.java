package splitbrain;

import dslabs.framework.Node;
import dslabs.kvstore.KVStore;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.util.BitSet;
import java.util.function.Consumer;

/**
 * Reports each chosen slot of a PaxosServer once, so that Splitbrain can compare the servers' logs.
 * It uses reflection, because older handouts lack the methods that expose the log.
 */
final class LogReporter implements Consumer<Object> {
  private static final String OTHER_COMMAND = "no client command";

  private final Node server;
  private final FactFile facts = new FactFile();
  private final BitSet reported = new BitSet();
  private Method status, command, firstNonCleared, lastNonEmpty;
  private boolean isReadable;

  LogReporter(Node server) {
    this.server = server;
    try {
      status = server.getClass().getMethod("status", int.class);
      command = server.getClass().getMethod("command", int.class);
      firstNonCleared = server.getClass().getMethod("firstNonCleared");
      lastNonEmpty = server.getClass().getMethod("lastNonEmpty");
      isReadable = true;
      facts.reportUnreadLog("status, command and lastNonEmpty showed no chosen Get, Put or Append");
    } catch (NoSuchMethodException error) {
      facts.reportUnreadLog("there is no method ".concat(error.getMessage()));
    }
  }

  /** Runs after each handler, because the next one may clear a slot. */
  @Override
  public void accept(Object event) {
    try {
      if (isReadable) {
        reportNewSlots();
      }
    } catch (InvocationTargetException | IllegalAccessException error) {
      isReadable = false;
      error.printStackTrace();
      Throwable cause = error.getCause() == null ? error : error.getCause();
      facts.reportUnreadLog("reading a slot threw " + cause);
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
    facts.reportEntry(slot, text);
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
}
