package splitbrain;

import dslabs.framework.Command;
import dslabs.framework.Result;
import java.util.Arrays;
import java.util.HashSet;
import java.util.Random;

/** Joins the replica groups of the sharded lab, and then keeps changing the configuration. */
final class ShardMover {
  static final Name ADDRESS = Name.of("configController");
  private static final int PAUSE_MILLIS = 1000;
  private static final int MOVES_PER_ROUND = 2;

  private final NodeRunner client;
  private final Cluster cluster;
  private final Random random = new Random();
  private int groups;

  ShardMover(NodeRunner client, Cluster cluster) {
    this.client = client;
    this.cluster = cluster;
  }

  void run() throws Exception {
    while (cluster.group(groups + 1).length > 0) {
      groups++;
      join(groups);
    }
    while (groups > 1) {
      for (int i = 0; i < MOVES_PER_ROUND; i++) {
        Thread.sleep(PAUSE_MILLIS);
        moveRandomShard();
      }
      int group = 1 + random.nextInt(groups);
      Thread.sleep(PAUSE_MILLIS);
      require("Leave", group);
      Thread.sleep(PAUSE_MILLIS);
      join(group);
    }
  }

  private void join(int group) throws Exception {
    require("Join", group, new HashSet<>(Arrays.asList(cluster.group(group))));
  }

  private void moveRandomShard() throws Exception {
    int shard = 1 + random.nextInt(Labs.SHARDS);
    int group = 1 + random.nextInt(groups);
    if (!execute("Move", group, shard)) { // The group has that shard already.
      require("Move", group % groups + 1, shard);
    }
  }

  /** A run in which the shard master rejects valid changes would test no migration. */
  private void require(String type, Object... arguments) throws Exception {
    if (!execute(type, arguments)) {
      throw new IllegalStateException(
          "the shard master rejected a valid " + type + " " + Arrays.toString(arguments));
    }
  }

  /** Sends a command to the shard master, and returns whether it was accepted. */
  private boolean execute(String type, Object... arguments) throws Exception {
    Command command = (Command) Labs.create("shardmaster.ShardMaster$" + type, arguments);
    Result result = client.execute(command);
    boolean accepted = result.getClass().getSimpleName().equals("Ok");
    if (accepted) {
      System.out.println(command);
    }
    return accepted;
  }
}
