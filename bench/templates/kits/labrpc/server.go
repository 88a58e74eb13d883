package host

import (
	"bytes"
	"context"
	"encoding/gob"
	"flag"
	"log"
	"net"
	"net/rpc"
	"reflect"
	"unsafe"
)

// MaxRaftState is the size of the Raft state at which a server takes a snapshot, or -1.
var MaxRaftState = flag.Int("maxraftstate", -1, "the snapshot threshold in bytes")

// Serve handles calls to the result of the lab's start function: a slice of services, or a server with a field `rf`.
func Serve(started interface{}) {
	methods := handlers{}
	var peer raftPeer
	for _, service := range servicesOf(reflect.ValueOf(started)) {
		for i := 0; i < service.NumMethod(); i++ {
			name := reflect.Indirect(service).Type().Name() + "." + service.Type().Method(i).Name
			methods[name] = service.Method(i)
		}
		if candidate, ok := service.Interface().(raftPeer); ok {
			peer = candidate // Raft comes after its server, which may have a GetState too.
		}
	}
	watchdog.forgetAll()
	if peer != nil {
		go watchLeadership(peer)
	}
	config := net.ListenConfig{KeepAlive: -1}
	listener, err := config.Listen(context.Background(), "tcp", Endpoint)
	must(err)
	go func() {
		for {
			socket, err := listener.Accept()
			must(err)
			go methods.serve(newConnection(socket))
		}
	}()
}

func servicesOf(started reflect.Value) (services []reflect.Value) {
	if started.Kind() == reflect.Slice {
		for i := 0; i < started.Len(); i++ {
			services = append(services, started.Index(i).Elem())
		}
		return services
	}
	if getter := started.MethodByName("Raft"); getter.IsValid() {
		return []reflect.Value{started, getter.Call(nil)[0]}
	}
	field := started.Elem().FieldByName("rf")
	if !field.IsValid() {
		log.Fatalf("%v has no field rf: add a method Raft() that returns its *raft.Raft", started.Type())
	}
	// The course's tests read this private field too, but from within the package.
	peer := reflect.NewAt(field.Type(), unsafe.Pointer(field.UnsafeAddr())).Elem()
	return []reflect.Value{started, peer}
}

// handlers has methods by names such as "Raft.RequestVote".
type handlers map[string]reflect.Value

func (h handlers) serve(link *connection) {
	defer link.Close()
	for {
		var header rpc.Request
		args, ok := link.receive(&header)
		if !ok {
			return
		}
		reply := h.dispatch(header, args)
		disk.save()
		if !link.send(rpc.Response{ServiceMethod: header.ServiceMethod, Seq: header.Seq}, reply) {
			return
		}
	}
}

func (h handlers) dispatch(header rpc.Request, args []byte) (reply []byte) {
	defer noteRaftActivity()
	method, caller := header.ServiceMethod, int(header.Seq/callsPerProcess)
	switch {
	case method == keepWaitingMethod:
		return encode(method, reflect.ValueOf(watchdog.check(caller)))
	case caller >= maxServers: // A clerk.
		watchdog.run(caller, method, func() { reply = h.call(method, args) })
		return reply
	default:
		return h.call(method, args)
	}
}

func (h handlers) call(name string, encodedArgs []byte) []byte {
	method, known := h[name]
	if !known {
		log.Fatalf("this server has no RPC handler %s", name)
	}
	args := reflect.New(method.Type().In(0))
	reply := reflect.New(method.Type().In(1).Elem())
	// labrpc carries on after both errors. They occur, for example, if a struct has only private fields.
	if err := gob.NewDecoder(bytes.NewReader(encodedArgs)).DecodeValue(args); err != nil {
		log.Printf("cannot decode the arguments of %s: %v", name, err)
	}
	method.Call([]reflect.Value{args.Elem(), reply})
	return encode(name, reply)
}

func encode(name string, reply reflect.Value) []byte {
	var encodedReply bytes.Buffer
	if err := gob.NewEncoder(&encodedReply).EncodeValue(reply); err != nil {
		log.Printf("cannot encode the reply of %s: %v", name, err)
	}
	return encodedReply.Bytes()
}
