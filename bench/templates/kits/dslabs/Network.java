package splitbrain;

import dslabs.framework.Address;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.channels.SelectionKey;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;

/**
 * Carries one node's messages over TCP. Like the course's network, it may delay or lose them.
 *
 * <p>Clients do not listen. Each connects to all servers and sends a greeting such as "hello
 * client7", because the reply may come from another server than the one that got the request.
 */
final class Network {
  private static final String GREETING = "hello ";
  private static final int CLIENT_PAUSE_MILLIS = 20;
  private static final int SERVER_PAUSE_MILLIS = 2;

  private final EventLoop loop;
  private final Address self;
  private final Cluster cluster;
  private final Consumer<Envelope> receiver;
  private final boolean isClient;
  private final Map<Address, Link> links = new HashMap<>();

  Network(EventLoop loop, Address self, Cluster cluster, Consumer<Envelope> receiver)
      throws IOException {
    this.loop = loop;
    this.self = self;
    this.cluster = cluster;
    this.receiver = receiver;
    isClient = !cluster.contains(self);
    if (!isClient) {
      ServerSocketChannel listener = ServerSocketChannel.open().bind(cluster.endpoint(self));
      loop.watch(listener, SelectionKey.OP_ACCEPT, () -> accept(listener));
    }
  }

  void send(Envelope envelope) {
    link(envelope.to.rootAddress()).enqueue(envelope.toLine());
  }

  private Link link(Address peer) {
    return links.computeIfAbsent(peer, Link::new);
  }

  private void accept(ServerSocketChannel listener) {
    try {
      SocketChannel socket = listener.accept();
      if (socket != null) {
        new Connection(loop, socket, this::receive);
      }
    } catch (IOException reset) {
      // The peer connects again for its next message.
    }
  }

  private void receive(Connection source, String line) {
    if (line.startsWith(GREETING)) {
      link(Name.of(line.substring(GREETING.length()))).connections.add(source);
    } else {
      receiver.accept(Envelope.fromLine(line));
    }
  }

  /**
   * The route to one peer. It pauses between batches, and merges identical messages in a batch. A
   * node that retries at once after each rejection would otherwise flood the simulator.
   */
  private final class Link {
    /** A client can have several: the greeting of a broken connection may arrive last. */
    final Set<Connection> connections = new LinkedHashSet<>();

    private final Address peer;
    private Set<String> batch = new LinkedHashSet<>();
    private long pausedUntil = loop.nowMillis();

    Link(Address peer) {
      this.peer = peer;
    }

    void enqueue(String line) {
      if (batch.isEmpty()) {
        loop.schedule(Math.max(0, pausedUntil - loop.nowMillis()), this::flush);
      }
      batch.add(line);
    }

    private void flush() {
      Set<String> lines = batch;
      batch = new LinkedHashSet<>();
      pausedUntil = loop.nowMillis() + (isClient ? CLIENT_PAUSE_MILLIS : SERVER_PAUSE_MILLIS);
      if (peer.equals(self)) {
        lines.forEach(line -> receiver.accept(Envelope.fromLine(line)));
        return;
      }
      reconnect();
      if (isClient) {
        for (Address server : cluster.withPrefix("")) {
          link(server).reconnect();
        }
      }
      for (Connection connection : connections) {
        lines.forEach(connection::send);
      }
    }

    private void reconnect() {
      connections.removeIf(connection -> !connection.isOpen());
      if (!connections.isEmpty() || !cluster.contains(peer)) {
        return;
      }
      try {
        Connection connection = new Connection(loop, SocketChannel.open(), Network.this::receive);
        connections.add(connection);
        connection.connect(cluster.endpoint(peer));
        if (isClient) {
          connection.send(GREETING.concat(self.toString()));
        }
      } catch (IOException error) {
        throw new UncheckedIOException(error);
      }
    }
  }
}
