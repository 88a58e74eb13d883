// This program runs one process of the primary-backup lab.
package main

import (
	"fmt"

	"@@root@@pbservice"
	"@@root@@splitbrain/host"
	"@@root@@viewservice"
)

func main() { host.Run(host.Roles{"view": view, "server": server, "clerk": clerk}) }

func view() { @@start_view_server@@ }

func server() { pbservice.StartServer(host.Groups[0][0], host.Endpoint) }

func clerk() {
	name := fmt.Sprint("clerk-", host.Number)
	host.ServeClerk(func() host.Clerk { return pbservice.MakeClerk(host.Groups[0][0], name) })
}
