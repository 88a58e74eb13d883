// Prints random values in two encodings. Each line has a gob stream in hex, and the same values as JSON.
package main

import (
	"bytes"
	"encoding/gob"
	"encoding/json"
	"fmt"
	"math/rand"
	"reflect"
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

// named returns the expected form of an interface value, in which a struct has its type's name.
func named(value interface{}) interface{} {
	if reflect.ValueOf(value).Kind() != reflect.Struct {
		return value
	}
	return map[string]interface{}{reflect.TypeOf(value).Name(): expected(value)}
}

// expected applies named to the interface values within a value.
func expected(value interface{}) interface{} {
	switch value := value.(type) {
	case Envelope:
		return Envelope{named(value.Command)}
	case Batch:
		batch := Batch{value.Pair, nil, value.ByName, nil}
		for _, command := range value.Commands {
			batch.Commands = append(batch.Commands, named(command))
		}
		if value.Next != nil {
			next := expected(*value.Next).(Batch)
			batch.Next = &next
		}
		return batch
	}
	return value
}

func main() {
	gob.Register(Put{})
	gob.Register(Batch{})
	gob.Register(Envelope{})
	for stream := 0; stream < 100; stream++ {
		var buffer bytes.Buffer
		encoder := gob.NewEncoder(&buffer)
		values := []interface{}{value(0), value(0), value(0)}
		for index, each := range values {
			if err := encoder.Encode(each); err != nil {
				panic(err)
			}
			values[index] = expected(each)
		}
		text, _ := json.Marshal(values)
		fmt.Printf("%x %s\n", buffer.Bytes(), text)
	}
}
