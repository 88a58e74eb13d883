package main

import "sort"

const (
	followerTimeoutTicks = 5 // a follower that is silent for this long counts as unreachable
	snapshotRetryTicks   = 5
)

// A leader holds a replica's state for the one term that it leads.
type leader struct {
	*replica
	followers []*follower
	first     int // the index of the term's first entry

	unwritten []entry
	waiting   map[int]func(response string) // by log index

	round int
	reads []pendingRead // in the order of their rounds
}

// A follower is the leader's view of another replica.
type follower struct {
	server       string
	next         int // the next index to send
	match        int // the follower has synced the entries up to this index
	round        int // the latest acknowledged round
	silentTicks  int
	snapshotWait int // ticks until another snapshot may be sent
}

type pendingRead struct {
	request
	round int
}

func newLeader(r *replica) *leader {
	l := &leader{replica: r, first: r.log.last() + 1, waiting: map[int]func(string){}}
	for _, server := range r.groups[r.group] {
		if server != r.self {
			l.followers = append(l.followers, &follower{server: server, next: l.first, silentTicks: followerTimeoutTicks})
		}
	}
	// Entries of earlier terms are committed only together with one of this term.
	l.propose(command{Op: opNoop}, func(string) {})
	return l
}

// propose calls done once the command is applied, or with respDeposed.
func (l *leader) propose(c command, done func(response string)) {
	l.unwritten = append(l.unwritten, entry{l.log.term, c})
	l.waiting[l.log.last()+len(l.unwritten)] = done
}

func (l *leader) onApplied(index int, response string) {
	done := l.waiting[index]
	delete(l.waiting, index)
	done(response)
}

// read waits for a new round of messages, which proves that no later term had begun to commit.
func (l *leader) read(q request) {
	l.reads = append(l.reads, pendingRead{q, l.round + 1})
}

func (l *leader) resign() {
	for index := max(l.first, l.commit+1); index <= l.log.last()+len(l.unwritten); index++ {
		l.onApplied(index, respDeposed)
	}
	for _, read := range l.reads {
		read.respond(respRedirect)
	}
}

// flush syncs the proposed entries, and then sends them.
func (l *leader) flush() {
	hasNewReads := len(l.reads) > 0 && l.reads[len(l.reads)-1].round > l.round
	if len(l.unwritten) == 0 && !hasNewReads {
		return
	}
	if len(l.unwritten) > 0 {
		l.log.append(l.unwritten)
		l.unwritten = nil
	}
	l.round++
	for _, f := range l.followers {
		l.replicate(f)
	}
}

func (l *leader) onTick() {
	for _, f := range l.followers {
		f.silentTicks++
		f.snapshotWait--
		l.replicate(f)
	}
}

// replicate sends the follower's next entries, or else a heartbeat.
func (l *leader) replicate(f *follower) {
	// If its entries are compacted, the follower sees a gap, and its response triggers a snapshot.
	previous := max(f.next-1, l.log.base.Index)
	entries := l.log.entriesAfter(previous)
	entries = entries[:min(len(entries), l.maxBatch)]
	f.next = previous + len(entries) + 1
	l.send(f.server, message{
		Type: msgAppend, Term: l.log.term, Index: previous, Entries: entries, Commit: l.commit, Round: l.round,
	})
}

func (l *leader) sendSnapshot(f *follower) {
	if f.snapshotWait <= 0 {
		s := l.snapshot()
		f.next, f.snapshotWait = s.Last.Index+1, snapshotRetryTicks
		l.send(f.server, message{Type: msgSnapshot, Term: l.log.term, Snapshot: &s})
	}
}

func (l *leader) onFollowerMessage(m message) {
	for _, f := range l.followers {
		if f.server != m.From {
			continue
		}
		f.silentTicks = 0
		if m.Type == msgAck {
			l.onAck(f, m)
		} else if end, found := l.log.endOfTerm(m.Head.Term); found {
			l.reply(m, message{Type: msgTruncate, Head: m.Head, End: &end})
		} else {
			l.sendSnapshot(f)
		}
	}
}

func (l *leader) onAck(f *follower, m message) {
	f.match, f.round = max(f.match, m.Index), max(f.round, m.Round)
	if m.Rewind || f.next <= f.match {
		f.next = f.match + 1
	}
	if f.next <= l.log.base.Index {
		l.sendSnapshot(f)
	} else if f.next <= l.log.last() || f.round < l.round && m.Rewind {
		l.replicate(f)
	}

	if index := l.reachedByMajority(l.log.last(), func(f *follower) int { return f.match }); index >= l.first {
		l.commitUpTo(index)
	}
	confirmed := l.reachedByMajority(l.round, func(f *follower) int { return f.round })
	for l.commit >= l.first && len(l.reads) > 0 && l.reads[0].round <= confirmed {
		read := l.reads[0]
		l.reads = l.reads[1:]
		read.respond(l.shards[read.Shard].read(read.Key))
	}
}

// reachedByMajority returns the highest value that a majority of the group has reached.
func (l *leader) reachedByMajority(own int, valueOf func(*follower) int) int {
	values := []int{own}
	for _, f := range l.followers {
		values = append(values, valueOf(f))
	}
	sort.Ints(values)
	return values[len(values)-l.majority(l.group)]
}

func (l *leader) reachesMajority() bool {
	reachable := 1
	for _, f := range l.followers {
		if f.silentTicks < followerTimeoutTicks {
			reachable++
		}
	}
	return reachable >= l.majority(l.group)
}
