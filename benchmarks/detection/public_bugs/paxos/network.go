package main

import (
	"bufio"
	"encoding/json"
	"io"
	"net"
	"strings"
	"time"
)

// peerGreeting is the first line on a connection between servers. JSON messages follow it.
const peerGreeting = "PEER\n"

type message struct {
	Kind    string
	From    int
	Ballot  int
	Slot    int     `json:",omitempty"` // Its meaning depends on Kind.
	Chosen  int     `json:",omitempty"` // The sender has applied all slots up to this one.
	Last    int     `json:",omitempty"` // The leader's last proposal.
	Behind  bool    `json:",omitempty"` // The follower lacks some of the leader's proposals.
	Entries []entry `json:",omitempty"`
	Context string  `json:",omitempty"` // Identifies a request for a read index.
	Offset  int     `json:",omitempty"`
	Data    []byte  `json:",omitempty"`
	Done    bool    `json:",omitempty"`
}

// A request is a client's line. Its channel has room for the one response.
type request struct {
	line     string
	response chan string
}

// newLink returns a queue of messages to a peer. They may be lost, but are never duplicated.
func newLink(endpoint string) chan message {
	queue := make(chan message, 256)
	go func() {
		for first := range queue {
			if conn, err := net.DialTimeout("tcp", endpoint, 300*time.Millisecond); err == nil {
				transmit(conn, first, queue)
				conn.Close()
				continue
			}
			time.Sleep(tickInterval)
			for len(queue) > 0 {
				<-queue
			}
		}
	}()
	return queue
}

// transmit sends messages until the connection fails.
func transmit(conn net.Conn, first message, queue chan message) {
	writer := bufio.NewWriter(conn)
	writer.WriteString(peerGreeting)
	encoder := json.NewEncoder(writer)
	for m := first; ; m = <-queue {
		conn.SetWriteDeadline(time.Now().Add(requestTimeout))
		if encoder.Encode(m) != nil || len(queue) == 0 && writer.Flush() != nil {
			return
		}
	}
}

func listen(listener net.Listener, messages chan<- message, requests chan<- request) {
	for {
		conn, err := listener.Accept()
		must(err)
		go handle(conn, messages, requests)
	}
}

func handle(conn net.Conn, messages chan<- message, requests chan<- request) {
	defer conn.Close()
	reader := bufio.NewReader(conn)
	for {
		line, err := reader.ReadString('\n')
		if err != nil {
			return
		}
		if line == peerGreeting {
			receiveMessages(reader, messages)
			return
		}
		r := request{strings.TrimSpace(line), make(chan string, 1)}
		requests <- r
		response, timeout := "ERROR timeout", time.NewTimer(requestTimeout)
		select {
		case response = <-r.response:
		case <-timeout.C:
		}
		timeout.Stop()
		if _, err := io.WriteString(conn, response+"\n"); err != nil {
			return
		}
	}
}

func receiveMessages(reader io.Reader, messages chan<- message) {
	decoder := json.NewDecoder(reader)
	for {
		var m message
		if decoder.Decode(&m) != nil {
			return
		}
		messages <- m
	}
}
