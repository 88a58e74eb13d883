// Package raft follows Figures 2 and 13 of the Raft paper. Like most lab solutions, it has no pre-vote, and a new leader
// appends no entry of its own. Private methods expect the lock, unless they run as a goroutine.
package raft

import (
	"bytes"
	"encoding/gob"
	"sync"
	"time"

	"course/labrpc"
)

const (
	heartbeatInterval  = 100 * time.Millisecond
	minElectionTimeout = 300 * time.Millisecond
	maxElectionTimeout = 600 * time.Millisecond
	nobody             = -1
)

type ApplyMsg struct {
	CommandValid bool
	Command      interface{}
	CommandIndex int

	SnapshotValid bool
	Snapshot      []byte
	SnapshotTerm  int
	SnapshotIndex int
}

type Entry struct {
	Term    int
	Command interface{}
}

type Raft struct {
	mu        sync.Mutex
	committed *sync.Cond
	peers     []*labrpc.ClientEnd
	me        int
	persister *Persister

	term          int
	votedFor      int
	log           []Entry // log[0] is the snapshot's last entry.
	snapshotIndex int
	snapshot      []byte

	isLeader     bool
	timerStarted time.Time
	commitIndex  int
	nextIndex    []int
	matchIndex   []int
}

func Make(peers []*labrpc.ClientEnd, me int, persister *Persister, applyCh chan ApplyMsg) *Raft {
	rf := &Raft{peers: peers, me: me, persister: persister, votedFor: nobody, log: []Entry{{}}, timerStarted: time.Now()}
	rf.committed = sync.NewCond(&rf.mu)
	rf.restore()
	go rf.runElectionTimer()
	go rf.applyAfter(rf.snapshotIndex, applyCh)
	return rf
}

func (rf *Raft) GetState() (int, bool) {
	rf.mu.Lock()
	defer rf.mu.Unlock()
	return rf.term, rf.isLeader
}

// Start returns the command's index, the term, and whether this server leads.
func (rf *Raft) Start(command interface{}) (int, int, bool) {
	rf.mu.Lock()
	defer rf.mu.Unlock()
	if rf.isLeader {
		rf.log = append(rf.log, Entry{rf.term, command})
		rf.persist()
		rf.broadcast()
	}
	return rf.lastIndex(), rf.term, rf.isLeader
}

func (rf *Raft) applyAfter(applied int, applyCh chan ApplyMsg) {
	for {
		rf.mu.Lock()
		for applied >= rf.commitIndex {
			rf.committed.Wait()
		}
		var message ApplyMsg
		if applied < rf.snapshotIndex {
			applied = rf.snapshotIndex
			message = ApplyMsg{SnapshotValid: true, Snapshot: rf.snapshot, SnapshotTerm: rf.log[0].Term, SnapshotIndex: applied}
		} else {
			applied++
			message = ApplyMsg{CommandValid: true, Command: rf.entry(applied).Command, CommandIndex: applied}
		}
		rf.mu.Unlock()
		applyCh <- message
	}
}

func (rf *Raft) commit(index int) {
	if index > rf.commitIndex {
		rf.commitIndex = index
		rf.committed.Signal()
	}
}

func (rf *Raft) lastIndex() int            { return rf.snapshotIndex + len(rf.log) - 1 }
func (rf *Raft) lastTerm() int             { return rf.entry(rf.lastIndex()).Term }
func (rf *Raft) entry(index int) Entry     { return rf.log[index-rf.snapshotIndex] }
func (rf *Raft) after(index int) []Entry   { return rf.log[index+1-rf.snapshotIndex:] }
func (rf *Raft) isMajority(count int) bool { return count > len(rf.peers)/2 }

func (rf *Raft) hasEntry(index, term int) bool {
	return rf.snapshotIndex <= index && index <= rf.lastIndex() && rf.entry(index).Term == term
}

func (rf *Raft) persistentFields() []interface{} {
	return []interface{}{&rf.term, &rf.votedFor, &rf.snapshotIndex, &rf.log}
}

func (rf *Raft) persist() {
	rf.persister.Save(Encode(rf.persistentFields()), rf.snapshot)
}

func (rf *Raft) restore() {
	Decode(rf.persister.ReadRaftState(), rf.persistentFields())
	rf.snapshot = rf.persister.ReadSnapshot()
	rf.commitIndex = rf.snapshotIndex
}

// Encode serializes the values that the fields point to.
func Encode(fields []interface{}) []byte {
	var data bytes.Buffer
	encoder := gob.NewEncoder(&data)
	for _, field := range fields {
		if err := encoder.Encode(field); err != nil {
			panic(err)
		}
	}
	return data.Bytes()
}

// Decode reverses Encode. Without data, it leaves the fields as they are.
func Decode(data []byte, fields []interface{}) {
	if len(data) == 0 {
		return
	}
	decoder := gob.NewDecoder(bytes.NewReader(data))
	for _, field := range fields {
		if err := decoder.Decode(field); err != nil {
			panic(err)
		}
	}
}
