// Package host runs each server and clerk of a lab in its own process, for Splitbrain.
package host

import (
	cryptorand "crypto/rand"
	"encoding/binary"
	"flag"
	"log"
	"math/rand"
	"strings"
	"time"
)

const (
	maxServers = 32
	startSlots = 64 // Processes start in different milliseconds of a cycle of this length.
)

// The settings of this process, from its command line.
var (
	Groups   [][]string // The servers' endpoints. In a sharded store, group 0 keeps the configuration.
	Endpoint string     // This server's endpoint, which is Groups[Group][Me].
	Group    int
	Me       int
	Number   int // Unique among all servers and clerks of a run.
)

// Roles has a function that starts each type of process.
type Roles map[string]func()

// Run starts the role that the command line names, and never returns. For example:
//
//	-role server -number 2 -listen b:7000 a:7000,b:7000,c:7000
func Run(roles Roles) {
	role := flag.String("role", "", "the type of this process")
	flag.IntVar(&Number, "number", 0, "the number of this server or clerk")
	flag.StringVar(&Endpoint, "listen", "", "the endpoint of this server")
	flag.Parse()
	start, known := roles[*role]
	if !known {
		log.Fatalf("unknown role %q: start this program with `splitbrain run`", *role)
	}
	readGroups(flag.Args())
	if isClerk() {
		Number += maxServers
	}
	awaitStartSlot()
	seedRandom()
	start()
	seedRandom() // The solution may have seeded all servers with the same second.
	for {
		time.Sleep(time.Hour)
	}
}

func isClerk() bool { return Endpoint == "" }

func readGroups(lists []string) {
	for group, list := range lists {
		Groups = append(Groups, strings.Split(list, ","))
		for index, endpoint := range Groups[group] {
			if endpoint == Endpoint {
				Group, Me = group, index
			}
		}
	}
}

// awaitStartSlot keeps apart the IDs and seeds that come from the clock. Simulated processes start simultaneously.
func awaitStartSlot() {
	now := time.Now().UnixNano() / int64(time.Millisecond)
	slots := (int64(Number) + startSlots - now%startSlots) % startSlots
	time.Sleep(time.Duration(slots) * time.Millisecond)
}

// seedRandom is needed before Go 1.20, where all processes would get the same IDs and election timeouts.
func seedRandom() {
	var seed int64
	must(binary.Read(cryptorand.Reader, binary.BigEndian, &seed))
	rand.Seed(seed)
}

func must(err error) {
	if err != nil {
		log.Fatalf("Splitbrain's host: %v", err)
	}
}
