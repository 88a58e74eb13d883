package host

import (
	"bufio"
	"fmt"
	"os"
	"reflect"
	"strings"
)

const (
	maxClerksPerProcess = 4 // A sharded clerk contains others, which may share its counter.
	maxFieldDepth       = 6
)

// whileWaiting runs during each request. A kit may replace it.
var whileWaiting = func(done <-chan struct{}) {}

// Request is a line such as "append x 17". Op is "get", "put" or "append".
type Request struct{ Op, Key, Value string }

// Clerk retries each operation until it succeeds. Since 2015, it also has Append.
type Clerk interface {
	Get(key string) string
	Put(key, value string)
}

type appender interface{ Append(key, value string) }

// ServeClerk passes Splitbrain's requests to one clerk.
func ServeClerk(makeClerk func() Clerk) {
	SkipUsedIDs(func() interface{} { return makeClerk() })
	clerk := makeClerk()
	serveRequests(func(request Request) string {
		switch request.Op {
		case "get":
			return clerk.Get(request.Key)
		case "put":
			clerk.Put(request.Key, request.Value)
		case "append":
			clerk.(appender).Append(request.Key, request.Value)
		}
		return "OK"
	})
}

// SkipUsedIDs supports clerks that take their IDs from a global counter. That works in the course's tests, but here each
// process would have a clerk 1, and servers would drop its requests as duplicates. Unused clerks advance the counter.
func SkipUsedIDs(makeClerk func() interface{}) {
	if areConsecutive(reflect.ValueOf(makeClerk()), reflect.ValueOf(makeClerk()), maxFieldDepth) {
		for i := 0; i < Number*maxClerksPerProcess; i++ {
			makeClerk()
		}
	}
}

// areConsecutive reports whether two values, or any of their fields, seem to count: 1 and 2, or "c1" and "c2".
func areConsecutive(first, second reflect.Value, depth int) bool {
	if depth == 0 || !first.IsValid() || !second.IsValid() {
		return false
	}
	switch first.Kind() {
	case reflect.Ptr:
		return areConsecutive(first.Elem(), second.Elem(), depth-1)
	case reflect.Struct:
		for i := 0; i < first.NumField(); i++ {
			if areConsecutive(first.Field(i), second.Field(i), depth-1) {
				return true
			}
		}
	case reflect.Int, reflect.Int16, reflect.Int32, reflect.Int64:
		return isStep(uint64(second.Int() - first.Int()))
	case reflect.Uint, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return isStep(second.Uint() - first.Uint())
	case reflect.String:
		a, b := first.String(), second.String()
		return a != b && len(a) == len(b) && a[:len(a)-1] == b[:len(b)-1]
	}
	return false
}

func isStep(difference uint64) bool { return 0 < difference && difference <= maxClerksPerProcess }

func serveRequests(respond func(Request) string) {
	seedRandom()
	input := bufio.NewReader(os.Stdin)
	for {
		line, err := input.ReadString('\n')
		if err != nil {
			os.Exit(0)
		}
		var words [3]string
		copy(words[:], strings.Fields(line))
		done := make(chan struct{})
		go whileWaiting(done)
		fmt.Println("@response", respond(Request{words[0], words[1], words[2]}))
		close(done)
	}
}
