package dslabs.primarybackup;

import dslabs.framework.Address;
import dslabs.framework.Message;
import dslabs.framework.Node;
import java.util.Optional;

/** The first server that pings remains the primary. */
class ViewServer extends Node {
  record Ping() implements Message {}
  record GetView() implements Message {}
  record View(Optional<Address> primary) implements Message {}
  record Roles(Address primary) {}
  record ViewReply(Roles view) implements Message {}

  private Address primary;

  ViewServer(Address self) {
    super(self);
  }

  public void handleMessage(Message message, Address from, Address to) {
    if (message instanceof GetView) {
      send(new View(Optional.ofNullable(primary)), from);
    } else {
      primary = primary == null ? from : primary;
      send(new ViewReply(new Roles(primary)), from);
    }
  }
}
