package dslabs.shardkv;

import dslabs.common.Reply;
import dslabs.common.Request;
import dslabs.common.RetryingClient;
import dslabs.framework.Address;
import dslabs.framework.Message;
import dslabs.shardmaster.ShardMaster;
import java.util.List;

public class ShardStoreClient extends RetryingClient {
  private final Address master;
  private final int shards;

  public ShardStoreClient(Address self, Address[] masters, int shards) {
    super(self);
    master = masters[0];
    this.shards = shards;
  }

  protected void attempt() {
    send(new Request(address(), 0, new ShardMaster.Query()), master);
  }

  public void handleMessage(Message message, Address from, Address to) {
    if (pending != null && ((Reply) message).result() instanceof ShardMaster.Configs configs) {
      List<Address[]> owners = configs.owners();
      if (!owners.isEmpty()) send(pending, owners.get(owners.size() - 1)[ShardStoreServer.shardOf(pending, shards)]);
    }
    super.handleMessage(message, from, to);
  }
}
