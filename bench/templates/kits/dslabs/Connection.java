package splitbrain;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.net.StandardSocketOptions;
import java.nio.ByteBuffer;
import java.nio.channels.SelectionKey;
import java.nio.channels.SocketChannel;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.function.BiConsumer;

/** A TCP connection that carries lines and never blocks. An error closes it, and loses lines. */
final class Connection {
  private static final int CONNECT_TIMEOUT_MILLIS = 1000;
  private static final int MAX_UNSENT_LINES = 1000;
  private static final ByteBuffer READ_BUFFER = ByteBuffer.allocate(1 << 16);

  private final EventLoop loop;
  private final SocketChannel socket;
  private final SelectionKey key;
  private final BiConsumer<Connection, String> receiver;
  private final Queue<ByteBuffer> unsent = new ArrayDeque<>();
  private final ByteArrayOutputStream partialLine = new ByteArrayOutputStream();

  Connection(EventLoop loop, SocketChannel socket, BiConsumer<Connection, String> receiver)
      throws IOException {
    this.loop = loop;
    this.socket = socket.setOption(StandardSocketOptions.TCP_NODELAY, true);
    this.receiver = receiver;
    key = loop.watch(socket, SelectionKey.OP_READ, this::onReady);
  }

  void connect(InetSocketAddress endpoint) {
    try {
      if (!socket.connect(endpoint)) {
        key.interestOps(SelectionKey.OP_CONNECT);
        loop.schedule(CONNECT_TIMEOUT_MILLIS, this::closeUnlessConnected);
      }
    } catch (IOException error) {
      close();
    }
  }

  boolean isOpen() {
    return socket.isOpen();
  }

  void send(String line) {
    if (!isOpen() || unsent.size() >= MAX_UNSENT_LINES) {
      return;
    }
    unsent.add(ByteBuffer.wrap(line.concat("\n").getBytes(UTF_8)));
    try {
      if (socket.isConnected()) {
        write();
      }
    } catch (IOException error) {
      close();
    }
  }

  private void onReady() {
    try {
      if (socket.finishConnect()) {
        write();
      }
      if (key.isReadable()) {
        read();
      }
    } catch (IOException error) {
      close();
    }
  }

  private void write() throws IOException {
    while (!unsent.isEmpty()) {
      socket.write(unsent.peek());
      if (unsent.peek().hasRemaining()) {
        break;
      }
      unsent.remove();
    }
    key.interestOps(SelectionKey.OP_READ | (unsent.isEmpty() ? 0 : SelectionKey.OP_WRITE));
  }

  private void read() throws IOException {
    READ_BUFFER.clear();
    int count = socket.read(READ_BUFFER);
    if (count < 0) {
      close();
      return;
    }
    byte[] bytes = READ_BUFFER.array();
    int start = 0;
    for (int end = 0; end < count; end++) {
      if (bytes[end] == '\n') {
        partialLine.write(bytes, start, end - start);
        receiver.accept(this, partialLine.toString("UTF-8"));
        partialLine.reset();
        start = end + 1;
      }
    }
    partialLine.write(bytes, start, count - start);
  }

  private void closeUnlessConnected() {
    if (!socket.isConnected()) {
      close();
    }
  }

  private void close() {
    try {
      socket.close();
    } catch (IOException error) {
      throw new UncheckedIOException(error);
    }
  }
}
