package raft

import (
	"math/rand"
	"time"
)

type RequestVoteArgs struct{ Term, Candidate, LastIndex, LastTerm int }

type RequestVoteReply struct {
	Term    int
	Granted bool
}

func (rf *Raft) RequestVote(args *RequestVoteArgs, reply *RequestVoteReply) {
	rf.mu.Lock()
	defer rf.mu.Unlock()
	rf.observeTerm(args.Term)
	reply.Term = rf.term
	isFree := rf.votedFor == nobody || rf.votedFor == args.Candidate
	isUpToDate := args.LastTerm > rf.lastTerm() || args.LastTerm == rf.lastTerm() && args.LastIndex >= rf.lastIndex()
	if args.Term == rf.term && isFree && isUpToDate {
		rf.votedFor = args.Candidate
		rf.persist()
		rf.timerStarted = time.Now()
		reply.Granted = true
	}
}

func (rf *Raft) observeTerm(term int) {
	if term > rf.term {
		rf.term, rf.votedFor, rf.isLeader = term, nobody, false
		rf.persist()
	}
}

func (rf *Raft) runElectionTimer() {
	rf.mu.Lock()
	for {
		started := rf.timerStarted
		rf.mu.Unlock()
		timeout := minElectionTimeout + time.Duration(rand.Int63n(int64(maxElectionTimeout-minElectionTimeout)))
		time.Sleep(timeout - time.Since(started))
		rf.mu.Lock()
		if rf.timerStarted == started {
			rf.timerStarted = time.Now()
			if !rf.isLeader {
				rf.startElection()
			}
		}
	}
}

func (rf *Raft) startElection() {
	rf.term++
	rf.votedFor = rf.me
	rf.persist()
	args := RequestVoteArgs{rf.term, rf.me, rf.lastIndex(), rf.lastTerm()}
	votes := 1
	for peer := range rf.peers {
		if peer != rf.me {
			go rf.requestVote(peer, &args, &votes)
		}
	}
}

func (rf *Raft) requestVote(peer int, args *RequestVoteArgs, votes *int) {
	var reply RequestVoteReply
	if !rf.peers[peer].Call("Raft.RequestVote", args, &reply) {
		return
	}
	rf.mu.Lock()
	defer rf.mu.Unlock()
	rf.observeTerm(reply.Term)
	if reply.Granted && rf.term == args.Term && !rf.isLeader {
		*votes++
		if rf.isMajority(*votes) {
			rf.becomeLeader()
		}
	}
}

func (rf *Raft) becomeLeader() {
	rf.isLeader = true
	rf.matchIndex = make([]int, len(rf.peers))
	rf.nextIndex = make([]int, len(rf.peers))
	for peer := range rf.peers {
		rf.nextIndex[peer] = rf.lastIndex() + 1
	}
	go rf.sendHeartbeats(rf.term)
}
