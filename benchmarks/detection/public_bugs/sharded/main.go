// Command server is a sharded, replicated, linearizable key-value store.
//
// Each replica group keeps one log for all of its shards. A single coordinator
// appoints the groups' leaders and moves shards between groups. The groups keep
// serving while the coordinator is down, but failovers and moves wait for it.
package main

import (
	"flag"
	"log"
	"strings"
	"time"
)

// All protocol timeouts count ticks, so they do not depend on the wall clock.
const tickInterval = 100 * time.Millisecond

// config holds the command line. Servers are identified by their client endpoints.
type config struct {
	self          string
	coordinator   string
	groups        [][]string
	snapshotEvery int
	maxBatch      int
}

// groupOf returns the number of the server's replica group, or -1.
func (c config) groupOf(server string) int {
	for group, members := range c.groups {
		for _, member := range members {
			if member == server {
				return group
			}
		}
	}
	return -1
}

func (c config) majority(group int) int {
	return len(c.groups[group])/2 + 1
}

// A node is a coordinator or a replica. Only the event loop calls its methods.
type node interface {
	onTick()
	onMessage(message)
	onRequest(request)
	// flush runs after each batch of events.
	flush()
}

func parseFlags() config {
	var c config
	flag.StringVar(&c.self, "self", "", "this server's client endpoint; peers use the next port")
	flag.StringVar(&c.coordinator, "coordinator", "", "the coordinator's endpoint")
	flag.Func("group", "a replica group's endpoints, separated by commas (repeatable)", func(list string) error {
		c.groups = append(c.groups, strings.Split(list, ","))
		return nil
	})
	flag.IntVar(&c.snapshotEvery, "snapshot-every", 1000, "applied entries between two log compactions")
	flag.IntVar(&c.maxBatch, "max-batch", 64, "maximum number of entries in a message")
	flag.Func("bug", "the bug to enable, or none", enableBug)
	flag.Parse()
	if len(c.groups) < 2 || c.coordinator == "" {
		log.Fatal("pass -coordinator, and -group at least twice")
	}
	if c.self != c.coordinator && c.groupOf(c.self) < 0 {
		log.Fatal("-self must be the coordinator or a member of a group")
	}
	if c.snapshotEvery < 1 || c.maxBatch < 1 {
		log.Fatal("-snapshot-every and -max-batch must be positive")
	}
	return c
}

func main() {
	log.SetFlags(log.Ltime | log.Lmicroseconds)
	c := parseFlags()
	var n node
	if c.self == c.coordinator {
		n = newCoordinator(c)
	} else {
		n = newReplica(c)
	}

	messages := make(chan message, 256)
	requests := make(chan request, 256)
	listenForPeers(c.self, messages)
	listenForClients(c.self, requests)
	ticker := time.NewTicker(tickInterval)
	for {
		select {
		case <-ticker.C:
			n.onTick()
		case m := <-messages:
			n.onMessage(m)
		case r := <-requests:
			n.onRequest(r)
		}
		// Requests that are already waiting share one sync.
		for waiting := len(requests); waiting > 0; waiting-- {
			n.onRequest(<-requests)
		}
		n.flush()
	}
}

// must exits after an error. A server cannot trust its files after a failed write or sync.
func must(err error) {
	if err != nil {
		log.Fatalf("exiting: %v", err)
	}
}

func min(a, b int) int {
	if a < b {
		return a
	}
	return b
}

func max(a, b int) int {
	if a > b {
		return a
	}
	return b
}
