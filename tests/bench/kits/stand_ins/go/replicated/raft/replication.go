package raft

import "time"

type AppendEntriesArgs struct {
	Term, PrevIndex, PrevTerm, Commit int
	Entries                           []Entry
}

// AppendReply is the reply to both entries and snapshots.
type AppendReply struct {
	Term      int
	Success   bool
	NextIndex int
}

func (rf *Raft) AppendEntries(args *AppendEntriesArgs, reply *AppendReply) {
	rf.mu.Lock()
	defer rf.mu.Unlock()
	if !rf.acceptLeader(args.Term, reply) {
		return
	}
	if !rf.hasEntry(args.PrevIndex, args.PrevTerm) {
		reply.NextIndex = rf.retryIndex(args.PrevIndex)
		return
	}
	rf.merge(args.PrevIndex+1, args.Entries)
	matched := args.PrevIndex + len(args.Entries)
	if args.Commit < matched {
		rf.commit(args.Commit)
	} else {
		rf.commit(matched)
	}
	reply.Success, reply.NextIndex = true, matched+1
}

func (rf *Raft) acceptLeader(term int, reply *AppendReply) bool {
	rf.observeTerm(term)
	reply.Term = rf.term
	if term == rf.term {
		rf.timerStarted = time.Now()
	}
	return term == rf.term
}

// retryIndex lets the leader skip a whole conflicting term.
func (rf *Raft) retryIndex(rejected int) int {
	if rejected > rf.lastIndex() {
		return rf.lastIndex() + 1
	}
	index := rf.snapshotIndex + 1
	for index < rejected && rf.entry(index).Term != rf.entry(rejected).Term {
		index++
	}
	return index
}

// merge truncates the log only at a conflict, because a longer request may have overtaken this one.
func (rf *Raft) merge(first int, entries []Entry) {
	for i, entry := range entries {
		if !rf.hasEntry(first+i, entry.Term) {
			rf.replaceFrom(first+i, entries[i:])
			return
		}
	}
}

func (rf *Raft) replaceFrom(first int, entries []Entry) {
	rf.log = append(rf.log[:first-rf.snapshotIndex], entries...)
	rf.persist()
}

func (rf *Raft) sendHeartbeats(term int) {
	rf.mu.Lock()
	defer rf.mu.Unlock()
	for rf.term == term {
		rf.broadcast()
		rf.mu.Unlock()
		time.Sleep(heartbeatInterval)
		rf.mu.Lock()
	}
}

func (rf *Raft) broadcast() {
	for peer := range rf.peers {
		if peer != rf.me {
			rf.replicateTo(peer)
		}
	}
}

func (rf *Raft) replicateTo(peer int) {
	previous := rf.nextIndex[peer] - 1
	if previous < rf.snapshotIndex {
		args := InstallSnapshotArgs{rf.term, rf.snapshotIndex, rf.log[0].Term, rf.snapshot}
		go rf.callFollower(peer, rf.term, "Raft.InstallSnapshot", &args)
		return
	}
	entries := append([]Entry{}, rf.after(previous)...)
	args := AppendEntriesArgs{rf.term, previous, rf.entry(previous).Term, rf.commitIndex, entries}
	go rf.callFollower(peer, rf.term, "Raft.AppendEntries", &args)
}

func (rf *Raft) callFollower(peer, term int, method string, args interface{}) {
	var reply AppendReply
	if !rf.peers[peer].Call(method, args, &reply) {
		return
	}
	rf.mu.Lock()
	defer rf.mu.Unlock()
	rf.observeTerm(reply.Term)
	if rf.term != term {
		return
	}
	rf.nextIndex[peer] = reply.NextIndex // After a rejection, the next heartbeat retries.
	if reply.Success && reply.NextIndex > rf.matchIndex[peer] {
		rf.matchIndex[peer] = reply.NextIndex - 1
		rf.advanceCommit()
	}
}

func (rf *Raft) advanceCommit() {
	for index := rf.lastIndex(); index > rf.commitIndex; index-- {
		copies := 1
		for _, matched := range rf.matchIndex {
			if matched >= index {
				copies++
			}
		}
		if rf.isMajority(copies) && rf.entry(index).Term == rf.term {
			rf.commit(index)
		}
	}
}
