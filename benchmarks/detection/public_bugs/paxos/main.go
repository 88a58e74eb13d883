// Command server is a replicated key-value store that uses Multi-Paxos and quorum reads.
// The flag -bug enables one of the bugs in bugs.toml.
package main

import (
	"flag"
	"log"
	"net"
	"strings"
	"time"
)

const (
	tickInterval    = 40 * time.Millisecond
	repairInterval  = 100 * time.Millisecond
	readRetry       = 200 * time.Millisecond
	electionTimeout = 400 * time.Millisecond
	requestTimeout  = 3 * time.Second
	maxBatch        = 64
)

var (
	self          = flag.Int("index", 0, "this server's position in -cluster")
	cluster       = flag.String("cluster", "", "the endpoints of all servers, separated by commas")
	bug           = flag.String("bug", "none", "the bug to enable")
	snapshotEvery = flag.Int("snapshot-every", 1000, "slots between snapshots")
	cacheSize     = flag.Int("cache-size", 500, "chosen entries that are kept in memory for catch-up")
	chunkSize     = flag.Int("chunk-size", 16384, "bytes per message of a snapshot transfer")
)

// must ends the process after an error. A failed write or sync leaves the disk in an unknown state.
func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	flag.Parse()
	log.SetFlags(log.Lmicroseconds)
	endpoints := strings.Split(*cluster, ",")
	n := newNode(endpoints)
	n.recoverFromDisk()

	listener, err := net.Listen("tcp", endpoints[*self])
	must(err)
	messages, requests := make(chan message, 256), make(chan request, 256)
	go listen(listener, messages, requests)

	ticker := time.NewTicker(tickInterval)
	for {
		select {
		case m := <-messages:
			n.receive(m)
		case r := <-requests:
			n.serve(r)
		case <-ticker.C:
			n.tick()
		}
		n.finishReads()
		if n.state.Applied-n.snapshotSlot >= *snapshotEvery {
			n.compact()
		}
	}
}
