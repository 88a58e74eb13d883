// The server of journal.py in Go: `journal ADDRESS correct|forgetful`. It writes the lines of assertions itself, and
// truncates their file at the start as the SDK for Go does.
package main

import (
	"bufio"
	"encoding/json"
	"net"
	"os"
	"runtime"
	"sync"
)

type object = map[string]any

type entry struct {
	Number     int
	Key, Value any
}

var (
	lock            sync.Mutex
	output, journal *os.File
	entries         []entry
	number          int
)

func assert(kind, message string, condition bool, details object) {
	_, file, line, _ := runtime.Caller(1)
	json.NewEncoder(output).Encode(object{"antithesis_assert": object{
		"assert_type": kind, "message": message, "condition": condition, "details": details,
		"location": object{"file": file, "begin_line": line},
	}})
}

func carryOut(f, key, value any) (result any) {
	lock.Lock()
	defer lock.Unlock()
	if f == "read" {
		for _, each := range entries {
			if each.Key == key {
				result = each.Value
			}
		}
		return result
	}
	number++
	if len(entries) > 0 {
		last := entries[len(entries)-1].Number
		assert("always", "numbers rise", number > last, object{"left": number, "right": last})
	}
	entries = append(entries, entry{number, key, value})
	json.NewEncoder(journal).Encode(entries[len(entries)-1])
	journal.Sync()
	return nil
}

func serve(connection net.Conn) {
	defer connection.Close()
	for requests := json.NewDecoder(connection); ; {
		var request [3]any
		if requests.Decode(&request) != nil {
			return
		}
		json.NewEncoder(connection).Encode(carryOut(request[0], request[1], request[2]))
	}
}

func main() {
	output, _ = os.Create(os.Getenv("ANTITHESIS_SDK_LOCAL_OUTPUT"))
	journal, _ = os.OpenFile("journal", os.O_RDWR|os.O_CREATE|os.O_APPEND, 0644)
	for lines := bufio.NewScanner(journal); lines.Scan(); {
		var each entry
		json.Unmarshal(lines.Bytes(), &each)
		entries = append(entries, each)
	}
	if os.Args[2] == "correct" {
		number = len(entries)
	}
	assert("sometimes", "a journal is recovered", len(entries) > 0, nil)
	json.NewEncoder(output).Encode(object{"recovered": object{"entries": len(entries)}})
	listener, err := net.Listen("tcp", os.Args[1])
	for err == nil {
		var connection net.Conn
		if connection, err = listener.Accept(); err == nil {
			go serve(connection)
		}
	}
	panic(err)
}
