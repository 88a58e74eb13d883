package raft

type InstallSnapshotArgs struct {
	Term, LastIndex, LastTerm int
	Data                      []byte
}

// Snapshot replaces the log up to this index.
func (rf *Raft) Snapshot(index int, snapshot []byte) {
	rf.mu.Lock()
	defer rf.mu.Unlock()
	if index > rf.snapshotIndex {
		rf.compact(index, rf.entry(index).Term, snapshot)
	}
}

func (rf *Raft) InstallSnapshot(args *InstallSnapshotArgs, reply *AppendReply) {
	rf.mu.Lock()
	defer rf.mu.Unlock()
	if !rf.acceptLeader(args.Term, reply) {
		return
	}
	if args.LastIndex > rf.commitIndex {
		rf.compact(args.LastIndex, args.LastTerm, args.Data)
		rf.commit(args.LastIndex)
	}
	reply.Success, reply.NextIndex = true, args.LastIndex+1
}

func (rf *Raft) compact(index, term int, snapshot []byte) {
	log := []Entry{{Term: term}}
	if rf.hasEntry(index, term) {
		log = append(log, rf.after(index)...)
	}
	rf.log, rf.snapshotIndex, rf.snapshot = log, index, snapshot
	rf.persist()
}
