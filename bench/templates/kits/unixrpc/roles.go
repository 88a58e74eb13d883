package main

import (
	"time"

	"@@root@@splitbrain/host"
	"@@root@@viewservice"
)

const viewPollInterval = 100 * time.Millisecond

// watchViews lets faults target the primary. It calls the handler directly, so that reports show no extra messages.
func watchViews(server *viewservice.ViewServer) {
	primary := ""
	for range time.Tick(viewPollInterval) {
		var reply viewservice.GetReply
		if server.Get(&viewservice.GetArgs{}, &reply) != nil || reply.View.Primary == primary {
			continue
		}
		for _, endpoint := range host.Groups[1] {
			if endpoint != reply.View.Primary {
				host.ReportRoleOf(endpoint, false)
			}
		}
		if primary = reply.View.Primary; primary != "" {
			host.ReportRoleOf(primary, true)
		}
	}
}
