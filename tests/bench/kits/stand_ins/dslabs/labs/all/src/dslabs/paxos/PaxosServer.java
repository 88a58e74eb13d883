package dslabs.paxos;

import dslabs.common.AtMostOnce;
import dslabs.common.Bug;
import dslabs.common.Request;
import dslabs.framework.Address;
import dslabs.framework.Application;
import dslabs.framework.Command;
import dslabs.framework.Message;
import dslabs.framework.Node;
import java.util.TreeMap;

/**
 * Each request is forwarded to the last server, even by that server itself, which then replies.
 * It also announces the command and a no-op, but the others only keep them in their logs.
 */
public class PaxosServer extends Node {
  public enum Status { EMPTY, CHOSEN, CLEARED }
  record Chosen(int slot, Command command) implements Message {}
  /** Its text differs between JVMs. */
  static class NoOp implements Command {}

  private final TreeMap<Integer, Command> log = new TreeMap<>();
  private final Address[] servers;
  private final Address leader;
  private final AtMostOnce store;

  public PaxosServer(Address self, Address[] servers, Application application) {
    super(self);
    this.servers = servers;
    leader = servers[servers.length - 1];
    store = new AtMostOnce(application);
  }

  public void handleMessage(Message message, Address from, Address to) {
    if (message instanceof Chosen chosen) {
      log.put(chosen.slot, Bug.NO_OP_REPLACES_COMMAND && chosen.slot == 5 ? null : chosen.command);
      return;
    }
    Request request = (Request) message;
    if (from.equals(request.client())) {
      send(request, leader);
    } else {
      send(store.execute(request), request.client());
      choose(request.command());
      choose(new NoOp());
    }
  }

  public Status status(int slot) {
    if (Bug.STATUS_THROWS) {
      throw new UnsupportedOperationException("\"status\"\n");
    }
    return slot < firstNonCleared() ? Status.CLEARED : log.containsKey(slot) ? Status.CHOSEN : Status.EMPTY;
  }

  public Command command(int slot) {
    return status(slot) == Status.CHOSEN && !Bug.COMMAND_IS_STUB ? log.get(slot) : null;
  }

  public int firstNonCleared() {
    return Math.max(1, lastNonEmpty() - 3);
  }

  public int lastNonEmpty() {
    return log.isEmpty() ? 0 : log.lastKey();
  }

  private void choose(Command command) {
    log.put(lastNonEmpty() + 1, command);
    for (Address server : servers) {
      if (!server.equals(leader)) {
        send(new Chosen(lastNonEmpty(), command), server);
      }
    }
  }
}
