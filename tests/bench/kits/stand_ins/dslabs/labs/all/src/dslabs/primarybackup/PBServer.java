package dslabs.primarybackup;

import dslabs.common.AtMostOnce;
import dslabs.common.Request;
import dslabs.framework.Address;
import dslabs.framework.Application;
import dslabs.framework.Message;
import dslabs.framework.Node;

class PBServer extends Node {
  private final Address viewServer;
  private final AtMostOnce store;

  PBServer(Address self, Address viewServer, Application application) {
    super(self);
    this.viewServer = viewServer;
    store = new AtMostOnce(application);
  }

  protected void tick() {
    send(new ViewServer.Ping(), viewServer);
  }

  public void handleMessage(Message message, Address from, Address to) {
    if (message instanceof Request request) {
      send(store.execute(request), from);
    }
  }
}
