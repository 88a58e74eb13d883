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
  private long now = readClock();

  EventLoop() throws IOException {
    selector = Selector.open();
  }

  /** Returns the time at which the loop last woke up. */
  long nowMillis() {
    return now;
  }

  /** Runs a task soon. This is the only method that other threads may call. */
  void submit(Runnable task) {
    submitted.add(task);
    selector.wakeup();
  }

  void schedule(long delayMillis, Runnable task) {
    timers.computeIfAbsent(now + delayMillis, time -> new ArrayList<>()).add(task);
  }

  SelectionKey watch(SelectableChannel channel, int events, Runnable callback) throws IOException {
    return channel.configureBlocking(false).register(selector, events, callback);
  }

  @Override
  public void run() {
    while (true) {
      awaitEvents();
      now = readClock();
      while (!submitted.isEmpty()) {
        submitted.remove().run();
      }
      for (SelectionKey key : selector.selectedKeys()) {
        if (key.isValid()) {
          ((Runnable) key.attachment()).run();
        }
      }
      selector.selectedKeys().clear();
      while (timers.floorKey(now) != null) {
        timers.pollFirstEntry().getValue().forEach(Runnable::run);
      }
    }
  }

  private static long readClock() {
    return System.nanoTime() / 1_000_000;
  }

  private void awaitEvents() {
    try {
      if (timers.isEmpty()) {
        selector.select();
      } else {
        selector.select(timers.firstKey() - now);
      }
    } catch (IOException error) {
      throw new UncheckedIOException(error);
    }
  }
}
