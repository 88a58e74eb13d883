package dslabs.paxos;

import dslabs.common.RetryingClient;
import dslabs.framework.Address;

public class PaxosClient extends RetryingClient {
  private final Address server;

  public PaxosClient(Address self, Address[] servers) {
    super(self);
    server = servers[0];
  }

  protected void attempt() {
    send(pending, server);
  }
}
