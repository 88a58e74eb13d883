// This program runs one server or clerk of the Paxos key-value lab.
package main

import (
	"@@root@@kvpaxos"
	"@@root@@splitbrain/host"
)

func main() { host.Run(host.Roles{"server": server, "clerk": clerk}) }

func server() { kvpaxos.StartServer(host.Groups[0], host.Me) }

// Most clerks prefer the first server in their list. Rotating it makes the servers compete for Paxos instances.
func clerk() {
	all := host.Groups[0]
	var servers []string
	for i := range all {
		servers = append(servers, all[(host.Number+i)%len(all)])
	}
	host.ServeClerk(func() host.Clerk { return kvpaxos.MakeClerk(servers) })
}
