// Answers echo, and sends each other node a heartbeat every 100 ms, with all that differs between ordinary runs.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"math/rand"
	"os"
	"sync"
	"time"
)

type Message struct {
	Src  string         `json:"src"`
	Dest string         `json:"dest"`
	Body map[string]any `json:"body"`
}

var (
	lock   sync.Mutex
	output = json.NewEncoder(os.Stdout)
	heard  = map[string]int{}
)

func beat(own string, all []any) {
	for range time.Tick(100 * time.Millisecond) {
		lock.Lock()
		order := ""
		for name := range heard {
			order += name
		}
		note := fmt.Sprintf("%d %d %d %s %p", time.Now().UnixNano(), rand.Int63(), os.Getpid(), order, &order)
		for _, other := range all {
			if other != own {
				output.Encode(Message{own, other.(string), map[string]any{"type": "beat", "note": note}})
			}
		}
		lock.Unlock()
	}
}

func handle(message Message) {
	lock.Lock()
	defer lock.Unlock()
	body := message.Body
	reply := map[string]any{"type": body["type"].(string) + "_ok", "in_reply_to": body["msg_id"]}
	switch body["type"] {
	case "init":
		go beat(message.Dest, body["node_ids"].([]any))
	case "echo":
		reply["echo"] = body["echo"]
	default:
		heard[message.Src]++
		return
	}
	output.Encode(Message{message.Dest, message.Src, reply})
}

func main() {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var message Message
		if err := json.Unmarshal(lines.Bytes(), &message); err != nil {
			panic(err)
		}
		go handle(message)
	}
}
