package host

import (
	"@@root@@kvsrv1/rpc"
	"@@root@@labrpc"
	tester "@@root@@tester1"
)

// VersionedClerk writes a key only if it has the given version.
type VersionedClerk interface {
	Get(key string) (string, rpc.Tversion, rpc.Err)
	Put(key, value string, version rpc.Tversion) rpc.Err
}

// ServeVersionedClerk passes Splitbrain's requests to one clerk.
func ServeVersionedClerk(makeClerk func() VersionedClerk) {
	SkipUsedIDs(func() any { return makeClerk() })
	clerk := makeClerk()
	serveRequests(func(request Request) string { return execute(clerk, request) })
}

// Clnt returns a client that can call all servers.
func Clnt() *tester.Clnt {
	byName := map[string]*labrpc.ClientEnd{}
	for group, endpoints := range Groups {
		for index, name := range Names(group) {
			byName[name] = End(endpoints[index])
		}
	}
	return tester.SplitbrainClnt(byName)
}

// Names returns the course's names for the servers of a group.
func Names(group int) (names []string) {
	for index := range Groups[group] {
		names = append(names, tester.ServerName(tester.Tgid(group), index))
	}
	return names
}

// execute turns a put or an append into a Get and a conditional Put. It starts again only after ErrVersion, which
// promises that the Put had no effect. After any other error, such as ErrMaybe, the outcome is unknown.
func execute(clerk VersionedClerk, request Request) string {
	for {
		value, version, err := clerk.Get(request.Key)
		if err == rpc.ErrNoKey {
			value, version = "", 0
		} else if err != rpc.OK {
			return "Get returned " + string(err)
		}
		switch request.Op {
		case "get":
			return value
		case "put":
			value = request.Value
		case "append":
			value += request.Value
		}
		err = clerk.Put(request.Key, value, version)
		if err == rpc.OK {
			return "OK"
		} else if err != rpc.ErrVersion {
			return "Put returned " + string(err)
		}
	}
}
