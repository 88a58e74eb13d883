package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"log"
	"os"
	"path/filepath"
	"strings"
	"sync"
)

// A Record atomically sets the views, and replaces the log after operation After.
type Record struct {
	View, NormalView, After int
	Entries                 []Entry `json:",omitempty"`
}

// Disk holds a snapshot and log segments. A segment named *.base begins with the whole log.
type Disk struct {
	segment      *os.File
	number, size int // of the open segment

	snapshotMu sync.Mutex
	savedIndex int
}

// exitOnError stops the server. A failed sync may have lost data, so repeating it would prove nothing.
func exitOnError(err error) {
	if err != nil {
		log.Fatalf("stopping after a disk error: %v", err)
	}
}

func encode(record Record) []byte {
	body, _ := json.Marshal(record)
	return fmt.Appendf(nil, "%08x %s\n", crc32.ChecksumIEEE(body), body)
}

func decode(line []byte) (record Record, ok bool) {
	sum, body, _ := bytes.Cut(line, []byte(" "))
	ok = string(sum) == fmt.Sprintf("%08x", crc32.ChecksumIEEE(body)) && json.Unmarshal(body, &record) == nil
	return record, ok
}

func syncDirectory() {
	directory, err := os.Open(".")
	exitOnError(err)
	defer directory.Close()
	exitOnError(directory.Sync())
}

func replaceFile(name, temporary string, content []byte) {
	file, err := os.Create(temporary)
	exitOnError(err)
	_, err = file.Write(content)
	exitOnError(err)
	exitOnError(file.Sync())
	exitOnError(file.Close())
	exitOnError(os.Rename(temporary, name))
	syncDirectory()
}

// saveSnapshot writes the snapshot, unless a later one is on disk. It does not need the replica's lock.
func (d *Disk) saveSnapshot(snapshot State) {
	d.snapshotMu.Lock()
	defer d.snapshotMu.Unlock()
	if snapshot.Index > d.savedIndex {
		content, _ := json.Marshal(snapshot)
		replaceFile("snapshot", "snapshot.tmp", content)
		d.savedIndex = snapshot.Index
	}
}

func (d *Disk) loadSnapshot() State {
	var snapshot State
	if content, err := os.ReadFile("snapshot"); !os.IsNotExist(err) {
		exitOnError(err)
		exitOnError(json.Unmarshal(content, &snapshot))
	}
	d.savedIndex = snapshot.Index
	return snapshot
}

func (d *Disk) append(record Record) error {
	if d.size >= *segmentBytes {
		d.rollOver()
	}
	written, err := d.segment.Write(encode(record))
	d.size += written
	if err != nil {
		return err
	}
	return d.segment.Sync()
}

func (d *Disk) rollOver() {
	d.number++
	d.openSegment(fmt.Sprintf("wal-%06d", d.number))
	syncDirectory()
}

func (d *Disk) openSegment(name string) {
	segment, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	exitOnError(err)
	d.segment.Close()
	d.segment, d.size = segment, 0
}

// rewrite replaces all segments with a new one that holds this record.
func (d *Disk) rewrite(record Record) {
	old, _ := filepath.Glob("wal-*")
	d.number++
	name := fmt.Sprintf("wal-%06d.base", d.number)
	replaceFile(name, "segment.tmp", encode(record))
	d.openSegment(name)
	for _, name := range old {
		os.Remove(name)
	}
}

// loadRecords returns the records since the last rewrite.
func (d *Disk) loadRecords() (records []Record) {
	names, _ := filepath.Glob("wal-*")
	for _, name := range names {
		fmt.Sscanf(name, "wal-%d", &d.number)
		if strings.HasSuffix(name, ".base") {
			records = nil
		}
		content, err := os.ReadFile(name)
		exitOnError(err)
		for _, line := range bytes.Split(content, []byte("\n")) {
			record, ok := decode(line)
			if !ok {
				break // the end, or a torn write
			}
			records = append(records, record)
		}
	}
	return records
}

// record returns the views, and the operations after the given one.
func (r *Replica) record(after int) Record {
	return Record{r.view, r.normalView, after, r.log[after-r.base:]}
}

func (r *Replica) persist(after int) { exitOnError(r.disk.append(r.record(after))) }

func (r *Replica) rewriteLog() { r.disk.rewrite(r.record(r.base)) }

func (r *Replica) recover() {
	r.snapshot = r.disk.loadSnapshot()
	for i, record := range r.disk.loadRecords() {
		if i == 0 {
			r.base = record.After
		}
		if record.After > r.op() {
			log.Fatalf("gap in the log: it continues after operation %d, not %d", record.After, r.op())
		}
		r.view, r.normalView = record.View, record.NormalView
		r.log = append(r.log[:record.After-r.base], record.Entries...)
	}
	if r.snapshot.Index < r.base {
		log.Fatalf("gap before the log: it begins after operation %d, not %d", r.base, r.snapshot.Index)
	}
	r.log = r.log[min(len(r.log), r.snapshot.Index-r.base):]
	r.base, r.state = r.snapshot.Index, r.snapshot.clone()
	// The last segment may end with a torn record, or with one that is readable although its sync failed.
	r.rewriteLog()
	log.Printf("recovered view %d, snapshot %d, op %d", r.view, r.base, r.op())
}
