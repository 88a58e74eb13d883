package main

import (
	crypto "crypto/rand"
	"encoding/binary"
	"log"
	"math/rand"
	"os"
	"sort"
	"strings"
	"time"
)

type role int

const (
	follower  role = iota
	probing        // It asks whether a quorum would promise, so that it does not disturb a live leader.
	preparing      // Phase 1.
	leading        // Phase 2.
)

const nobody = -1

// A peer is the leader's view of another server.
type peer struct {
	link       chan message
	matched    int // Each slot up to this one is applied there, or accepted with the leader's ballot.
	repairSlot int
	repairTime time.Time
	transfer   *transfer
}

// A node is a proposer, acceptor and learner. Only the event loop uses it.
type node struct {
	endpoints []string
	peers     []peer
	random    *rand.Rand

	promised int           // Ballots are unique: the remainder by the cluster size is the proposer.
	accepted map[int]entry // Only slots that are not applied yet.
	state    state
	cache    []entry // The latest chosen entries.
	incoming transfer

	log          *os.File
	unwritten    []record
	needsSync    bool
	snapshotSlot int

	role       role
	leader     int
	heard      time.Time
	electionAt time.Time
	votes      map[int][]entry

	recovered int // The last slot that an earlier leader may have filled.
	last      int
	durable   int // The last proposal on the leader's own disk.
	waiters   map[int]chan string

	reads         []*read
	confirmations []*confirmation
}

func newNode(endpoints []string) *node {
	n := &node{
		endpoints: endpoints,
		peers:     make([]peer, len(endpoints)),
		random:    newRandom(),
		accepted:  map[int]entry{},
		state:     state{Values: map[string]string{}, Sessions: map[string]session{}},
		leader:    nobody,
		waiters:   map[int]chan string{},
	}
	for i, endpoint := range endpoints {
		if i != *self {
			n.peers[i].link = newLink(endpoint)
		}
	}
	n.postponeElection()
	return n
}

// newRandom does not use the clock as its seed, because read contexts must differ across restarts.
func newRandom() *rand.Rand {
	var seed int64
	must(binary.Read(crypto.Reader, binary.BigEndian, &seed))
	return rand.New(rand.NewSource(seed + int64(*self)))
}

func (n *node) quorum() int { return len(n.peers)/2 + 1 }

func (n *node) send(to int, m message) {
	m.From, m.Ballot, m.Chosen, m.Last = *self, n.promised, n.state.Applied, n.last
	if to == *self {
		n.receive(m)
		return
	}
	select {
	case n.peers[to].link <- m:
	default:
	}
}

func (n *node) broadcast(m message) {
	for i := range n.peers {
		if i != *self {
			n.send(i, m)
		}
	}
}

func (n *node) serve(r request) {
	switch words := strings.Fields(r.line); {
	case len(words) == 2 && words[0] == "GET":
		n.startRead(words[1], r.response)
	case isUpdate(words):
		n.propose(r)
	case len(words) != 1:
		r.response <- "ERROR invalid request"
	case words[0] == "STATUS" && n.role == leading:
		r.response <- "LEADER"
	case words[0] == "STATUS":
		r.response <- "FOLLOWER"
	case words[0] == "COMPACT":
		n.compact()
		r.response <- "OK"
	case words[0] == "RESIGN" && n.role == leading:
		n.stepDown()
		r.response <- "OK"
	case words[0] == "RESIGN":
		r.response <- n.redirection()
	default:
		r.response <- "ERROR invalid request"
	}
}

func (n *node) redirection() string {
	if n.leader == nobody {
		return "REDIRECT"
	}
	return "REDIRECT " + n.endpoints[n.leader]
}

func (n *node) tick() {
	if n.role == leading {
		// The leader syncs its own proposals in groups, after it has sent them.
		n.sync()
		n.durable = n.last
		if !n.choose() {
			n.broadcast(message{Kind: "accept"})
		}
	} else if time.Now().After(n.electionAt) {
		n.stepDown()
		n.role, n.votes = probing, map[int][]entry{*self: nil}
		n.broadcast(message{Kind: "probe"})
	}
	n.retryReads()
}

func (n *node) receive(m message) {
	switch m.Kind {
	case "probe":
		if n.role != leading && time.Since(n.heard) > electionTimeout*3/4 && m.Chosen >= n.state.Applied {
			n.send(m.From, message{Kind: "willing"})
		}
		return
	case "willing":
		n.onWilling(m)
		return
	case "read-index":
		n.onReadIndex(m)
		return
	}
	if m.Ballot < n.promised {
		n.send(m.From, message{Kind: "reject"})
		return
	}
	if m.Ballot > n.promised {
		n.stepDown()
		n.promise(m.Ballot)
	}
	switch m.Kind {
	case "prepare":
		// Applied slots are not reported, so the candidate must already have them.
		if m.Chosen >= n.state.Applied {
			n.send(m.From, message{Kind: "promise", Entries: n.acceptedEntries()})
		}
	case "promise":
		n.onPromise(m)
	case "accept":
		n.follow(m)
		n.onAccept(m)
	case "accepted":
		n.onAccepted(m)
	case "learn":
		n.follow(m)
		n.onLearn(m)
	case "chunk":
		n.follow(m)
		n.onChunk(m)
	case "chunk-received":
		n.onChunkReceived(m)
	case "ask-read-index":
		n.onAskReadIndex(m)
	case "confirm":
		n.follow(m)
		n.send(m.From, message{Kind: "confirmed", Context: m.Context})
	case "confirmed":
		n.onConfirmed(m)
	}
}

func (n *node) postponeElection() {
	n.electionAt = time.Now().Add(electionTimeout + time.Duration(n.random.Int63n(int64(electionTimeout))))
}

func (n *node) promise(ballot int) {
	n.promised = ballot
	n.record(record{Promised: ballot})
	n.sync()
}

func (n *node) stepDown() {
	if n.role == leading {
		log.Printf("stepping down from ballot %d", n.promised)
	}
	n.role, n.leader, n.confirmations = follower, nobody, nil
	n.postponeElection()
	if *bug != "deposed-leader-acknowledges" {
		n.releaseWaiters(n.last, "ERROR leadership lost")
	}
}

func (n *node) releaseWaiters(upTo int, response string) {
	for slot, waiter := range n.waiters {
		if slot <= upTo {
			waiter <- response
			delete(n.waiters, slot)
		}
	}
}

func (n *node) follow(m message) {
	n.role, n.leader, n.heard = follower, m.From, time.Now()
	n.postponeElection()
	if *bug == "deposed-leader-acknowledges" {
		n.releaseWaiters(m.Chosen, "OK")
	}
}

func (n *node) onWilling(m message) {
	if n.role != probing {
		return
	}
	if n.votes[m.From] = nil; len(n.votes) < n.quorum() {
		return
	}
	highest := n.promised
	if m.Ballot > highest {
		highest = m.Ballot
	}
	n.promise((highest/len(n.peers)+1)*len(n.peers) + *self)
	n.role, n.votes = preparing, map[int][]entry{*self: n.acceptedEntries()}
	n.postponeElection()
	n.broadcast(message{Kind: "prepare"})
}

// onPromise completes phase 1. For each open slot, the leader proposes the command with the highest ballot.
func (n *node) onPromise(m message) {
	if n.role != preparing {
		return
	}
	if n.votes[m.From] = m.Entries; len(n.votes) < n.quorum() {
		return
	}
	highest := map[int]entry{}
	n.last = n.state.Applied
	for _, entries := range n.votes {
		for _, e := range entries {
			if e.Ballot > highest[e.Slot].Ballot {
				highest[e.Slot] = e
			}
			if e.Slot > n.last {
				n.last = e.Slot
			}
		}
	}
	for slot := n.state.Applied + 1; slot <= n.last; slot++ {
		n.accept(entry{slot, n.promised, highest[slot].Command})
	}
	n.role, n.leader, n.recovered, n.durable = leading, *self, n.last, n.state.Applied
	n.releaseWaiters(n.last, "ERROR leadership lost")
	for i, p := range n.peers {
		n.peers[i] = peer{link: p.link}
	}
	log.Printf("leading with ballot %d: slot %d is applied, slot %d is the last", n.promised, n.state.Applied, n.last)
	n.broadcast(message{Kind: "accept", Entries: n.acceptedEntries()})
}

func (n *node) propose(r request) {
	if n.role != leading {
		r.response <- n.redirection()
		return
	}
	n.last++
	e := entry{n.last, n.promised, r.line}
	n.accept(e)
	n.waiters[e.Slot] = r.response
	n.broadcast(message{Kind: "accept", Entries: []entry{e}})
}

func (n *node) accept(e entry) {
	n.accepted[e.Slot] = e
	n.record(record{Accepted: &e})
}

func (n *node) acceptedEntries() []entry {
	var entries []entry
	for slot, e := range n.accepted {
		if slot > n.state.Applied {
			entries = append(entries, e)
		} else {
			delete(n.accepted, slot)
		}
	}
	sort.Slice(entries, func(i, j int) bool { return entries[i].Slot < entries[j].Slot })
	return entries
}

// matched returns the slot up to which all slots are applied, or accepted with the promised ballot.
func (n *node) matched() int {
	slot := n.state.Applied
	for n.accepted[slot+1].Ballot == n.promised {
		slot++
	}
	return slot
}

// onAccept handles proposals and heartbeats. Proposals after a gap are dropped until it is repaired.
func (n *node) onAccept(m message) {
	for _, e := range m.Entries {
		if e.Slot == n.matched()+1 {
			n.accept(e)
		}
	}
	n.acknowledge(m)
}

func (n *node) acknowledge(m message) {
	n.sync()
	matched := n.matched()
	for n.state.Applied < matched && n.state.Applied < m.Chosen {
		n.commitNext()
	}
	n.send(m.From, message{Kind: "accepted", Slot: matched, Behind: matched < m.Last})
}

func (n *node) onAccepted(m message) {
	if n.role != leading {
		return
	}
	p := &n.peers[m.From]
	p.matched = m.Slot
	if p.transfer != nil && p.matched >= p.transfer.slot {
		p.transfer = nil
	}
	n.choose()
	if m.Behind {
		n.repair(m.From)
	}
}

// choose applies and announces the slots that a quorum has stored. It reports whether there were any.
func (n *node) choose() bool {
	stored := make([]int, len(n.peers))
	for i, p := range n.peers {
		stored[i] = p.matched
	}
	stored[*self] = n.durable
	if *bug == "leader-counts-unsynced-entries" {
		stored[*self] = n.last
	}
	sort.Ints(stored)
	chosen := stored[len(stored)-n.quorum()]
	if chosen <= n.state.Applied {
		return false
	}
	for n.state.Applied < chosen {
		slot, response := n.commitNext()
		if waiter, ok := n.waiters[slot]; ok {
			waiter <- response
			delete(n.waiters, slot)
		}
	}
	n.broadcast(message{Kind: "accept"})
	return true
}

func (n *node) commitNext() (slot int, response string) {
	e := n.accepted[n.state.Applied+1]
	n.record(record{Chosen: &e})
	n.remember(e)
	return e.Slot, n.apply(e)
}

func (n *node) apply(e entry) string {
	delete(n.accepted, e.Slot)
	return n.state.apply(e)
}
