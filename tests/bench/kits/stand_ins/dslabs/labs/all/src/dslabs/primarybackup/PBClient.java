package dslabs.primarybackup;

import dslabs.common.RetryingClient;
import dslabs.framework.Address;
import dslabs.framework.Message;

/** Polls the view server without a pause for as long as a request is pending. */
class PBClient extends RetryingClient {
  private final Address viewServer;

  PBClient(Address self, Address viewServer) {
    super(self);
    this.viewServer = viewServer;
  }

  protected void attempt() {
    send(new ViewServer.GetView(), viewServer);
  }

  public void handleMessage(Message message, Address from, Address to) {
    if (pending != null && from == viewServer && message instanceof ViewServer.View view) {
      view.primary().ifPresent(primary -> send(pending, primary));
      attempt();
    }
    super.handleMessage(message, from, to);
  }
}
