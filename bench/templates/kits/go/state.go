package main

import "fmt"

const (
	// Commands are strings: every library can encode and compare them, and reports can show them.
	commandFormat = "%s %s %q (clerk %d, request %d)"

	statusOK = "OK"
)

type Request struct {
	Op, Key, Value  string
	Clerk, Sequence int
}

type Reply struct{ Status, Value string }

func (r Request) String() string {
	return fmt.Sprintf(commandFormat, r.Op, r.Key, r.Value, r.Clerk, r.Sequence)
}

// parseRequest returns false for a command of the library's own, such as a new leader's no-op.
func parseRequest(command interface{}) (r Request, ok bool) {
	text, _ := command.(string)
	_, err := fmt.Sscanf(text, commandFormat, &r.Op, &r.Key, &r.Value, &r.Clerk, &r.Sequence)
	return r, err == nil
}

// state is the replicated state machine, and the content of a snapshot.
type state struct {
	Index     int // Of the last executed entry.
	Values    map[string]string
	Sequences map[int]int // The latest request of each clerk.
}

func newState() state { return state{Values: map[string]string{}, Sequences: map[int]int{}} }

// execute returns the key's value. It ignores a repeated write.
func (s *state) execute(request Request) string {
	if request.Sequence > s.Sequences[request.Clerk] {
		s.Sequences[request.Clerk] = request.Sequence
		switch request.Op {
		case "put":
			s.Values[request.Key] = request.Value
		case "append":
			s.Values[request.Key] += request.Value
		}
	}
	return s.Values[request.Key]
}
