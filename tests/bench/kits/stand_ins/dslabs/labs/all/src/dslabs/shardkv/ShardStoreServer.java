package dslabs.shardkv;

import dslabs.common.AtMostOnce;
import dslabs.common.Bug;
import dslabs.common.Reply;
import dslabs.common.Request;
import dslabs.framework.Address;
import dslabs.framework.Message;
import dslabs.framework.Node;
import dslabs.kvstore.KVStore;
import dslabs.shardmaster.ShardMaster;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** Each shard is a token, which its holder passes to the owner in the latest configuration. */
public class ShardStoreServer extends Node {
  record Shard(int index, int config, AtMostOnce store) {}
  record Transfer(Shard shard, Address to) implements Message {}
  record Received(int index, int config) implements Message {}

  private final Address master;
  private final AtMostOnce[] stores;
  private final Map<Integer, Integer> receivedIn = new HashMap<>();
  private final Map<Received, Transfer> unacknowledged = new HashMap<>();

  ShardStoreServer(Address self, Address[] masters, int shards, Address[] group, int groupId) {
    super(self);
    master = masters[0];
    stores = new AtMostOnce[shards];
    if (groupId == 1 && self.equals(group[0])) {
      Arrays.setAll(stores, index -> new AtMostOnce(new KVStore()));
    }
  }

  static int shardOf(Request request, int shards) {
    return Math.floorMod(((KVStore.Keyed) request.command()).key().hashCode(), shards);
  }

  protected void tick() {
    send(new Request(address(), 0, new ShardMaster.Query()), master);
    unacknowledged.values().forEach(transfer -> send(transfer, transfer.to));
  }

  public void handleMessage(Message message, Address from, Address to) {
    if (message instanceof Request request) {
      AtMostOnce store = stores[shardOf(request, stores.length)];
      if (store != null) send(store.execute(request), from);
    } else if (message instanceof Reply reply) {
      handOver(((ShardMaster.Configs) reply.result()).owners());
    } else if (message instanceof Transfer transfer) {
      install(transfer.shard, from);
    } else {
      unacknowledged.remove(message);
    }
  }

  private void handOver(List<Address[]> configs) {
    int latest = configs.size() - 1;
    for (int index = 0; index < stores.length; index++) {
      if (stores[index] == null || latest <= receivedIn.getOrDefault(index, 0)) continue;
      Address owner = configs.get(latest)[index];
      if (owner.equals(address())) continue;
      unacknowledged.put(new Received(index, latest), new Transfer(new Shard(index, latest, stores[index]), owner));
      stores[index] = null;
    }
  }

  private void install(Shard shard, Address from) {
    if (shard.config > receivedIn.getOrDefault(shard.index, 0)) {
      receivedIn.put(shard.index, shard.config);
      stores[shard.index] = Bug.EMPTY_SHARD ? new AtMostOnce(new KVStore()) : shard.store;
    }
    send(new Received(shard.index, shard.config), from);
  }
}
