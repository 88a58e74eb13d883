package tester

import "@@root@@labrpc"

// SplitbrainClnt returns a client with an end for each server's name. The course's tests do not use it.
func SplitbrainClnt(ends map[string]*labrpc.ClientEnd) *Clnt {
	clnt := &Clnt{ends: map[string]end{}}
	for server, clientEnd := range ends {
		clnt.ends[server] = end{name: server, end: clientEnd}
	}
	return clnt
}
