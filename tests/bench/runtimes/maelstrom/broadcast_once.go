// A Maelstrom broadcast node with a bug: it sends each value to the other nodes only once.
package main

import (
	"encoding/json"
	"os"
)

type Message struct {
	Src  string         `json:"src"`
	Dest string         `json:"dest"`
	Body map[string]any `json:"body"`
}

func main() {
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	var nodes, values []any
	for {
		var m Message
		if in.Decode(&m) != nil {
			return
		}
		reply := map[string]any{"type": m.Body["type"].(string) + "_ok", "in_reply_to": m.Body["msg_id"]}
		switch m.Body["type"] {
		case "init":
			nodes = m.Body["node_ids"].([]any)
		case "broadcast":
			for _, node := range nodes {
				out.Encode(Message{m.Dest, node.(string), map[string]any{"type": "copy", "message": m.Body["message"]}})
			}
		case "copy":
			values = append(values, m.Body["message"])
			continue
		case "read":
			reply["messages"] = values
		}
		out.Encode(Message{m.Dest, m.Src, reply})
	}
}
