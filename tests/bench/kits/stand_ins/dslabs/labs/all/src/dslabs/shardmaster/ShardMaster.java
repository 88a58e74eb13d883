package dslabs.shardmaster;

import dslabs.common.Bug;
import dslabs.framework.Address;
import dslabs.framework.Application;
import dslabs.framework.Command;
import dslabs.framework.Result;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;

/** The first server of each group owns the group's shards. */
public class ShardMaster implements Application {
  public record Join(int group, Set<Address> servers) implements Command {}
  public record Leave(int group) implements Command {}
  public record Move(int group, int shard) implements Command {}
  public record Query() implements Command {}
  public record Ok() implements Result {}
  public record Rejected() implements Result {}
  public record Configs(List<Address[]> owners) implements Result {}

  private final Map<Integer, Address> groups = new TreeMap<>();
  private final List<Address[]> configs = new ArrayList<>();
  private final Address[] owners;

  public ShardMaster(int shards) {
    owners = new Address[shards];
  }

  public Result execute(Command command) {
    if (command instanceof Join join) {
      groups.put(join.group, Collections.min(join.servers));
      rebalance();
    } else if (command instanceof Leave leave) {
      groups.remove(leave.group);
      rebalance();
    } else if (command instanceof Move move) {
      if (Bug.REJECTED_MOVE) {
        return new Rejected();
      }
      owners[move.shard - 1] = groups.get(move.group);
    } else {
      return new Configs(configs.subList(0, configs.size())); // a view, which needs a copy
    }
    configs.add(owners.clone());
    return new Ok();
  }

  private void rebalance() {
    List<Address> servers = List.copyOf(groups.values());
    Arrays.setAll(owners, shard -> servers.get(shard % servers.size()));
  }
}
