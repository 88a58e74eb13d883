package dslabs.common;

import dslabs.framework.Address;
import dslabs.framework.Client;
import dslabs.framework.Command;
import dslabs.framework.Message;
import dslabs.framework.Node;
import dslabs.framework.Result;

public abstract class RetryingClient extends Node implements Client {
  protected Request pending;
  private Result result;
  private int number;

  protected RetryingClient(Address self) {
    super(self);
  }

  protected abstract void attempt();

  public void sendCommand(Command command) {
    pending = new Request(address(), ++number, command);
    attempt();
  }

  public boolean hasResult() {
    return pending == null;
  }

  public Result getResult() {
    return result;
  }

  protected void tick() {
    if (pending != null) attempt();
  }

  public void handleMessage(Message message, Address from, Address to) {
    if (pending != null && message instanceof Reply reply && reply.number() == number) {
      result = reply.result();
      pending = null;
    }
  }
}
