package dslabs.framework;

import java.util.function.Consumer;
import org.apache.commons.lang3.tuple.Pair;
import org.apache.commons.lang3.tuple.Triple;

/** Has only the methods that the kit calls. */
public abstract class Node {
  private final Address self;
  private Consumer<Triple<Address, Address, Message>> network;
  private Consumer<Triple<Address, Timer, Pair<Integer, Integer>>> clock;

  private record Tick() implements Timer {}

  protected Node(Address self) {
    this.self = self;
  }

  public void config(
      Consumer<Triple<Address, Address, Message>> network,
      Object broadcasts,
      Consumer<Triple<Address, Timer, Pair<Integer, Integer>>> clock,
      Consumer<Throwable> errors,
      boolean logsErrors) {
    this.network = network;
    this.clock = clock;
  }

  public Address address() {
    return self;
  }

  public void init() {
    onTimer(new Tick(), self);
  }

  public void onTimer(Timer timer, Address owner) {
    tick();
    clock.accept(Triple.of(self, timer, Pair.of(80, 120)));
  }

  public abstract void handleMessage(Message message, Address from, Address to);

  protected void tick() {}

  protected void send(Message message, Address to) {
    network.accept(Triple.of(self, to, message));
  }
}
