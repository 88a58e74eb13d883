package main

import (
	"log"
	"math/rand"
	"time"
)

const nobody = -1

type role string

const (
	follower  role = "FOLLOWER"
	candidate role = "CANDIDATE"
	leader    role = "LEADER"
)

type envelope struct {
	to int
	message
}

// A node is one member of the cluster.
type node struct {
	storage
	id        int
	endpoints []string
	links     []link     // nil at this server's own position
	outbox    []envelope // messages that wait for the next save

	role        role
	leader      int
	lastContact time.Time // when a leader was last heard
	electionAt  time.Time

	votes       map[int]bool // of a candidate
	transferred bool         // the previous leader has asked for this candidacy
	leadership               // of a leader

	recentRequests map[command]bool // only for the bug request-ids-not-replicated
}

func newNode(id int, endpoints []string) *node {
	n := &node{id: id, endpoints: endpoints, role: follower, leader: nobody, recentRequests: map[command]bool{}}
	n.restore()
	n.links = make([]link, len(endpoints))
	for _, peer := range n.peers() {
		n.links[peer] = newLink(endpoints[peer])
	}
	n.lastContact = time.Now() // a lease may rely on a reply from before the restart
	n.postponeElection()
	return n
}

func (n *node) peers() (ids []int) {
	for id := range n.endpoints {
		if id != n.id {
			ids = append(ids, id)
		}
	}
	return ids
}

func (n *node) majority() int { return len(n.endpoints)/2 + 1 }

// send sends a message once the current state is durable.
func (n *node) send(to int, m message) {
	m.From, m.Term = n.id, n.term
	n.outbox = append(n.outbox, envelope{to, m})
}

func (n *node) sendOutbox() {
	for _, e := range n.outbox {
		n.links[e.to].send(e.message)
	}
	n.outbox = nil
}

func (n *node) handle(event any) {
	switch event := event.(type) {
	case message:
		n.receive(event)
	case request:
		n.handleRequest(event)
	}
}

func (n *node) tick() {
	switch {
	case n.role == leader:
		n.leaderTick()
	case time.Now().After(n.electionAt):
		n.campaign(false)
	case n.role == candidate:
		n.requestVotes()
	}
}

// flush saves the effects of the latest events, and then sends their messages and responses.
func (n *node) flush() {
	if n.role == leader && !n.dirty {
		// A leader writes its new entries in parallel with its followers.
		n.replicate()
		n.sendOutbox()
	}
	err := n.save()
	if err != nil && n.role == follower && bug("failed-append-leaves-gap") {
		log.Printf("cannot append: %v", err)
		n.saved, n.outbox = n.lastIndex(), nil
		return
	}
	must(err)
	n.sendOutbox()
	if n.role == leader {
		n.advanceCommit()
	}
	for ; n.applied < n.commit; n.applied++ {
		n.respond(n.applied+1, n.state.apply(n.after(n.applied)[0].command))
	}
	n.serveReads()
	if n.applied-n.snapshot.Index >= *snapshotEvery {
		n.compact()
	}
}

func (n *node) receive(m message) {
	if m.Type == "requestVote" && !m.Transfer && n.protectsLease(m.Term) {
		return
	}
	if m.Term < n.term {
		if m.Type == "append" {
			n.send(m.From, message{Type: "newerTerm"})
		}
		return
	}
	if m.Term > n.term {
		n.stepDown()
		n.term, n.vote, n.dirty = m.Term, nobody, true
	}
	switch m.Type {
	case "requestVote":
		n.handleRequestVote(m)
	case "vote":
		n.countVote(m.From)
	case "append":
		n.follow(m.From)
		n.handleAppend(m)
	case "snapshot":
		n.follow(m.From)
		n.handleSnapshot(m)
	case "accepted", "rejected":
		if n.role == leader {
			n.handleReply(m)
		}
	case "takeOver":
		if n.contains(m.Index, m.LogTerm) {
			n.campaign(true)
		}
	}
}

// protectsLease reports whether a vote in the given term could replace a leader that still has a lease.
func (n *node) protectsLease(term int) bool {
	if term == n.term && n.leader != nobody {
		return false // this election is already decided
	}
	return n.role == leader || time.Since(n.lastContact) < electionTimeout
}

func (n *node) postponeElection() {
	n.electionAt = time.Now().Add(electionTimeout + time.Duration(rand.Int63n(int64(electionTimeout))))
}

func (n *node) campaign(transferred bool) {
	n.term, n.vote, n.dirty = n.term+1, n.id, true
	n.role, n.leader, n.votes, n.transferred = candidate, nobody, map[int]bool{}, transferred
	log.Printf("candidate in term %d", n.term)
	n.postponeElection()
	n.requestVotes()
	n.countVote(n.id)
}

func (n *node) requestVotes() {
	last := n.lastIndex()
	for _, peer := range n.peers() {
		if !n.votes[peer] {
			n.send(peer, message{Type: "requestVote", Index: last, LogTerm: n.termAt(last), Transfer: n.transferred})
		}
	}
}

func (n *node) handleRequestVote(m message) {
	lastTerm := n.termAt(n.lastIndex())
	upToDate := m.LogTerm > lastTerm || m.LogTerm == lastTerm && m.Index >= n.lastIndex()
	if upToDate && (n.vote == nobody || n.vote == m.From) {
		n.vote, n.dirty = m.From, true
		n.postponeElection()
		n.send(m.From, message{Type: "vote"})
	}
}

func (n *node) countVote(from int) {
	if n.role == candidate {
		n.votes[from] = true
		if len(n.votes) >= n.majority() {
			n.lead()
		}
	}
}

func (n *node) stepDown() {
	if n.role == leader {
		log.Printf("stepping down in term %d", n.term)
		n.abortRequests()
		n.leadership = leadership{}
		n.postponeElection()
	}
	n.role, n.leader = follower, nobody
}

// follow accepts a server as the leader of the current term.
func (n *node) follow(id int) {
	if n.role == leader {
		log.Panicf("two leaders in term %d", n.term)
	}
	if n.leader != id {
		log.Printf("following %s in term %d", n.endpoints[id], n.term)
		if bug("vote-cleared-by-leader") {
			n.vote, n.dirty = nobody, true
		}
	}
	n.role, n.leader, n.lastContact = follower, id, time.Now()
	n.postponeElection()
}

func (n *node) handleAppend(m message) {
	if m.Index < n.snapshot.Index {
		n.send(m.From, message{Type: "accepted", Index: n.commit, Round: m.Round})
		return
	}
	if !n.contains(m.Index, m.LogTerm) {
		hint := n.commit
		if m.Index > n.lastIndex() {
			hint = n.lastIndex()
		}
		n.send(m.From, message{Type: "rejected", Index: m.Index, Hint: hint, Round: m.Round})
		return
	}
	for i, e := range m.Entries {
		if !n.contains(m.Index+i+1, e.Term) {
			n.truncate(m.Index + i)
			n.entries = append(n.entries, m.Entries[i:]...)
			break
		}
	}
	matched := m.Index + len(m.Entries)
	committable := matched
	if bug("commit-beyond-matched-entries") {
		committable = n.lastIndex()
	}
	n.commit = max(n.commit, min(m.Commit, committable))
	n.send(m.From, message{Type: "accepted", Index: matched, Round: m.Round})
}

func (n *node) handleSnapshot(m message) {
	if m.Snapshot.Index > n.commit {
		log.Printf("installing the leader's snapshot %d", m.Snapshot.Index)
		n.install(*m.Snapshot)
	}
	n.send(m.From, message{Type: "accepted", Index: n.commit, Round: m.Round})
}
