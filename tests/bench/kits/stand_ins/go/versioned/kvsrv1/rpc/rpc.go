package rpc

import (
	"course/store"
)

type (
	Err      string
	Tversion uint64
	Clerk    struct{ store.Clerk }
)

const OK, ErrNoKey, ErrVersion = "OK", "ErrNoKey", "ErrVersion"

func (c *Clerk) Get(key string) (string, Tversion, Err) {
	reply := c.Do(store.Args{Op: "get", Key: key})
	return reply.Value, Tversion(reply.Version), Err(reply.Err)
}

func (c *Clerk) Put(key, value string, version Tversion) Err {
	return Err(c.Do(store.Args{Op: "cas", Key: key, Value: value, Version: int(version)}).Err)
}
