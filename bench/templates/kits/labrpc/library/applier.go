package main

import (
	"bytes"
	"encoding/gob"
	"encoding/json"
	"log"
	"reflect"

	raft "@@root@@@@raft_package@@"
	"@@root@@splitbrain/host"
)

type peer interface {
	Start(command interface{}) (index, term int, isLeader bool)
}

// snapshotter is part of the interface since 2021.
type snapshotter interface {
	Snapshot(index int, snapshot []byte)
}

// conditionalInstaller was part of the interface in 2021 and 2022.
type conditionalInstaller interface {
	CondInstallSnapshot(term, index int, snapshot []byte) bool
}

const hasConditionalInstall = @@has_conditional_install@@

// applyMsg has the fields of every year's ApplyMsg.
type applyMsg struct {
	CommandValid, SnapshotValid               bool
	CommandIndex, SnapshotIndex, SnapshotTerm int
	Command                                   interface{}
	Snapshot                                  []byte
}

// applier reads applyCh as the course's tests do: the channel has no buffer, and its reader calls Snapshot.
type applier struct {
	store     *Store
	state     state
	previous  int // The index of the last message. A stale snapshot or a repeated entry lowers it, but not state.Index.
	raftState func() []byte
	peer      peer
	started   chan struct{} // Closed once peer is set.
}

// startRaft calls Make by reflection, because the package of ApplyMsg differs between the years.
func startRaft(store *Store) peer {
	persister := host.Persister()
	a := &applier{store: store, state: newState(), raftState: persister.ReadRaftState, started: make(chan struct{})}
	// A library that saves snapshots in a format of its own must send them on applyCh instead.
	if saved, ok := decodeSnapshot(persister.ReadSnapshot()); ok {
		a.state, a.previous = saved, saved.Index
	}
	makeRaft := reflect.ValueOf(raft.Make)
	applyCh := reflect.MakeChan(reflect.ChanOf(reflect.BothDir, makeRaft.Type().In(3).Elem()), 0)
	go a.run(applyCh) // In the early labs, Make itself may send.
	ends, me := reflect.ValueOf(host.Ends(0)), reflect.ValueOf(host.Me)
	a.peer = makeRaft.Call([]reflect.Value{ends, me, reflect.ValueOf(persister), applyCh})[0].Interface().(peer)
	close(a.started)
	return a.peer
}

func (a *applier) run(applyCh reflect.Value) {
	for {
		received, isOpen := applyCh.Recv()
		if !isOpen {
			log.Fatal("Raft closed applyCh, although Kill was not called")
		}
		switch message := convert(received); {
		case message.SnapshotValid:
			a.install(message)
		case message.CommandValid:
			a.apply(message.CommandIndex, message.Command)
		case message.CommandIndex == a.previous+1:
			a.previous++ // Some libraries mark their no-op entries as invalid.
		}
	}
}

func (a *applier) apply(index int, command interface{}) {
	if index == 0 {
		return // The placeholder at the start of the log.
	}
	host.SavePersister()
	request, isRequest := parseRequest(command)
	if isRequest {
		host.ReportEntry(index, request.String())
	} else {
		host.ReportEntry(index, "no-op")
	}
	if !a.isInOrder(index) {
		host.ReportOutOfOrder(index, a.previous)
	}
	a.previous = index
	if index <= a.state.Index {
		return
	}
	a.state.Index = index
	if isRequest {
		a.store.publish(request, a.state.execute(request))
	}
	if takesSnapshots() && len(a.raftState()) >= *host.MaxRaftState {
		a.awaitPeer().(snapshotter).Snapshot(index, encodeSnapshot(a.state))
	}
}

// isInOrder follows the course's tests. All forbid a gap, but only the recent snapshot tests forbid a repeated entry.
func (a *applier) isInOrder(index int) bool {
	if index == a.previous+1 || index == a.state.Index+1 {
		return true
	}
	mayRepeat := !takesSnapshots() || hasConditionalInstall
	return mayRepeat && (index <= a.state.Index || index <= a.previous)
}

func (a *applier) install(message applyMsg) {
	index := message.SnapshotIndex
	if hasConditionalInstall {
		library := a.awaitPeer().(conditionalInstaller)
		if !library.CondInstallSnapshot(message.SnapshotTerm, index, message.Snapshot) {
			return
		}
	}
	a.previous = index
	if index <= a.state.Index {
		return
	}
	installed, ok := decodeSnapshot(message.Snapshot)
	if !ok {
		log.Fatalf("Raft applied an empty or damaged snapshot: SnapshotIndex %d, %d bytes", index, len(message.Snapshot))
	}
	if installed.Index != index {
		log.Fatalf("Raft applied the wrong snapshot: SnapshotIndex %d, but taken at index %d", index, installed.Index)
	}
	a.state = installed
}

func (a *applier) awaitPeer() peer {
	<-a.started
	return a.peer
}

func takesSnapshots() bool { return *host.MaxRaftState > 0 }

// encodeSnapshot starts with the index in gob, as the course's Raft tests do. Some libraries read it after a restart.
func encodeSnapshot(current state) []byte {
	var data bytes.Buffer
	gob.NewEncoder(&data).Encode(current.Index)
	json.NewEncoder(&data).Encode(current)
	return data.Bytes()
}

func decodeSnapshot(snapshot []byte) (state, bool) {
	data, decoded := bytes.NewReader(snapshot), newState()
	ok := gob.NewDecoder(data).Decode(&decoded.Index) == nil && json.NewDecoder(data).Decode(&decoded) == nil
	return decoded, ok
}

// convert copies the fields that the library's ApplyMsg has. Until 2017, these were Index, Command and UseSnapshot.
func convert(received reflect.Value) (message applyMsg) {
	read := func(name string, target interface{}) {
		field, destination := received.FieldByName(name), reflect.ValueOf(target).Elem()
		if field.IsValid() && field.Type().ConvertibleTo(destination.Type()) {
			destination.Set(field.Convert(destination.Type()))
		}
	}
	var useSnapshot bool
	read("UseSnapshot", &useSnapshot)
	message.CommandValid = !useSnapshot
	read("Index", &message.CommandIndex)
	fields := reflect.ValueOf(&message).Elem()
	for i := 0; i < fields.NumField(); i++ {
		read(fields.Type().Field(i).Name, fields.Field(i).Addr().Interface())
	}
	return message
}
