package main

import "log"

// A position identifies a log entry. Two logs that share a position are equal up to it.
type position struct {
	Term  int `json:"term"`
	Index int `json:"index"`
}

func (p position) after(other position) bool {
	return p.Term > other.Term || p.Term == other.Term && p.Index > other.Index
}

type entry struct {
	Term int `json:"term"`
	command
}

// A snapshot is the state of a group's shards after the entry at Last.
type snapshot struct {
	Last   position   `json:"last"`
	Shards shardTable `json:"shards"`
}

// A logRecord sets the term, and replaces everything after the index Keep with Entries.
// Only the first record of a journal has a snapshot.
type logRecord struct {
	Term     int       `json:"term"`
	Snapshot *snapshot `json:"snapshot,omitempty"`
	Keep     int       `json:"keep"`
	Entries  []entry   `json:"entries,omitempty"`
}

// A replicaLog holds a replica's durable state. Every change is synced before its method returns.
type replicaLog struct {
	journal *journal[logRecord]
	term    int      // messages from earlier terms are rejected
	base    position // the last entry in the snapshot
	entries []entry
}

// openLog recovers the log and its snapshot. A new log starts from the given snapshot.
func openLog(start snapshot) (*replicaLog, snapshot) {
	journal, records := readJournal[logRecord]("log")
	l := &replicaLog{journal: journal}
	for _, record := range records {
		if record.Snapshot != nil {
			start = *record.Snapshot
			l.base = start.Last
		}
		l.term = record.Term
		l.entries = append(l.entries[:record.Keep-l.base.Index], record.Entries...)
	}
	if bug.fenceLostAtRestart {
		l.term = l.head().Term
	}
	l.reset(start, l.entries)
	return l, start
}

func (l *replicaLog) last() int {
	return l.base.Index + len(l.entries)
}

func (l *replicaLog) head() position {
	return l.positionAt(l.last())
}

func (l *replicaLog) entryAt(index int) entry {
	return l.entries[index-l.base.Index-1]
}

func (l *replicaLog) positionAt(index int) position {
	if index == l.base.Index {
		return l.base
	}
	return position{l.entryAt(index).Term, index}
}

func (l *replicaLog) contains(p position) bool {
	return l.base.Index <= p.Index && p.Index <= l.last() && l.positionAt(p.Index) == p
}

func (l *replicaLog) entriesAfter(index int) []entry {
	return l.entries[index-l.base.Index:]
}

// endOfTerm returns the last position whose term is at most the given one, unless it is compacted.
func (l *replicaLog) endOfTerm(term int) (end position, found bool) {
	for index := l.last(); index >= l.base.Index; index-- {
		if p := l.positionAt(index); p.Term <= term {
			return p, true
		}
	}
	return position{}, false
}

func (l *replicaLog) setTerm(term int) {
	l.term = term
	if !bug.fenceLostAtRestart {
		l.write(l.last(), nil)
	}
}

func (l *replicaLog) append(entries []entry) {
	l.write(l.last(), entries)
}

func (l *replicaLog) truncate(keep int) {
	if keep < l.last() {
		log.Printf("truncating entries %d to %d", keep+1, l.last())
		l.write(keep, nil)
	}
}

func (l *replicaLog) write(keep int, entries []entry) {
	l.journal.append(logRecord{Term: l.term, Keep: keep, Entries: entries})
	l.entries = append(l.entries[:keep-l.base.Index], entries...)
}

// reset replaces the log with a snapshot and the entries that follow it.
func (l *replicaLog) reset(s snapshot, entries []entry) {
	l.base, l.entries = s.Last, append([]entry(nil), entries...)
	l.journal.replace(logRecord{Term: l.term, Snapshot: &s, Keep: s.Last.Index, Entries: entries})
}
