package dslabs.common;

import dslabs.framework.Address;
import dslabs.framework.Application;
import java.util.HashMap;
import java.util.Map;

/** It travels with a shard, although it cannot be serialized in the usual way. */
public class AtMostOnce {
  private final Application application;
  private final Map<Address, Reply> replies = new HashMap<>();

  public AtMostOnce(Application application) {
    this.application = application;
  }

  public Reply execute(Request request) {
    Reply last = replies.get(request.client());
    if (last == null || request.number() == 0 || request.number() > last.number() || Bug.NO_DEDUPLICATION) {
      replies.put(request.client(), new Reply(request.number(), application.execute(request.command())));
    }
    return replies.get(request.client());
  }
}
