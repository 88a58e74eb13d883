package dslabs.paxos;

import dslabs.common.AtMostOnce;
import dslabs.common.Request;
import dslabs.framework.Address;
import dslabs.framework.Application;
import dslabs.framework.Message;
import dslabs.framework.Node;

/** Each request is forwarded to the last server, even by that server itself, which then replies. */
public class PaxosServer extends Node {
  private final Address leader;
  private final AtMostOnce store;

  public PaxosServer(Address self, Address[] servers, Application application) {
    super(self);
    leader = servers[servers.length - 1];
    store = new AtMostOnce(application);
  }

  public void handleMessage(Message message, Address from, Address to) {
    Request request = (Request) message;
    if (from.equals(request.client())) {
      send(request, leader);
    } else {
      send(store.execute(request), request.client());
    }
  }
}
