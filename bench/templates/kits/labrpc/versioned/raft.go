// This program runs one server or clerk of the Raft key-value lab.
package main

import (
	kvraft "@@root@@kvraft1"
	"@@root@@splitbrain/host"
)

func main() { host.Run(host.Roles{"server": server, "clerk": clerk}) }

func server() {
	host.Serve(kvraft.StartKVServer(host.Ends(0), 0, host.Me, host.Persister(), *host.MaxRaftState))
}

func clerk() {
	servers := host.Rotated(host.Names(0))
	host.ServeVersionedClerk(func() host.VersionedClerk { return kvraft.MakeClerk(host.Clnt(), servers) })
}
