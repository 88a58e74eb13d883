package main

import (
	"bufio"
	"encoding/json"
	"io"
	"net"
	"strconv"
	"syscall"
	"time"
)

const (
	dialTimeout = 500 * time.Millisecond
	// A connection is replaced if its data stays unacknowledged for this long.
	sendTimeout    = 3 * time.Second
	tcpUserTimeout = 18 // TCP_USER_TIMEOUT, which package syscall lacks
)

// A transport sends messages as JSON lines, over one connection per peer.
type transport struct {
	sender string
	queues map[string]chan []byte
}

func newTransport(self string) *transport {
	return &transport{sender: self, queues: map[string]chan []byte{}}
}

// send never blocks. It encodes the message at once, so the caller may go on changing its data.
func (t *transport) send(to string, m message) {
	queue := t.queues[to]
	if queue == nil {
		queue = make(chan []byte, 256)
		t.queues[to] = queue
		go deliver(peerEndpoint(to), queue)
	}
	m.From = t.sender
	select {
	case queue <- append(encode(m), '\n'):
	default:
	}
}

func deliver(endpoint string, queue chan []byte) {
	var conn net.Conn
	write := func(line []byte) bool {
		conn.SetWriteDeadline(time.Now().Add(sendTimeout))
		if _, err := conn.Write(line); err != nil {
			conn.Close()
			conn = nil
		}
		return conn != nil
	}
	for line := range queue {
		if conn != nil && write(line) {
			continue
		}
		if conn = dial(endpoint); conn != nil && write(line) {
			continue
		}
		for len(queue) > 0 {
			<-queue
		}
	}
}

// dial returns nil if the peer is unreachable.
func dial(endpoint string) net.Conn {
	dialer := net.Dialer{Timeout: dialTimeout, Control: func(_, _ string, raw syscall.RawConn) error {
		return raw.Control(func(fd uintptr) {
			syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpUserTimeout, int(sendTimeout.Milliseconds()))
		})
	}}
	conn, err := dialer.Dial("tcp4", endpoint)
	if err != nil {
		return nil
	}
	go func() {
		// The peer sends nothing here, so this returns when the connection breaks.
		io.Copy(io.Discard, conn)
		conn.Close()
	}()
	return conn
}

func listenForPeers(self string, messages chan<- message) {
	listen(peerEndpoint(self), func(conn net.Conn) {
		reader := bufio.NewReader(conn)
		for {
			var m message
			line, err := reader.ReadBytes('\n')
			if err != nil || json.Unmarshal(line, &m) != nil {
				return
			}
			messages <- m
		}
	})
}

// listen serves each connection in its own goroutine.
func listen(endpoint string, serve func(net.Conn)) {
	listener, err := net.Listen("tcp4", endpoint)
	must(err)
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				time.Sleep(tickInterval)
				continue
			}
			go func() {
				defer conn.Close()
				serve(conn)
			}()
		}
	}()
}

func peerEndpoint(server string) string {
	host, port, err := net.SplitHostPort(server)
	must(err)
	number, err := strconv.Atoi(port)
	must(err)
	return net.JoinHostPort(host, strconv.Itoa(number+1))
}

func encode(value any) []byte {
	data, err := json.Marshal(value)
	must(err)
	return data
}
