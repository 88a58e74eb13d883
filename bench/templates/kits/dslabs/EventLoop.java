package splitbrain;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.channels.SelectableChannel;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentLinkedQueue;

/** Runs socket callbacks and timers on one thread, because thread switches slow the simulator. */
final class EventLoop implements Runnable {
  private final Selector selector;
  private final TreeMap<Long, List<Runnable>> timers = new TreeMap<>();
  private final Queue<Runnable> submitted = new ConcurrentLinkedQueue<>();

  EventLoop() throws IOException {
    selector = Selector.open();
  }

  static long nowMillis() {
    return System.nanoTime() / 1_000_000;
  }

  /** Runs a task soon. This is the only method that other threads may call. */
  void submit(Runnable task) {
    submitted.add(task);
    selector.wakeup();
  }

  void schedule(long delayMillis, Runnable task) {
    timers.computeIfAbsent(nowMillis() + delayMillis, time -> new ArrayList<>()).add(task);
  }

  SelectionKey watch(SelectableChannel channel, int events, Runnable callback) throws IOException {
    return channel.configureBlocking(false).register(selector, events, callback);
  }

  @Override
  public void run() {
    while (true) {
      awaitEvents();
      while (!submitted.isEmpty()) {
        submitted.remove().run();
      }
      for (SelectionKey key : selector.selectedKeys()) {
        if (key.isValid()) {
          ((Runnable) key.attachment()).run();
        }
      }
      selector.selectedKeys().clear();
      long now = nowMillis();
      while (timers.floorKey(now) != null) {
        timers.pollFirstEntry().getValue().forEach(Runnable::run);
      }
    }
  }

  private void awaitEvents() {
    try {
      if (timers.isEmpty()) {
        selector.select();
      } else {
        selector.select(Math.max(1, timers.firstKey() - nowMillis()));
      }
    } catch (IOException error) {
      throw new UncheckedIOException(error);
    }
  }
}
