package splitbrain;

import dslabs.framework.Address;
import dslabs.framework.Node;
import dslabs.kvstore.KVStore;
import java.lang.reflect.Constructor;
import java.util.Arrays;
import java.util.function.Consumer;
import org.apache.commons.lang3.ClassUtils;

/**
 * Creates each lab's nodes with the arguments that the course's tests pass. It uses reflection,
 * because some constructors are not public, and a project need not have all labs.
 */
final class Labs {
  /** Each of the workload's five keys (x, y, z, k3 and k4) gets its own shard. */
  static final int SHARDS = 5;

  static Node createNode(String lab, Name self, Cluster cluster) throws Exception {
    switch (lab) {
      case "primary-backup":
        return (Node) primaryBackup(self, cluster);
      case "paxos":
        return (Node) paxos(self, cluster);
      case "sharded":
        return (Node) sharded(self, cluster);
      default:
        throw new IllegalArgumentException("unknown lab: " + lab);
    }
  }

  /** Returns the callback for each message or timer that the node has handled. */
  static Consumer<Object> createReporter(String lab, Node node) {
    String type = node.getClass().getSimpleName();
    if (lab.equals("paxos") && type.equals("PaxosServer")) {
      return new LogReporter(node);
    }
    return type.equals("PBServer") ? new RoleReporter(node.address()) : event -> {};
  }

  /** Calls the constructor that accepts the arguments. The name omits the package "dslabs". */
  static Object create(String name, Object... arguments) throws Exception {
    Class<?>[] types = ClassUtils.toClass(arguments);
    for (Constructor<?> each : Class.forName("dslabs.".concat(name)).getDeclaredConstructors()) {
      if (ClassUtils.isAssignable(types, each.getParameterTypes(), true)) {
        each.setAccessible(true);
        return each.newInstance(arguments);
      }
    }
    throw new NoSuchMethodException(
        name + " has no constructor for " + Arrays.deepToString(arguments) + ": adapt Labs.java");
  }

  static boolean isInSolution(StackTraceElement frame) {
    String name = frame.getClassName();
    return name.startsWith("dslabs.") && !name.startsWith("dslabs.framework.");
  }

  private static Object primaryBackup(Name self, Cluster cluster) throws Exception {
    Address viewServer = Name.of("viewserver");
    if (self.equals(viewServer)) {
      return create("primarybackup.ViewServer", self);
    }
    if (cluster.contains(self)) {
      return create("primarybackup.PBServer", self, viewServer, new KVStore());
    }
    return create("primarybackup.PBClient", self, viewServer);
  }

  private static Object paxos(Name self, Cluster cluster) throws Exception {
    Address[] servers = cluster.withPrefix("server");
    if (cluster.contains(self)) {
      return create("paxos.PaxosServer", self, servers, new KVStore());
    }
    return create("paxos.PaxosClient", self, servers);
  }

  private static Object sharded(Name self, Cluster cluster) throws Exception {
    Address[] masters = cluster.withPrefix("shardmaster");
    if (self.equals(ShardMover.ADDRESS)) {
      return create("paxos.PaxosClient", self, masters);
    }
    if (Arrays.asList(masters).contains(self)) {
      return create("paxos.PaxosServer", self, masters, create("shardmaster.ShardMaster", SHARDS));
    }
    if (cluster.contains(self)) {
      String name = self.toString();
      int group = Integer.parseInt(name.substring("server".length(), name.indexOf('-')));
      return create("shardkv.ShardStoreServer", self, masters, SHARDS, cluster.group(group), group);
    }
    return create("shardkv.ShardStoreClient", self, masters, SHARDS);
  }
}
