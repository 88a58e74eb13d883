package dslabs.common;

/** A test plants a bug by creating a file of that name among the compiled classes. */
public class Bug {
  public static final boolean NO_DEDUPLICATION = isPlanted("no-deduplication");
  public static final boolean EMPTY_SHARD = isPlanted("empty-shard");
  public static final boolean REJECTED_MOVE = isPlanted("rejected-move");
  public static final boolean NO_OP_REPLACES_COMMAND = isPlanted("no-op-replaces-command");
  public static final boolean COMMAND_IS_STUB = isPlanted("command-is-stub");
  public static final boolean STATUS_THROWS = isPlanted("status-throws");
  public static final boolean CONSTRUCTOR_THROWS = isPlanted("constructor-throws");
  /** No bug in the course, whose clients never give up. */
  public static final boolean AWAITS_RETRY = isPlanted("awaits-retry");

  private static boolean isPlanted(String name) {
    return ClassLoader.getSystemResource(name) != null;
  }
}
