package main

// An Entry is a client's request to change a key. Client and Sequence identify it.
type Entry struct {
	Kind, Client, Key, Value string
	Expected                 string `json:",omitempty"`
	Sequence                 int
}

// A Session holds a client's latest request, so that a retry gets the same result.
type Session struct {
	Sequence, Index int
	Result          string
}

// State is the replicated state machine.
type State struct {
	Index    int // the last applied operation
	Data     map[string]string
	Sessions map[string]Session
	Evicted  map[string]int // the last sequence number of each evicted session
}

func (s State) clone() State {
	return State{s.Index, cloneMap(s.Data), cloneMap(s.Sessions), cloneMap(s.Evicted)}
}

func (s *State) apply(e Entry) string {
	s.Index++
	session, active := s.Sessions[e.Client]
	if active && e.Sequence == session.Sequence {
		return session.Result
	}
	if e.Sequence <= max(session.Sequence, s.Evicted[e.Client]) {
		return "EXPIRED"
	}
	result := "OK"
	switch {
	case e.Kind == "APPEND":
		s.Data[e.Key] += e.Value
	case e.Kind == "SET" || s.Data[e.Key] == e.Expected:
		s.Data[e.Key] = e.Value
	default:
		result = "MISMATCH"
	}
	s.Sessions[e.Client] = Session{e.Sequence, s.Index, result}
	if len(s.Sessions) > *maxSessions {
		s.evictOldest()
	}
	return result
}

func (s *State) evictOldest() {
	oldest := ""
	for client, session := range s.Sessions {
		if oldest == "" || session.Index < s.Sessions[oldest].Index {
			oldest = client
		}
	}
	if !bug("evicted-session") {
		s.Evicted[oldest] = s.Sessions[oldest].Sequence
	}
	delete(s.Sessions, oldest)
}
