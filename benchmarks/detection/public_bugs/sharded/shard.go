package main

const shardCount = 4

// shardOf puts keys that differ by one in their last character into neighboring shards.
func shardOf(key string) int {
	sum := 0
	for _, b := range []byte(key) {
		sum += int(b)
	}
	return sum % shardCount
}

func initialOwner(shard, groups int) int {
	return shard % groups
}

// The operations in a group's log.
const (
	opNoop    = "NOOP"
	opSet     = "SET"
	opAppend  = "APPEND"
	opCas     = "CAS"
	opFreeze  = "FREEZE"
	opInstall = "INSTALL"
	opOpen    = "OPEN"
	opDrop    = "DROP"
)

type command struct {
	Op       string    `json:"op"`
	Shard    int       `json:"shard,omitempty"`
	Client   string    `json:"client,omitempty"`
	Sequence int       `json:"sequence,omitempty"`
	Key      string    `json:"key,omitempty"`
	Value    string    `json:"value,omitempty"`
	Expected string    `json:"expected,omitempty"`
	Epoch    int       `json:"epoch,omitempty"`
	Contents *contents `json:"contents,omitempty"`
}

// A session holds a client's latest write to a shard, so that a retry gets the same response.
type session struct {
	Sequence int    `json:"sequence"`
	Response string `json:"response"`
}

// contents is the part of a shard that moves between groups.
type contents struct {
	Values   map[string]string  `json:"values"`
	Sessions map[string]session `json:"sessions"`
}

// clone always returns writable maps.
func (c contents) clone() contents {
	return contents{cloneMap(c.Values), cloneMap(c.Sessions)}
}

func cloneMap[V any](original map[string]V) map[string]V {
	clone := make(map[string]V, len(original))
	for key, value := range original {
		clone[key] = value
	}
	return clone
}

// A move takes a shard from serving through frozen to absent in its source group, and from
// absent through installed to serving in its target group. At most one group is serving it.
const (
	absent    = "absent"
	installed = "installed"
	serving   = "serving"
	frozen    = "frozen"
)

type shard struct {
	State string `json:"state"`
	// Epoch is the number of the shard's latest move that involved this group.
	// It makes the steps of a move idempotent, and fences those of earlier moves.
	Epoch int `json:"epoch"`
	contents
}

// A shardTable is a group's replicated state machine.
type shardTable [shardCount]shard

func newShardTable(group, groups int) (table shardTable) {
	for number := range table {
		table[number].State = absent
		if initialOwner(number, groups) == group {
			table[number] = shard{State: serving, contents: contents{}.clone()}
		}
	}
	return table
}

// apply returns a write's response. For other commands, the shard's state shows the outcome.
func (t *shardTable) apply(c command) string {
	s := &t[c.Shard]
	switch c.Op {
	case opSet, opAppend, opCas:
		return s.write(c)
	case opFreeze:
		if s.Epoch < c.Epoch && s.State == serving {
			s.State, s.Epoch = frozen, c.Epoch
		}
	case opInstall:
		if s.Epoch < c.Epoch {
			*s = shard{installed, c.Epoch, c.Contents.clone()}
		} else if bug.lateStreamNotFenced {
			s.contents = c.Contents.clone()
		}
	case opOpen:
		if s.is(installed, c.Epoch) {
			s.State = serving
		}
	case opDrop:
		if s.Epoch <= c.Epoch {
			*s = shard{State: absent, Epoch: c.Epoch}
		}
	}
	return respOK
}

func (s *shard) is(state string, epoch int) bool {
	return s.State == state && s.Epoch == epoch
}

func (s *shard) read(key string) string {
	if s.State != serving {
		return respRedirect
	}
	if value, exists := s.Values[key]; exists {
		return respValue + value
	}
	return respNone
}

func (s *shard) write(c command) string {
	if s.State != serving {
		return respRedirect
	}
	if latest, known := s.Sessions[c.Client]; known && c.Sequence == latest.Sequence {
		return latest.Response
	} else if known && c.Sequence < latest.Sequence {
		return respOutdated
	}
	response := respOK
	switch {
	case c.Op == opAppend:
		s.Values[c.Key] += c.Value
	case c.Op == opCas && s.Values[c.Key] != c.Expected:
		response = respMismatch
	default:
		s.Values[c.Key] = c.Value
	}
	s.Sessions[c.Client] = session{c.Sequence, response}
	return response
}
