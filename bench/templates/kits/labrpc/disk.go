package host

import (
	"bytes"
	"encoding/binary"
	"io/ioutil"
	"log"
	"os"
	"sync"

	course "@@root@@@@persister_package@@"
)

// The file has the length of the Raft state, the Raft state, and the snapshot.
const (
	stateFile   = "persister"
	lengthBytes = 4
)

var disk stateOnDisk

// Persister returns the course's Persister, with the contents that it had before this server was killed.
func Persister() *course.Persister {
	persister := course.MakePersister()
	data, err := ioutil.ReadFile(stateFile)
	if !os.IsNotExist(err) {
		must(err)
		end := lengthBytes + binary.BigEndian.Uint32(data)
		restore(persister, nilIfEmpty(data[lengthBytes:end:end]), nilIfEmpty(data[end:]))
	}
	directory, err := os.Open(".")
	must(err)
	disk.mu.Lock()
	defer disk.mu.Unlock()
	disk.persister, disk.directory = persister, directory
	return persister
}

// SavePersister must precede a reported fact, which leaves the process just as a message does.
func SavePersister() { disk.save() }

type stateOnDisk struct {
	mu        sync.Mutex
	persister *course.Persister // nil in a clerk.
	directory *os.File
	saved     []byte
}

// save atomically replaces the file if the Persister has changed. It is called before each message leaves the process.
// A crash can thus lose only changes that nobody has seen, which is the same as a crash before those changes.
func (d *stateOnDisk) save() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.persister == nil {
		return
	}
	consistent := d.persister.@@persister_copy@@()
	state := consistent.ReadRaftState()
	data := bytes.Join([][]byte{make([]byte, lengthBytes), state, consistent.ReadSnapshot()}, nil)
	binary.BigEndian.PutUint32(data, uint32(len(state)))
	if bytes.Equal(data, d.saved) {
		return
	}
	file, err := os.Create(stateFile + ".new")
	must(err)
	_, err = file.Write(data)
	must(err)
	must(file.Sync())
	must(file.Close())
	must(os.Rename(file.Name(), stateFile))
	must(d.directory.Sync())
	d.saved = data
}

// restore uses the methods that the Persister has in this year's course.
func restore(persister interface{}, state, snapshot []byte) {
	switch p := persister.(type) {
	case interface{ Save(state, snapshot []byte) }:
		p.Save(state, snapshot)
	case interface{ SaveStateAndSnapshot(state, snapshot []byte) }:
		p.SaveStateAndSnapshot(state, snapshot)
	case interface {
		SaveRaftState([]byte)
		SaveSnapshot([]byte)
	}:
		p.SaveRaftState(state)
		p.SaveSnapshot(snapshot)
	default:
		log.Fatal("the Persister has no method Save, SaveStateAndSnapshot or SaveSnapshot")
	}
}

// nilIfEmpty is for solutions that recognize a missing snapshot by nil.
func nilIfEmpty(data []byte) []byte {
	if len(data) == 0 {
		return nil
	}
	return data
}
