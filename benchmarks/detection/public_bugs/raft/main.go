// Command server is a key-value store that uses Raft, with a write-ahead log, snapshots, leases and request ids.
// It is correct unless -bug enables one of the imitated public bugs in bugs.toml.
package main

import (
	"flag"
	"hash/maphash"
	"log"
	"math/rand"
	"net"
	"strings"
	"time"
)

const (
	heartbeatInterval = 50 * time.Millisecond
	electionTimeout   = 300 * time.Millisecond // the minimum; the maximum is twice as long
	leaseDuration     = 200 * time.Millisecond // must be shorter than electionTimeout
)

var (
	index         = flag.Int("index", 0, "this server's position in -cluster")
	cluster       = flag.String("cluster", "127.0.0.1:7000", "the endpoints of all servers, separated by commas")
	enabledBug    = flag.String("bug", "none", "the bugs to enable, separated by commas")
	snapshotEvery = flag.Int("snapshot-every", 1000, "the number of applied entries between snapshots")
	maxBatch      = flag.Int("max-batch", 64, "the maximum number of entries in one message")
)

func bug(name string) bool { return strings.Contains(","+*enabledBug+",", ","+name+",") }

func main() {
	flag.Parse()
	log.SetFlags(0)
	rand.Seed(int64(new(maphash.Hash).Sum64())) // random, but independent of the date

	endpoints := strings.Split(*cluster, ",")
	n := newNode(*index, endpoints)
	listener, err := net.Listen("tcp", endpoints[*index])
	must(err)
	events := make(chan any, 256)
	go accept(listener, events)

	// Only this loop touches the node. All queued events share one write to the log.
	ticker := time.NewTicker(heartbeatInterval)
	for {
		select {
		case <-ticker.C:
			n.tick()
		case event := <-events:
			n.handle(event)
			for queued := len(events); queued > 0; queued-- {
				n.handle(<-events)
			}
		}
		n.flush()
	}
}

// must exits after an error. After a failed write or sync, only recovery can tell which data is on disk.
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
