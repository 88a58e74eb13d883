// This program tests the Paxos library alone. It runs one server or clerk of Splitbrain's own key-value service.
package main

import (
	"log"
	"net"
	"net/rpc"
	"time"

	"@@root@@paxos"
	"@@root@@splitbrain/host"
)

const (
	callTimeout = decisionTimeout + 500*time.Millisecond
	retryPause  = 100 * time.Millisecond
	// Proposers would rarely compete at Splitbrain's request rate, so one in this many requests goes to two servers.
	contestInterval = 4
)

func main() { host.Run(host.Roles{"server": server, "clerk": clerk}) }

func server() {
	services := rpc.NewServer()
	services.Register(startStore(paxos.Make(host.Groups[0], host.Me, services)))
	listener, err := net.Listen("unix", host.Endpoint)
	if err != nil {
		log.Fatalf("%v: Make must not listen if it is passed an rpc.Server", err)
	}
	go func() {
		for {
			if connection, err := listener.Accept(); err == nil {
				go services.ServeConn(connection)
			}
		}
	}()
}

func clerk() {
	host.ServeClerk(func() host.Clerk { return &Clerk{servers: host.Rotated(host.Groups[0])} })
}

// Clerk starts each request at its own server, so that all servers keep proposing.
type Clerk struct {
	servers  []string
	sequence int
}

func (c *Clerk) Get(key string) string    { return c.execute("get", key, "") }
func (c *Clerk) Put(key, value string)    { c.execute("put", key, value) }
func (c *Clerk) Append(key, value string) { c.execute("append", key, value) }

func (c *Clerk) execute(op, key, value string) string {
	c.sequence++
	request := Request{op, key, value, host.Number, c.sequence}
	if c.sequence%contestInterval == 0 {
		go call(c.servers[len(c.servers)-1], request)
	}
	for attempt := 0; ; attempt++ {
		if reply, err := call(c.servers[attempt%len(c.servers)], request); err == nil && reply.Status == statusOK {
			return reply.Value
		}
		time.Sleep(retryPause)
	}
}

func call(server string, request Request) (reply Reply, err error) {
	connection, err := net.DialTimeout("unix", server, callTimeout)
	if err != nil {
		return reply, err
	}
	connection.SetDeadline(time.Now().Add(callTimeout))
	client := rpc.NewClient(connection)
	defer client.Close()
	err = client.Call("Store.Execute", request, &reply)
	return reply, err
}
