package main

import (
	"strconv"
	"time"
)

// Any server serves reads. It asks the leader for a read index, and responds once it has applied
// that slot. The leader first has a quorum confirm that its ballot is still the highest.

type read struct {
	key      string
	response chan string
	began    time.Time
	asked    time.Time
	context  string
	index    int
	hasIndex bool
}

// A confirmation is a request for a read index in the leader's queue.
type confirmation struct {
	context string
	from    int
	index   int
	votes   map[int]bool
}

func (n *node) startRead(key string, response chan string) {
	if n.leader == nobody {
		response <- n.redirection()
		return
	}
	r := &read{key: key, response: response, began: time.Now()}
	n.reads = append(n.reads, r)
	n.askReadIndex(r)
}

func (n *node) askReadIndex(r *read) {
	if r.context == "" || *bug != "read-retry-reuses-context" {
		r.context = strconv.FormatUint(n.random.Uint64(), 36)
	}
	r.asked = time.Now()
	n.send(n.leader, message{Kind: "ask-read-index", Context: r.context})
}

func (n *node) retryReads() {
	for _, r := range n.reads {
		if !r.hasIndex && n.leader != nobody && time.Since(r.asked) > readRetry {
			n.askReadIndex(r)
		}
	}
}

func (n *node) findConfirmation(context string) int {
	for i, c := range n.confirmations {
		if c.context == context {
			return i
		}
	}
	return -1
}

func (n *node) onAskReadIndex(m message) {
	if n.role != leading {
		return
	}
	if n.findConfirmation(m.Context) < 0 {
		index := n.state.Applied
		if index < n.recovered {
			index = n.recovered
		}
		n.confirmations = append(n.confirmations, &confirmation{m.Context, m.From, index, map[int]bool{*self: true}})
	}
	n.broadcast(message{Kind: "confirm", Context: m.Context})
}

// onConfirmed counts a vote. A quorum for one request also confirms all earlier ones.
func (n *node) onConfirmed(m message) {
	i := n.findConfirmation(m.Context)
	if i < 0 {
		return
	}
	if n.confirmations[i].votes[m.From] = true; len(n.confirmations[i].votes) < n.quorum() {
		return
	}
	for _, c := range n.confirmations[:i+1] {
		n.send(c.from, message{Kind: "read-index", Context: c.context, Slot: c.index})
	}
	n.confirmations = n.confirmations[i+1:]
}

func (n *node) onReadIndex(m message) {
	for _, r := range n.reads {
		if r.context == m.Context && !r.hasIndex {
			r.index, r.hasIndex = m.Slot, true
		}
	}
}

// finishReads responds to the reads whose index is applied, and drops those that have timed out.
func (n *node) finishReads() {
	waiting := n.reads[:0]
	for _, r := range n.reads {
		if r.hasIndex && r.index <= n.state.Applied {
			r.response <- n.state.read(r.key)
		} else if time.Since(r.began) < requestTimeout {
			waiting = append(waiting, r)
		}
	}
	n.reads = waiting
}
