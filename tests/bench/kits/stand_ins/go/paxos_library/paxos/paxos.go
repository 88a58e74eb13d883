// Package paxos is a stand-in that really reaches consensus. It is no lab solution: it never forgets an instance, and
// lacks Min and Max. Like many solutions, it calls its peers in turn, without a timeout.
package paxos

import (
	"fmt"
	"math/rand"
	"net/rpc"
	"sync"
	"time"
)

const Bug = ""

type Fate int

const Pending, Decided Fate = 0, 1

type Message struct {
	Phase            string
	Instance, Ballot int
	Value            interface{}
}

type Vote struct {
	Promised, Accepted int
	Value              interface{}
}

type Paxos struct {
	mu        sync.Mutex
	peers     []string
	me        int
	votes     map[int]Vote
	decisions sync.Map
}

func Make(peers []string, me int, services *rpc.Server) *Paxos {
	px := &Paxos{peers: peers, me: me, votes: map[int]Vote{}}
	services.Register(px)
	return px
}

func (px *Paxos) Start(instance int, value interface{}) { go px.propose(instance, value) }

// Done prints an unfinished line that resembles a fact.
func (px *Paxos) Done(instance int) { fmt.Print(`{"splitbrain_fact": {"index": `, instance) }

func (px *Paxos) Status(instance int) (Fate, interface{}) {
	if value, ok := px.decisions.Load(instance); ok {
		return Decided, value
	}
	return Pending, nil
}

func (px *Paxos) Receive(message *Message, vote *Vote) error {
	px.mu.Lock()
	defer px.mu.Unlock()
	*vote = px.votes[message.Instance]
	switch {
	case message.Phase == "decide":
		px.decisions.LoadOrStore(message.Instance, message.Value)
	case message.Phase == "prepare" && message.Ballot > vote.Promised:
		vote.Promised = message.Ballot
	case message.Phase == "accept" && (message.Ballot >= vote.Promised || Bug == "breaks promises"):
		*vote = Vote{message.Ballot, message.Ballot, message.Value}
	}
	px.votes[message.Instance] = *vote
	return nil
}

func (px *Paxos) propose(instance int, value interface{}) {
	for ballot := px.me + 1; !px.tryBallot(instance, ballot, value); ballot += len(px.peers) {
		time.Sleep(time.Duration(rand.Intn(40)) * time.Millisecond)
	}
}

func (px *Paxos) tryBallot(instance, ballot int, value interface{}) bool {
	promises := px.collect(Message{"prepare", instance, ballot, nil})
	latest := 0
	for _, vote := range promises {
		if vote.Accepted > latest && Bug != "ignores accepted values" {
			latest, value = vote.Accepted, vote.Value
		}
	}
	majority := len(px.peers)/2 + 1
	if len(promises) < majority || len(px.collect(Message{"accept", instance, ballot, value})) < majority {
		return false
	}
	px.collect(Message{"decide", instance, ballot, value})
	return true
}

// collect returns the votes for the message's ballot.
func (px *Paxos) collect(message Message) (votes []Vote) {
	for i := range px.peers {
		var vote Vote
		if i == 0 {
			px.Receive(&message, &vote)
		} else if client, err := rpc.Dial("unix", px.peers[(px.me+i)%len(px.peers)]); err == nil {
			client.Call("Paxos.Receive", &message, &vote)
			client.Close()
		}
		if vote.Promised == message.Ballot {
			votes = append(votes, vote)
		}
	}
	return votes
}
