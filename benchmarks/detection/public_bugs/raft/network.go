package main

import (
	"bufio"
	"encoding/json"
	"net"
	"strings"
)

// A message travels between servers as one line of JSON.
type message struct {
	Type string
	From int
	Term int

	Index    int       `json:",omitempty"` // the entry before Entries, a candidate's last entry, or the subject of a reply
	LogTerm  int       `json:",omitempty"` // the term of that entry
	Entries  []entry   `json:",omitempty"`
	Commit   int       `json:",omitempty"`
	Round    int       `json:",omitempty"` // the leader's heartbeat round, which replies repeat
	Hint     int       `json:",omitempty"` // in a rejection, an index at which the logs may match
	Transfer bool      `json:",omitempty"` // the leader has asked for this election
	Snapshot *snapshot `json:",omitempty"`
}

// A request is one line from a client. It gets exactly one response.
type request struct {
	words    []string
	response chan<- string
}

func accept(listener net.Listener, events chan<- any) {
	for {
		conn, err := listener.Accept()
		must(err)
		go serve(conn, events)
	}
}

// serve reads messages from a peer, or requests from a client.
func serve(conn net.Conn, events chan<- any) {
	defer conn.Close()
	reader := bufio.NewReader(conn)
	response := make(chan string, 1)
	for {
		line, err := reader.ReadBytes('\n')
		if err != nil {
			return
		}
		if line[0] == '{' {
			var m message
			if json.Unmarshal(line, &m) != nil {
				return
			}
			events <- m
			continue
		}
		events <- request{strings.Fields(string(line)), response}
		if _, err := conn.Write([]byte(<-response + "\n")); err != nil {
			return
		}
	}
}

// A link sends messages to one peer, in order. It drops them if the peer is unreachable or too slow.
type link chan []byte

func newLink(endpoint string) link {
	l := make(link, 256)
	go l.run(endpoint)
	return l
}

func (l link) send(m message) {
	select {
	case l <- append(encode(m), '\n'):
	default:
	}
}

func (l link) run(endpoint string) {
	var conn net.Conn
	for data := range l {
		for queued := len(l); queued > 0; queued-- {
			data = append(data, <-l...)
		}
		var err error
		if conn == nil {
			if conn, err = net.DialTimeout("tcp", endpoint, electionTimeout); err != nil {
				continue
			}
		}
		if _, err = conn.Write(data); err != nil {
			conn.Close()
			conn = nil
		}
	}
}

func encode(value any) []byte {
	data, err := json.Marshal(value)
	must(err)
	return data
}
