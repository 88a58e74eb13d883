// Command viewstamped is a key-value store that uses Viewstamped Replication. It has a log on disk, snapshots,
// leases, leadership transfer and request ids.
//
// It is correct unless -bug enables one of the bugs in bugs.toml. Each of them is a call of bug in the source.
package main

import (
	"bufio"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"strconv"
	"strings"
	"time"
)

const (
	clientPort     = ":7000"
	peerPort       = ":7001"
	dialTimeout    = 200 * time.Millisecond
	sendTimeout    = time.Second
	requestTimeout = 5 * time.Second
)

var (
	enabledBug    = flag.String("bug", "none", "the bugs to enable, separated by commas")
	snapshotEvery = flag.Int("snapshot-every", 1000, "operations between snapshots")
	segmentBytes  = flag.Int("segment-bytes", 1<<20, "size of a log segment")
	maxSessions   = flag.Int("sessions", 1024, "capacity of the client table")
)

func bug(name string) bool { return strings.Contains(","+*enabledBug+",", ","+name+",") }

func main() {
	index := flag.Int("index", 0, "position of this server in -cluster")
	cluster := flag.String("cluster", "", "hosts of all servers, separated by commas")
	flag.Parse()
	log.SetFlags(0)
	hosts := strings.Split(*cluster, ",")
	r := newReplica(*index, hosts)
	go r.runTimer()
	go accept(hosts[*index]+peerPort, r.servePeer)
	accept(hosts[*index]+clientPort, r.serveClient)
}

func accept(address string, serve func(net.Conn)) {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		log.Fatal(err)
	}
	for {
		if conn, err := listener.Accept(); err == nil {
			go serve(conn)
		}
	}
}

// dialPeer returns a queue of messages for a peer. Messages are dropped while the peer is unreachable.
func dialPeer(host string) chan<- Message {
	queue := make(chan Message, 64)
	go func() {
		var conn net.Conn
		for message := range queue {
			if conn != nil && transmit(conn, message) {
				continue
			}
			var err error
			if conn, err = net.DialTimeout("tcp", host+peerPort, dialTimeout); err == nil {
				go closeAtEOF(conn)
				transmit(conn, message)
			}
		}
	}()
	return queue
}

// transmit sends a message. It closes the connection if that fails.
func transmit(conn net.Conn, message Message) bool {
	conn.SetWriteDeadline(time.Now().Add(sendTimeout))
	err := json.NewEncoder(conn).Encode(message)
	if err != nil {
		conn.Close()
	}
	return err == nil
}

// closeAtEOF notices that a peer has stopped, so that the next message uses a new connection.
func closeAtEOF(conn net.Conn) {
	io.Copy(io.Discard, conn)
	conn.Close()
}

func (r *Replica) servePeer(conn net.Conn) {
	defer conn.Close()
	decoder := json.NewDecoder(conn)
	for {
		var message Message
		if decoder.Decode(&message) != nil {
			return
		}
		r.receive(message)
	}
}

func (r *Replica) serveClient(conn net.Conn) {
	defer conn.Close()
	lines := bufio.NewScanner(conn)
	lines.Buffer(nil, 16<<20)
	for lines.Scan() {
		fmt.Fprintln(conn, r.respond(strings.Fields(lines.Text())))
	}
}

func (r *Replica) respond(words []string) string {
	switch {
	case len(words) == 1 && words[0] == "STATUS":
		return r.role()
	case len(words) == 1 && words[0] == "TRANSFER":
		return r.transfer()
	case len(words) == 2 && words[0] == "GET":
		return r.read(words[1])
	case len(words) >= 5: // SET, APPEND or CAS, followed by: client, sequence, key, value, expected
		sequence, _ := strconv.Atoi(words[2])
		entry := Entry{Kind: words[0], Client: words[1], Sequence: sequence, Key: words[3], Value: words[4]}
		if len(words) > 5 {
			entry.Expected = words[5]
		}
		timeout := time.NewTimer(requestTimeout)
		defer timeout.Stop()
		select {
		case response := <-r.submit(entry):
			return response
		case <-timeout.C:
			return "TIMEOUT"
		}
	}
	return "ERROR bad request"
}
