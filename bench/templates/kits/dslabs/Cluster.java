package splitbrain;

import dslabs.framework.Address;
import java.net.InetSocketAddress;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** The addresses and TCP endpoints of the servers. */
final class Cluster {
  private final Map<Address, InetSocketAddress> endpoints = new LinkedHashMap<>();

  /** Parses a list such as "server1=10.0.0.1:7000,server2=10.0.0.2:7000". */
  Cluster(String list) {
    for (String entry : list.split(",")) {
      String[] parts = entry.replace('=', ':').split(":");
      int port = Integer.parseInt(parts[2]);
      endpoints.put(Name.of(parts[0]), new InetSocketAddress(parts[1], port));
    }
  }

  boolean contains(Address address) {
    return endpoints.containsKey(address);
  }

  InetSocketAddress endpoint(Address server) {
    return endpoints.get(server);
  }

  Address[] withPrefix(String prefix) {
    List<Address> servers = new ArrayList<>();
    for (Address server : endpoints.keySet()) {
      if (server.toString().startsWith(prefix)) {
        servers.add(server);
      }
    }
    return servers.toArray(new Address[0]);
  }

  /** Returns a replica group of the sharded lab: group 2 has server2-1, server2-2, and so on. */
  Address[] group(int id) {
    return withPrefix("server" + id + "-");
  }
}
