package main

import (
	"strconv"
	"strings"
)

// An entry is a command for a slot. The command is a client's line, or empty for a no-op.
type entry struct {
	Slot    int
	Ballot  int
	Command string
}

// A session holds a client's latest request, so that a retry gets the same response.
type session struct {
	Sequence int
	Response string
}

// state is the replicated state machine, and the content of a snapshot.
type state struct {
	Applied  int
	Values   map[string]string
	Sessions map[string]session
}

// isUpdate reports whether the words are "SET|APPEND|CAS client sequence key value [expected]".
func isUpdate(words []string) bool {
	return len(words) == 5 && (words[0] == "SET" || words[0] == "APPEND") || len(words) == 6 && words[0] == "CAS"
}

func (s *state) apply(e entry) string {
	s.Applied = e.Slot
	words := strings.Fields(e.Command)
	if !isUpdate(words) {
		return ""
	}
	operation, client, key, value := words[0], words[1], words[3], words[4]
	sequence, err := strconv.Atoi(words[2])
	latest := s.Sessions[client]
	switch {
	case err != nil || sequence < 1 || sequence < latest.Sequence:
		return "ERROR invalid sequence number"
	case sequence == latest.Sequence:
		return latest.Response
	}
	response := "OK"
	switch {
	case operation == "APPEND":
		s.Values[key] += value
	case operation == "CAS" && s.Values[key] != words[5]:
		response = "MISMATCH"
	default:
		s.Values[key] = value
	}
	s.Sessions[client] = session{sequence, response}
	return response
}

func (s *state) read(key string) string {
	if value, ok := s.Values[key]; ok {
		return "VALUE " + value
	}
	return "NONE"
}
