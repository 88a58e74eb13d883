package sockrpc

import (
	"course/tester1/demux"
)

type RPCClnt struct{ dmx *demux.Client }

func (c *RPCClnt) RequireClosed() {
	if _, err := c.dmx.Write(nil); err == nil {
		panic("this call would wait for the tester forever")
	}
}
