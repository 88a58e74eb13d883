package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
)

// A journal is a file of records. Each is a line with a checksum and a JSON value.
//
// Its owner must call replace after readJournal. After a crash or a failed sync, the
// old file may end with a torn record, or with records that are readable but not durable.
type journal[T any] struct {
	path string
	file *os.File
}

const checksumLength = len("00000000 ")

func checksum(payload []byte) string {
	return fmt.Sprintf("%08x ", crc32.ChecksumIEEE(payload))
}

// readJournal returns the records before the first incomplete one.
func readJournal[T any](path string) (*journal[T], []T) {
	j := &journal[T]{path: path}
	data, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return j, nil
	}
	must(err)
	var records []T
	for {
		line, rest, complete := bytes.Cut(data, []byte("\n"))
		if !complete || len(line) < checksumLength || string(line[:checksumLength]) != checksum(line[checksumLength:]) {
			break
		}
		var record T
		must(json.Unmarshal(line[checksumLength:], &record))
		records, data = append(records, record), rest
	}
	if len(records) == 0 {
		// The first record is synced before the file gets its name, so it cannot be torn.
		must(fmt.Errorf("%s is corrupt", path))
	}
	return j, records
}

// append returns when the record is durable.
func (j *journal[T]) append(record T) {
	payload := encode(record)
	line := append(append([]byte(checksum(payload)), payload...), '\n')
	_, err := j.file.Write(line)
	must(err)
	must(j.file.Sync())
}

// replace atomically and durably replaces all records with one.
func (j *journal[T]) replace(record T) {
	if j.file != nil {
		must(j.file.Close())
	}
	temporary := j.path + ".new"
	file, err := os.Create(temporary)
	must(err)
	j.file = file
	j.append(record)
	must(os.Rename(temporary, j.path))
	directory, err := os.Open(".")
	must(err)
	must(directory.Sync())
	must(directory.Close())
}
