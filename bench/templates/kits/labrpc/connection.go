package host

import (
	"bufio"
	"encoding/gob"
	"net"
)

// connection carries one call at a time, so that concurrent calls can overtake each other, as in labrpc.
// It uses the format of net/rpc, which Splitbrain's reports decode. A body is the gob value that labrpc has encoded.
type connection struct {
	net.Conn
	buffer  *bufio.Writer
	encoder *gob.Encoder
	decoder *gob.Decoder
}

func newConnection(socket net.Conn) *connection {
	buffer := bufio.NewWriter(socket)
	return &connection{socket, buffer, gob.NewEncoder(buffer), gob.NewDecoder(socket)}
}

func (c *connection) send(header interface{}, body []byte) bool {
	return c.encoder.Encode(header) == nil && c.encoder.Encode(body) == nil && c.buffer.Flush() == nil
}

func (c *connection) receive(header interface{}) (body []byte, ok bool) {
	ok = c.decoder.Decode(header) == nil && c.decoder.Decode(&body) == nil
	return body, ok
}
