package main

import "log"

// follow handles a message from the leader of the current term.
//
// A follower first aligns its log: it removes the entries that the leader lacks. For the rest
// of the term, its log is a prefix of the leader's, so an index is enough to identify an entry.
func (r *replica) follow(m message) {
	rewind := true
	switch {
	case m.Type == msgSnapshot:
		r.restore(*m.Snapshot)
	case m.Type == msgTruncate && !r.aligned && *m.Head == r.log.head():
		r.align(*m.End)
	case m.Type == msgTruncate:
		return // This responds to an earlier request.
	case r.aligned && m.Index <= r.log.last():
		if known := r.log.last() - m.Index; known < len(m.Entries) {
			r.log.append(m.Entries[known:])
		}
		r.commitUpTo(min(m.Commit, r.log.last()))
		rewind = false
	}
	if r.aligned {
		r.reply(m, message{Type: msgAck, Index: r.log.last(), Round: m.Round, Rewind: rewind})
	} else {
		head := r.log.head()
		r.reply(m, message{Type: msgAlign, Head: &head})
	}
}

// align truncates the log, given the leader's last entry whose term is at most that of the
// follower's head. If the follower has no entry of that term, it needs another exchange.
func (r *replica) align(leaderEnd position) {
	ownEnd, _ := r.log.endOfTerm(leaderEnd.Term)
	if bug.truncationStopsTooEarly {
		ownEnd = position{leaderEnd.Term, r.log.last()}
	}
	keep := min(ownEnd.Index, leaderEnd.Index)
	if keep < r.commit {
		log.Panicf("cannot truncate the log to %d: entries up to %d are committed", keep, r.commit)
	}
	r.log.truncate(keep)
	r.aligned = ownEnd.Term == leaderEnd.Term
}

// restore adopts the leader's snapshot, unless the replica already has all of its entries.
func (r *replica) restore(s snapshot) {
	if s.Last.Index <= r.commit || r.log.contains(s.Last) {
		return
	}
	log.Printf("restoring a snapshot at %d", s.Last.Index)
	r.log.reset(s, nil)
	r.shards, r.commit, r.aligned = s.Shards, s.Last.Index, true
}
