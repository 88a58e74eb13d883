// A key-value server that replicates over net/rpc only after its response: replica ADDRESS PEER
package main

import (
	"bufio"
	"fmt"
	"net"
	"net/rpc"
	"os"
	"strings"
	"sync"
	"time"
)

type Entry struct{ Key, Value string }
type Peer struct{}

var values sync.Map

func (Peer) Copy(entry Entry, replaced *bool) error {
	time.Sleep(10 * time.Millisecond)
	_, *replaced = values.Load(entry.Key)
	values.Store(entry.Key, entry.Value) // copy
	return nil
}

func replicate(entry Entry) {
	if peer, err := rpc.Dial("tcp", os.Args[2]+":7001"); err == nil {
		peer.Call("Peer.Copy", entry, new(bool))
		peer.Close()
	}
}

func set(connection net.Conn, entry Entry) {
	values.Store(entry.Key, entry.Value) // write
	fmt.Fprintln(connection, "ok")
	go replicate(entry)
}

func get(connection net.Conn, key string) {
	if value, found := values.Load(key); found {
		fmt.Fprintln(connection, value) // hit
	} else {
		fmt.Fprintln(connection, "none") // miss
	}
}

func serve(connection net.Conn) {
	for lines := bufio.NewScanner(connection); lines.Scan(); {
		words := strings.Fields(lines.Text())
		if words[0] == "set" {
			set(connection, Entry{words[1], words[2]})
		} else {
			get(connection, words[1])
		}
	}
}

func main() {
	rpc.Register(Peer{})
	peers, _ := net.Listen("tcp", os.Args[1]+":7001")
	go rpc.Accept(peers)
	clients, _ := net.Listen("tcp", os.Args[1]+":7000")
	for {
		connection, _ := clients.Accept()
		go serve(connection)
	}
}
