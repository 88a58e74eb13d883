package splitbrain;

import dslabs.framework.Address;
import dslabs.framework.Message;
import java.io.Serializable;
import java.util.Base64;

/**
 * A message with its sender and destination.
 *
 * <p>It travels as a line such as "PBServer.java:87 Reply(id=3)", followed by a tab and the
 * serialized envelope. The text before the tab is only for Splitbrain's reports.
 */
final class Envelope implements Serializable {
  private static final int MAX_TEXT_LENGTH = 2000;

  final Address from;
  final Address to;
  final Message message;

  Envelope(Address from, Address to, Message message) {
    this.from = from;
    this.to = to;
    this.message = message;
  }

  static Envelope fromLine(String line) {
    String encoded = line.substring(line.lastIndexOf('\t') + 1);
    return (Envelope) Serializer.fromBytes(Base64.getDecoder().decode(encoded));
  }

  /** Must be called while the sender's handler is on the stack. */
  String toLine() {
    StringBuilder line = new StringBuilder();
    for (StackTraceElement frame : new Throwable().getStackTrace()) {
      if (Labs.isInSolution(frame)) {
        line.append(frame.getFileName()).append(':').append(frame.getLineNumber());
        break;
      }
    }
    String text = messageText();
    line.append(' ').append(text, 0, Math.min(text.length(), MAX_TEXT_LENGTH)).append('\t');
    return line.append(Base64.getEncoder().encodeToString(Serializer.toBytes(this))).toString();
  }

  private String messageText() {
    try {
      return message.toString().replace('\n', ' ');
    } catch (RuntimeException | StackOverflowError error) {
      return message.getClass().getSimpleName(); // A broken toString() is no protocol bug.
    }
  }
}
