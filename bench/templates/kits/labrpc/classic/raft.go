// This program runs one server or clerk of the Raft key-value lab.
package main

import (
	kvraft "@@root@@kvraft"
	"@@root@@splitbrain/host"
)

func main() { host.Run(host.Roles{"server": server, "clerk": clerk}) }

func server() {
	host.Serve(kvraft.StartKVServer(host.Ends(0), host.Me, host.Persister(), *host.MaxRaftState))
}

func clerk() {
	host.ServeClerk(func() host.Clerk { return kvraft.MakeClerk(host.Ends(0)) })
}
