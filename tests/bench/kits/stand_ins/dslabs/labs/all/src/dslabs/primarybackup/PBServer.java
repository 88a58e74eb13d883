package dslabs.primarybackup;

import dslabs.common.AtMostOnce;
import dslabs.common.Bug;
import dslabs.common.Request;
import dslabs.framework.Address;
import dslabs.framework.Application;
import dslabs.framework.Message;
import dslabs.framework.Node;

class PBServer extends Node {
  private final Address viewServer;
  private final AtMostOnce store;
  private Address awaited;
  private int requests;

  PBServer(Address self, Address viewServer, Application application) {
    super(self);
    this.viewServer = viewServer;
    store = new AtMostOnce(application);
    if (Bug.CONSTRUCTOR_THROWS) {
      throw new IllegalStateException("no view");
    }
  }

  protected void tick() {
    send(new ViewServer.Ping(), viewServer);
  }

  public void handleMessage(Message message, Address from, Address to) {
    if (message instanceof Request request && (!Bug.AWAITS_RETRY || mayServe(from))) {
      send(store.execute(request), from);
    }
  }

  /** The 20th request reserves the server until its client has retried for several seconds. */
  private boolean mayServe(Address client) {
    if (awaited == null || awaited.equals(client)) {
      requests++;
      awaited = 20 <= requests && requests < 270 ? client : null;
    }
    return awaited == null;
  }
}
