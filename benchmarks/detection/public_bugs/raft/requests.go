package main

import "strconv"

// The protocol has one line per request and response:
//
//	GET key                                 VALUE value, or NONE
//	SET client sequence key value           OK
//	APPEND client sequence key value        OK
//	CAS client sequence key value expected  OK or MISMATCH
//	STATUS                                  LEADER, CANDIDATE or FOLLOWER
//	TRANSFER                                OK once a leadership transfer has started
//	COMPACT                                 OK
//
// After "REDIRECT [endpoint]", the request had no effect. After "ERROR reason", its outcome is unknown.
var wordCounts = map[string]int{"GET": 2, "SET": 5, "APPEND": 5, "CAS": 6, "STATUS": 1, "TRANSFER": 1, "COMPACT": 1}

// A pendingRead waits until a majority has confirmed the leader in a heartbeat round.
type pendingRead struct {
	request
	round int
}

func (n *node) handleRequest(r request) {
	if len(r.words) == 0 || len(r.words) != wordCounts[r.words[0]] {
		r.response <- "ERROR malformed request"
		return
	}
	switch op := r.words[0]; {
	case op == "STATUS":
		r.response <- string(n.role)
	case op == "COMPACT":
		n.compact()
		r.response <- "OK"
	case n.role != leader:
		r.response <- n.redirect()
	case op == "GET":
		n.startRead(r)
	case n.transferring:
		r.response <- n.redirect()
	case op == "TRANSFER":
		n.transfer()
		r.response <- "OK"
	default:
		n.propose(r)
	}
}

func (n *node) redirect() string {
	if n.leader == nobody || n.leader == n.id {
		return "REDIRECT"
	}
	return "REDIRECT " + n.endpoints[n.leader]
}

func (n *node) propose(r request) {
	sequence, err := strconv.Atoi(r.words[2])
	if err != nil {
		r.response <- "ERROR malformed sequence number"
		return
	}
	c := command{Op: r.words[0], Client: r.words[1], Sequence: sequence, Key: r.words[3], Value: r.words[4]}
	if c.Op == "CAS" {
		c.Expected = r.words[5]
	}
	if bug("request-ids-not-replicated") {
		if n.recentRequests[c] {
			r.response <- "ERROR duplicate request"
			return
		}
		n.recentRequests[c] = true
		c.Client, c.Sequence = "", 0
	}
	n.entries = append(n.entries, entry{n.term, c})
	n.writes[n.lastIndex()] = r
}

// respond completes the write at a log index, if a client is waiting for it.
func (n *node) respond(index int, response string) {
	if r, waiting := n.writes[index]; waiting {
		r.response <- response
		delete(n.writes, index)
	}
}

// startRead relies on the lease if there is one, and otherwise on a new heartbeat round (ReadIndex).
func (n *node) startRead(r request) {
	round := n.confirmed
	if !n.hasLease() {
		n.heartbeat()
		round = n.round
	}
	n.reads = append(n.reads, pendingRead{r, round})
}

// serveReads requires that all committed entries have been applied.
func (n *node) serveReads() {
	// A new leader's commit index may be outdated until it has committed an entry of its own term.
	if len(n.reads) == 0 || n.termAt(n.commit) != n.term {
		return
	}
	for ; len(n.reads) > 0 && n.reads[0].round <= n.confirmed; n.reads = n.reads[1:] {
		n.reads[0].response <- n.state.read(n.reads[0].words[1])
	}
}

func (n *node) abortRequests() {
	for _, r := range n.reads {
		r.response <- "REDIRECT"
	}
	for index := n.applied + 1; index <= n.lastIndex(); index++ {
		n.respond(index, "ERROR leadership lost")
	}
}
