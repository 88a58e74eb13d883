package main

import (
	"bufio"
	"io"
	"net"
	"strconv"
	"strings"
	"time"
)

const requestTimeout = 2 * time.Second

// Responses. A redirected request had no effect, but one with an error may still take effect.
const (
	respOK       = "OK"
	respValue    = "VALUE "
	respNone     = "NONE"
	respMismatch = "MISMATCH"
	respRedirect = "REDIRECT"
	respDeposed  = "ERROR leadership lost"
	respOutdated = "ERROR outdated sequence number"
)

// A request is one line from a client:
//
//	GET key
//	SET client sequence key value
//	APPEND client sequence key value
//	CAS client sequence key value expected
//	MOVE shard
//	STATUS, FAILOVER or COMPACT
type request struct {
	command
	// respond never blocks, and must be called at most once.
	respond func(response string)
}

func parseRequest(line string) (c command, valid bool) {
	words := strings.Fields(line)
	if len(words) == 0 {
		return c, false
	}
	c.Op = words[0]
	var err error
	switch args := words[1:]; {
	case c.Op == "GET" && len(args) == 1:
		c.Key = args[0]
		c.Shard = shardOf(c.Key)
	case (c.Op == opSet || c.Op == opAppend) && len(args) == 4, c.Op == opCas && len(args) == 5:
		c.Client, c.Key, c.Value = args[0], args[2], args[3]
		c.Shard = shardOf(c.Key)
		c.Sequence, err = strconv.Atoi(args[1])
		if c.Op == opCas {
			c.Expected = args[4]
		}
	case c.Op == "MOVE" && len(args) == 1:
		c.Shard, err = strconv.Atoi(args[0])
	case (c.Op == "STATUS" || c.Op == "FAILOVER" || c.Op == "COMPACT") && len(args) == 0:
	default:
		return c, false
	}
	return c, err == nil && 0 <= c.Shard && c.Shard < shardCount
}

func listenForClients(self string, requests chan<- request) {
	listen(self, func(conn net.Conn) {
		reader := bufio.NewReader(conn)
		for {
			line, err := reader.ReadString('\n')
			if err != nil {
				return
			}
			if _, err := io.WriteString(conn, execute(line, requests)+"\n"); err != nil {
				return
			}
		}
	})
}

// execute passes a request to the event loop, and waits for the response.
func execute(line string, requests chan<- request) string {
	c, valid := parseRequest(line)
	if !valid {
		return "ERROR malformed request"
	}
	responses := make(chan string, 1)
	requests <- request{c, func(response string) { responses <- response }}
	timer := time.NewTimer(requestTimeout)
	defer timer.Stop()
	select {
	case response := <-responses:
		return response
	case <-timer.C:
		return "ERROR timeout"
	}
}
