package host

import (
	"bufio"
	"fmt"
	"os"
	"reflect"
	"strconv"
	"strings"
	"time"
)

const (
	maxClerksPerProcess = 4 // A sharded clerk contains others, which may share its counter.
	counterSamples      = 6 // A random field, such as the presumed leader, does not rise this many times.
	maxFieldDepth       = 6
)

// exitUnsupported makes Splitbrain report a usage error instead of a failure of the solution.
const exitUnsupported = 64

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

// Rotated gives each clerk a different first server, as the course's tests do. Most clerks prefer that server.
func Rotated(servers []string) (rotated []string) {
	for i := range servers {
		rotated = append(rotated, servers[(Number+i)%len(servers)])
	}
	return rotated
}

// SkipUsedIDs supports clerks that take their IDs from a global counter. That works in the course's tests, but here each
// process would have a clerk 1, and servers would drop its requests as duplicates. Unused clerks advance the counter.
func SkipUsedIDs(makeClerk func() interface{}) {
	start := time.Now()
	previous := reflect.ValueOf(makeClerk())
	for i := 0; i < Number*maxClerksPerProcess; i++ {
		next := reflect.ValueOf(makeClerk())
		if i < counterSamples && !areConsecutive(previous, next, maxFieldDepth) {
			return
		}
		// If MakeClerk waits for servers, this loop would make requests time out.
		if isClerk() && i >= counterSamples && time.Since(start) > time.Second {
			fmt.Fprintln(os.Stderr, "clerk IDs from a counter are not unique across processes: use nrand() in MakeClerk")
			os.Exit(exitUnsupported)
		}
		previous = next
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
		return isStep(finalNumber(second.String()) - finalNumber(first.String()))
	}
	return false
}

func finalNumber(text string) uint64 {
	prefix := strings.TrimRight(text, "0123456789")
	number, _ := strconv.ParseUint(text[len(prefix):], 10, 64)
	return number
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
