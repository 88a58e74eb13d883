// This program runs one server or clerk of the Paxos key-value lab.
package main

import (
	"@@root@@kvpaxos"
	"@@root@@splitbrain/host"
)

func main() { host.Run(host.Roles{"server": server, "clerk": clerk}) }

func server() { kvpaxos.StartServer(host.Groups[0], host.Me) }

func clerk() {
	host.ServeClerk(func() host.Clerk { return kvpaxos.MakeClerk(host.Rotated(host.Groups[0])) })
}
