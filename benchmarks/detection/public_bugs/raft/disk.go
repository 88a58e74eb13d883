package main

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"hash/crc32"
	"log"
	"os"
)

const (
	walFile      = "wal"
	snapshotFile = "snapshot"
	headerSize   = 8        // a record's length and checksum
	walChunk     = 16 << 10 // the log file grows by this many bytes, ahead of its records
)

type entry struct {
	Term int
	command
}

// A record is one atomic write to the log. Its entries replace all entries after the index Previous.
type record struct {
	Term, Vote, Commit     int
	Previous, PreviousTerm int
	Entries                []entry `json:",omitempty"`
}

type snapshot struct {
	Index, Term int
	State       json.RawMessage
}

// wal is the write-ahead log: a sequence of records, followed by zeros.
type wal struct {
	file      *os.File
	end, size int
}

func frame(r record) []byte {
	payload := encode(r)
	data := binary.BigEndian.AppendUint32(nil, uint32(len(payload)))
	data = binary.BigEndian.AppendUint32(data, crc32.ChecksumIEEE(payload))
	return append(data, payload...)
}

func (w *wal) append(r record) error {
	data := frame(r)
	if end := w.end + len(data); end > w.size {
		if err := w.file.Truncate(int64(end + walChunk)); err != nil {
			return err
		}
		w.size = end + walChunk
	}
	if _, err := w.file.WriteAt(data, int64(w.end)); err != nil {
		return err
	}
	if err := w.file.Sync(); err != nil {
		return err
	}
	w.end += len(data)
	return nil
}

// rewrite replaces the whole log with one record.
func (w *wal) rewrite(r record) {
	if w.file != nil {
		must(w.file.Close())
	}
	data := frame(r)
	*w = wal{replaceFile(walFile, data), len(data), len(data)}
}

// readRecords returns the log's records, up to the first incomplete one.
func readRecords() (records []record) {
	for data := readFile(walFile); len(data) >= headerSize; {
		length, checksum := int(binary.BigEndian.Uint32(data)), binary.BigEndian.Uint32(data[4:])
		data = data[headerSize:]
		if length == 0 || length > len(data) {
			break
		}
		if crc32.ChecksumIEEE(data[:length]) != checksum {
			if bug("torn-record-is-fatal") {
				log.Fatal("the log has a wrong checksum, and cannot be repaired")
			}
			log.Print("discarding a torn record")
			break
		}
		var r record
		must(json.Unmarshal(data[:length], &r))
		records, data = append(records, r), data[length:]
	}
	return records
}

// readFile returns nil for a missing file.
func readFile(name string) []byte {
	data, err := os.ReadFile(name)
	if !errors.Is(err, os.ErrNotExist) {
		must(err)
	}
	return data
}

// replaceFile replaces a file atomically and durably, and returns it open.
func replaceFile(name string, data []byte) *os.File {
	file, err := os.Create(name + ".new")
	must(err)
	_, err = file.Write(data)
	must(err)
	must(file.Sync())
	must(os.Rename(name+".new", name))
	syncDirectory()
	return file
}

func syncDirectory() {
	directory, err := os.Open(".")
	must(err)
	must(directory.Sync())
	must(directory.Close())
}
