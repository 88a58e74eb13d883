package main

import (
	"log"
	"sort"
	"time"
)

// progress is the leader's knowledge of one follower.
type progress struct {
	next, match int
	probing     bool // no entries are sent until the follower confirms that it has the entry before next
	round       int  // the latest heartbeat round that the follower has replied to
}

// leadership is the state that a leader loses when it steps down.
type leadership struct {
	followers []*progress // nil at the leader's own position

	transferring     bool // writes are rejected meanwhile
	transferDeadline time.Time
	leaseRevoked     bool // outlasts a failed transfer, because its target may still get the message

	round       int               // the latest heartbeat round
	roundStarts map[int]time.Time // of the unconfirmed rounds
	confirmed   int               // the latest round that a majority has replied to
	confirmedAt time.Time         // the start of that round, or of the leadership

	writes map[int]request // by log index
	reads  []pendingRead
}

func (n *node) lead() {
	log.Printf("leader in term %d", n.term)
	n.role, n.leader = leader, n.id
	n.leadership = leadership{
		followers:   make([]*progress, len(n.endpoints)),
		roundStarts: map[int]time.Time{},
		confirmedAt: time.Now(),
		writes:      map[int]request{},
	}
	for _, peer := range n.peers() {
		n.followers[peer] = &progress{next: n.lastIndex() + 1, probing: true}
	}
	n.entries = append(n.entries, entry{Term: n.term}) // commits the entries of earlier terms
	n.heartbeat()
}

func (n *node) leaderTick() {
	if time.Since(n.confirmedAt) > 2*electionTimeout {
		n.stepDown()
		return
	}
	if n.transferring && time.Now().After(n.transferDeadline) && !bug("failed-transfer-blocks-writes") {
		log.Print("the leadership transfer has timed out")
		n.transferring = false
	}
	n.heartbeat()
}

func (n *node) hasLease() bool {
	now := time.Now()
	if bug("wall-clock-lease") {
		now = now.Round(0) // strips the monotonic reading
	}
	return n.confirmed > 0 && !n.leaseRevoked && now.Sub(n.confirmedAt) < leaseDuration
}

func (n *node) heartbeat() {
	n.round++
	n.roundStarts[n.round] = time.Now()
	for _, peer := range n.peers() {
		n.sendAppend(peer)
	}
	n.confirmRounds()
}

// replicate sends new entries to the followers that are ready for them.
func (n *node) replicate() {
	for _, peer := range n.peers() {
		for p := n.followers[peer]; !p.probing && p.next <= n.lastIndex(); {
			n.sendAppend(peer)
		}
	}
}

func (n *node) sendAppend(peer int) {
	p := n.followers[peer]
	if p.next <= n.snapshot.Index {
		p.next, p.probing = n.snapshot.Index+1, true
	}
	m := message{Type: "append", Index: p.next - 1, LogTerm: n.termAt(p.next - 1), Commit: n.commit, Round: n.round}
	if !p.probing {
		unsent := n.after(m.Index)
		m.Entries = append(m.Entries, unsent[:min(len(unsent), *maxBatch)]...)
		p.next += len(m.Entries)
	}
	n.send(peer, m)
}

func (n *node) handleReply(m message) {
	p := n.followers[m.From]
	p.round = max(p.round, m.Round)
	n.confirmRounds()
	switch {
	case m.Type == "accepted":
		p.match = max(p.match, m.Index)
		if p.match+1 >= p.next {
			p.next, p.probing = p.match+1, false
		}
	case m.Index <= p.match || p.probing && m.Index != p.next-1:
		// The rejection is outdated.
	case m.Index <= n.snapshot.Index:
		latest := n.snapshot
		p.next, p.probing = latest.Index+1, true
		n.send(m.From, message{Type: "snapshot", Snapshot: &latest, Round: n.round})
	default:
		p.next, p.probing = max(p.match, min(m.Hint, n.lastIndex()))+1, true
		n.sendAppend(m.From)
	}
}

// majorityValue returns the highest value that a majority has reached.
func (n *node) majorityValue(own int, of func(*progress) int) int {
	values := []int{own}
	for _, peer := range n.peers() {
		values = append(values, of(n.followers[peer]))
	}
	sort.Ints(values)
	return values[len(values)-n.majority()]
}

func (n *node) confirmRounds() {
	for round := n.majorityValue(n.round, func(p *progress) int { return p.round }); n.confirmed < round; {
		n.confirmed++
		n.confirmedAt = n.roundStarts[n.confirmed]
		delete(n.roundStarts, n.confirmed)
	}
}

func (n *node) advanceCommit() {
	index := n.majorityValue(n.saved, func(p *progress) int { return p.match })
	if index > n.commit && n.termAt(index) == n.term {
		n.commit = index
	}
}

// transfer gives up the lease, and asks the next server to start an election at once.
func (n *node) transfer() {
	target, last := (n.id+1)%len(n.endpoints), n.lastIndex()
	if target == n.id {
		return
	}
	log.Printf("transferring the leadership to %s", n.endpoints[target])
	n.transferring, n.transferDeadline, n.leaseRevoked = true, time.Now().Add(electionTimeout), true
	n.replicate()
	n.send(target, message{Type: "takeOver", Index: last, LogTerm: n.termAt(last)})
}
