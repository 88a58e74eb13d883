package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"log"
	"os"
)

const (
	logFile      = "log"
	snapshotFile = "snapshot"
)

// A record is a change of the acceptor's or learner's state. Each line of the log holds the
// records of one sync, so a crash can damage only the last line.
type record struct {
	Promised int    `json:",omitempty"`
	Accepted *entry `json:",omitempty"`
	Chosen   *entry `json:",omitempty"`
}

// encode returns a line with a checksum and JSON.
func encode(value any) []byte {
	data, err := json.Marshal(value)
	must(err)
	return []byte(fmt.Sprintf("%08x %s\n", crc32.ChecksumIEEE(data), data))
}

func decode(line []byte, value any) bool {
	if len(line) < 10 || line[len(line)-1] != '\n' {
		return false
	}
	data := line[9 : len(line)-1]
	return string(line[:8]) == fmt.Sprintf("%08x", crc32.ChecksumIEEE(data)) && json.Unmarshal(data, value) == nil
}

// replaceFile replaces a file atomically.
func replaceFile(name string, data []byte, durable bool) error {
	file, err := os.Create(name + ".tmp")
	if err != nil {
		return err
	}
	defer file.Close()
	if _, err := file.Write(data); err != nil {
		return err
	}
	if !durable {
		return os.Rename(file.Name(), name)
	}
	if err := file.Sync(); err != nil {
		return err
	}
	if err := os.Rename(file.Name(), name); err != nil {
		return err
	}
	directory, err := os.Open(".")
	if err != nil {
		return err
	}
	defer directory.Close()
	return directory.Sync()
}

func readIfPresent(name string) (data []byte, present bool) {
	data, err := os.ReadFile(name)
	if os.IsNotExist(err) {
		return nil, false
	}
	must(err)
	return data, true
}

// record buffers a record. Chosen entries can be learned again, so they do not require a sync.
func (n *node) record(r record) {
	n.unwritten = append(n.unwritten, r)
	n.needsSync = n.needsSync || r.Chosen == nil
}

func (n *node) sync() {
	if !n.needsSync {
		return
	}
	_, err := n.log.Write(encode(n.unwritten))
	must(err)
	must(n.log.Sync())
	n.unwritten, n.needsSync = nil, false
}

func (n *node) replaceLog(data []byte) {
	must(replaceFile(logFile, data, true))
	if n.log != nil {
		n.log.Close()
	}
	file, err := os.OpenFile(logFile, os.O_WRONLY|os.O_APPEND, 0)
	must(err)
	n.log, n.unwritten, n.needsSync = file, nil, false
}

func (n *node) compact() {
	must(replaceFile(snapshotFile, encode(n.state), true))
	n.trimLog()
}

// trimLog drops the records that a snapshot of the current state covers.
func (n *node) trimLog() {
	records := []record{{Promised: n.promised}}
	entries := n.acceptedEntries()
	for i := range entries {
		records = append(records, record{Accepted: &entries[i]})
	}
	n.replaceLog(encode(records))
	n.snapshotSlot = n.state.Applied
}

func (n *node) recoverFromDisk() {
	if data, present := readIfPresent(snapshotFile); present && !decode(data, &n.state) {
		log.Fatal("the snapshot is corrupt")
	}
	n.snapshotSlot = n.state.Applied

	data, _ := readIfPresent(logFile)
	intact, damaged := 0, false
	for _, line := range bytes.SplitAfter(data, []byte("\n")) {
		var records []record
		if !decode(line, &records) {
			damaged = true
			continue
		}
		if damaged {
			log.Fatalf("the log is corrupt at offset %d", intact)
		}
		intact += len(line)
		for _, r := range records {
			n.replay(r)
		}
	}
	if *bug != "append-after-partial-record" {
		data = data[:intact]
	}
	// After a failed sync, data may be readable without being durable, so it is written again.
	n.replaceLog(data)
	log.Printf("recovered: ballot %d, slot %d", n.promised, n.state.Applied)
}

func (n *node) replay(r record) {
	switch {
	case r.Promised > n.promised:
		n.promised = r.Promised
	case r.Accepted != nil && r.Accepted.Slot > n.state.Applied:
		n.accepted[r.Accepted.Slot] = *r.Accepted
	case r.Chosen != nil && n.isNext(*r.Chosen):
		n.apply(*r.Chosen)
		n.remember(*r.Chosen)
	}
}
