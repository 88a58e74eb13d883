package splitbrain;

import dslabs.framework.Command;
import dslabs.framework.Node;
import dslabs.framework.Result;
import dslabs.kvstore.KVStore;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.lang.reflect.InvocationTargetException;
import java.util.Arrays;

/**
 * Runs one node of a lab as a process, for Splitbrain.
 *
 * <p>The arguments are the lab, the node's address, and the endpoints of all servers: {@code paxos
 * server1 server1=10.0.0.1:7000,server2=10.0.0.2:7000}. A node without an endpoint is a client.
 *
 * <p>This package uses only Java 8, because older handouts compile for that version.
 */
public final class Host {
  public static void main(String[] args) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> crash(error));
    Cluster cluster = new Cluster(args[2]);
    Name self = Name.of(args[1]);
    Node node = Labs.createNode(args[0], self, cluster);
    NodeRunner runner = new NodeRunner(node, cluster, Labs.createReporter(args[0], node));
    runner.start();
    if (self.equals(ShardMover.ADDRESS)) {
      new ShardMover(runner, cluster).run();
    } else if (!cluster.contains(self)) {
      serveRequests(runner);
      System.exit(0);
    }
  }

  /** Ends the process. An exception in a handler also fails the course's tests. */
  static void crash(Throwable error) {
    if (error instanceof InvocationTargetException) { // A node's constructor has failed.
      error = error.getCause();
    }
    // Reports quote the end of the stack trace, which would be only the host and the framework.
    StackTraceElement[] frames = error.getStackTrace();
    frames = Arrays.stream(frames).filter(Labs::isInSolution).toArray(StackTraceElement[]::new);
    if (frames.length > 0) {
      error.setStackTrace(frames);
    }
    System.err.print("Exception in thread \"" + Thread.currentThread().getName() + "\" ");
    error.printStackTrace();
    Runtime.getRuntime().halt(1);
  }

  /** Reads lines such as "put x 1" from standard input, and prints a response to each. */
  private static void serveRequests(NodeRunner client) throws IOException {
    BufferedReader requests = new BufferedReader(new InputStreamReader(System.in, "UTF-8"));
    for (String line = requests.readLine(); line != null; line = requests.readLine()) {
      Command command = parse(line.split(" "));
      System.out.println("@response ".concat(response(command, client.execute(command))));
    }
  }

  private static Command parse(String[] words) {
    switch (words[0]) {
      case "get":
        return new KVStore.Get(words[1]);
      case "put":
        return new KVStore.Put(words[1], words[2]);
      case "append":
        return new KVStore.Append(words[1], words[2]);
      default:
        throw new IllegalArgumentException("unknown request: " + words[0]);
    }
  }

  /** A result of the wrong type is passed on as text, so that it never counts as a success. */
  private static String response(Command command, Result result) {
    if (command instanceof KVStore.Get && result instanceof KVStore.GetResult) {
      return ((KVStore.GetResult) result).value();
    }
    if (command instanceof KVStore.Get && result instanceof KVStore.KeyNotFound) {
      return "";
    }
    boolean put = command instanceof KVStore.Put && result instanceof KVStore.PutOk;
    boolean appended = command instanceof KVStore.Append && result instanceof KVStore.AppendResult;
    return put || appended ? "OK" : "wrong result type: " + result;
  }
}
