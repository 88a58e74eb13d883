package main

import (
	"encoding/json"
	"log"
)

// storage is a server's persistent state, and the state machine that results from it.
type storage struct {
	term, vote int
	commit     int      // saved with other changes only, so it may be older after a restart
	snapshot   snapshot // replaces all entries up to its index
	entries    []entry  // the entries after the snapshot

	saved int  // the entries up to this index are on disk
	dirty bool // the term or the vote must be saved
	wal   wal

	state   state
	applied int
}

func (s *storage) lastIndex() int { return s.snapshot.Index + len(s.entries) }

func (s *storage) after(index int) []entry { return s.entries[index-s.snapshot.Index:] }

func (s *storage) termAt(index int) int {
	if index == s.snapshot.Index {
		return s.snapshot.Term
	}
	return s.after(index - 1)[0].Term
}

func (s *storage) contains(index, term int) bool {
	return s.snapshot.Index <= index && index <= s.lastIndex() && s.termAt(index) == term
}

// truncate removes the entries after an index.
func (s *storage) truncate(index int) {
	s.entries = s.entries[:index-s.snapshot.Index]
	s.saved = min(s.saved, index)
}

func (s *storage) recordAfter(index int) record {
	return record{s.term, s.vote, s.commit, index, s.termAt(index), s.after(index)}
}

// save makes the term, the vote and all entries durable.
func (s *storage) save() error {
	if !s.dirty && s.saved == s.lastIndex() {
		return nil
	}
	if err := s.wal.append(s.recordAfter(s.saved)); err != nil {
		return err
	}
	s.saved, s.dirty = s.lastIndex(), false
	return nil
}

func (s *storage) rewriteLog() {
	s.wal.rewrite(s.recordAfter(s.snapshot.Index))
	s.saved, s.dirty = s.lastIndex(), false
}

// restore loads the snapshot and the log after a start.
func (s *storage) restore() {
	s.vote, s.state = nobody, newState()
	for i, r := range readRecords() {
		if i == 0 {
			s.snapshot = snapshot{Index: r.Previous, Term: r.PreviousTerm}
		}
		if bug("failed-append-leaves-gap") && r.Previous > s.lastIndex() {
			r.Previous, r.Commit = s.lastIndex(), 0 // entries are numbered by their position in the file
		}
		s.term, s.vote, s.commit = r.Term, r.Vote, r.Commit
		s.truncate(r.Previous)
		s.entries = append(s.entries, r.Entries...)
	}
	if data := readFile(snapshotFile); data != nil {
		var latest snapshot
		must(json.Unmarshal(data, &latest))
		s.load(latest)
	}
	if s.commit > s.lastIndex() {
		log.Panicf("commit index %d is out of range [%d, %d]", s.commit, s.snapshot.Index, s.lastIndex())
	}
	// Data whose sync failed can be read although it is not on disk, so write it again.
	// This also removes a torn record.
	syncDirectory()
	s.rewriteLog()
	log.Printf("restored term %d, snapshot %d, last index %d", s.term, s.snapshot.Index, s.lastIndex())
}

// load replaces the state machine with a snapshot, and keeps only the entries that continue it.
func (s *storage) load(latest snapshot) {
	if s.contains(latest.Index, latest.Term) {
		s.entries = s.after(latest.Index)
	} else {
		s.entries = nil
	}
	s.state = newState()
	must(json.Unmarshal(latest.State, &s.state))
	s.snapshot, s.applied, s.commit = latest, latest.Index, max(s.commit, latest.Index)
}

// compact replaces the applied entries with a snapshot.
func (s *storage) compact() {
	if s.applied > s.snapshot.Index {
		s.install(snapshot{s.applied, s.termAt(s.applied), encode(s.state)})
	}
}

// install saves a snapshot, and then shortens the log.
func (s *storage) install(latest snapshot) {
	if bug("commit-saved-before-snapshot") && latest.Index > s.commit {
		s.commit, s.dirty = latest.Index, true
	}
	must(s.save()) // the saved term must not be older than the snapshot's
	must(replaceFile(snapshotFile, encode(latest)).Close())
	s.load(latest)
	s.rewriteLog()
}
