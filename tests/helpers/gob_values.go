// Prints random values in two encodings. Each line has a gob stream in hex, and the same values as JSON.
package main

import (
	"bytes"
	"encoding/gob"
	"encoding/json"
	"fmt"
	"math/rand"
)

type Put struct {
	Key    string
	Number int64
	Large  uint64
	Ratio  float64
	Done   bool
}

type Batch struct {
	Pair     [2]int
	Commands []interface{}
	ByName   map[string]Put
	Next     *Batch `json:",omitempty"`
}

type Envelope struct{ Command interface{} }

var random = rand.New(rand.NewSource(1))

func put() Put {
	shift := random.Intn(65)
	key := []string{"", "x", "größe"}[random.Intn(3)]
	return Put{key, int64(random.Uint64()) >> shift, random.Uint64() >> shift, random.NormFloat64(), shift%2 == 0}
}

func value(depth int) interface{} {
	switch random.Intn(7 - depth) {
	case 0:
		return put()
	case 1:
		return []string{"a", ""}
	case 2:
		return -random.Intn(300)
	case 3, 4:
		return Envelope{value(depth + 1)}
	}
	last := Batch{[2]int{0, depth}, []interface{}{value(depth + 1), nil}, map[string]Put{"k": put()}, nil}
	return Batch{last.Pair, []interface{}{value(depth + 1)}, last.ByName, &last}
}

func main() {
	gob.Register(Put{})
	gob.Register(Batch{})
	gob.Register(Envelope{})
	for stream := 0; stream < 100; stream++ {
		var buffer bytes.Buffer
		encoder := gob.NewEncoder(&buffer)
		values := []interface{}{value(0), value(0), value(0)}
		for _, each := range values {
			if err := encoder.Encode(each); err != nil {
				panic(err)
			}
		}
		text, _ := json.Marshal(values)
		fmt.Printf("%x %s\n", buffer.Bytes(), text)
	}
}
