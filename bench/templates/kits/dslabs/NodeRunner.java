package splitbrain;

import dslabs.framework.Address;
import dslabs.framework.Client;
import dslabs.framework.Command;
import dslabs.framework.Message;
import dslabs.framework.Node;
import dslabs.framework.Result;
import dslabs.framework.Timer;
import java.io.IOException;
import java.lang.reflect.Method;
import java.util.Arrays;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.apache.commons.lang3.tuple.Pair;
import org.apache.commons.lang3.tuple.Triple;

/** Delivers a node's messages, timers and commands, one at a time. */
final class NodeRunner {
  private final Node node;
  private final EventLoop loop;
  private final Network network;
  private final Consumer<Object> afterHandler;
  private final Random random = new Random();
  private CompletableFuture<Result> pendingResult;

  NodeRunner(Node node, Cluster cluster, Consumer<Object> afterHandler) throws IOException {
    this.node = node;
    this.afterHandler = afterHandler;
    loop = new EventLoop();
    network = new Network(loop, node.address(), cluster, this::deliver);
  }

  void start() throws ReflectiveOperationException {
    Consumer<Triple<Address, Address, Message>> onSend =
        sent -> network.send(new Envelope(sent.getLeft(), sent.getMiddle(), sent.getRight()));
    Consumer<Triple<Address, Timer, Pair<Integer, Integer>>> onSet =
        set -> setTimer(set.getLeft(), set.getMiddle(), set.getRight());
    Consumer<Throwable> onException = Host::crash;
    // Older frameworks take only the first three arguments, and log exceptions themselves.
    Object[] arguments = {onSend, null, onSet, onException, false};
    Method config = configMethod();
    config.invoke(node, Arrays.copyOf(arguments, config.getParameterCount()));
    loop.submit(node::init);
    new Thread(loop, "node").start();
  }

  /** Passes a command to a client node, and waits for its result. */
  Result execute(Command command) {
    CompletableFuture<Result> result = new CompletableFuture<>();
    loop.submit(
        () -> {
          pendingResult = result;
          ((Client) node).sendCommand(command);
          pollResult();
        });
    return result.join();
  }

  private static Method configMethod() throws NoSuchMethodException {
    for (Method method : Node.class.getMethods()) {
      if (method.getName().equals("config")) {
        return method;
      }
    }
    throw new NoSuchMethodException("unsupported version of dslabs: Node has no method config");
  }

  private void deliver(Envelope envelope) {
    node.handleMessage(envelope.message, envelope.from, envelope.to);
    afterHandler.accept(envelope.message);
    pollResult();
  }

  /** Copies the timer as the course's tests do, so that later changes of state do not alter it. */
  private void setTimer(Address owner, Timer timer, Pair<Integer, Integer> boundsMillis) {
    Timer copy = (Timer) Serializer.fromBytes(Serializer.toBytes(timer));
    int min = boundsMillis.getLeft();
    int delay = min + random.nextInt(boundsMillis.getRight() - min + 1);
    loop.schedule(
        delay,
        () -> {
          node.onTimer(copy, owner);
          afterHandler.accept(copy);
          pollResult();
        });
  }

  private void pollResult() {
    if (pendingResult == null || !((Client) node).hasResult()) {
      return;
    }
    try {
      pendingResult.complete(((Client) node).getResult());
    } catch (InterruptedException error) {
      throw new IllegalStateException(error);
    }
    pendingResult = null;
  }
}
