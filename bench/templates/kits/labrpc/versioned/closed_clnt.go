package sockrpc

import (
	"io"
	"net"

	"@@root@@tester1/demux"
)

// SplitbrainClosedClnt returns a client whose calls all fail. The course's tests do not use it.
func SplitbrainClosedClnt() *RPCClnt {
	near, far := net.Pipe()
	go io.Copy(io.Discard, far)
	dmx, err := demux.NewDemuxClnt("", "", demux.NewTransport(near))
	if err != nil {
		panic(err)
	}
	dmx.Close()
	return &RPCClnt{dmx: dmx}
}
