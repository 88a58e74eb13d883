package host

import (
	"bufio"
	"encoding/gob"
	"net"
	"os"
	"time"
)

// connection carries one call at a time, so that concurrent calls can overtake each other, as in labrpc.
// It uses the format of net/rpc, which Splitbrain's reports decode. A body is the gob value that labrpc has encoded.
type connection struct {
	net.Conn
	buffer  *bufio.Writer
	input   *bufio.Reader
	encoder *gob.Encoder
	decoder *gob.Decoder
}

func newConnection(socket net.Conn) *connection {
	buffer, input := bufio.NewWriter(socket), bufio.NewReader(socket)
	return &connection{socket, buffer, input, gob.NewEncoder(buffer), gob.NewDecoder(input)}
}

func (c *connection) send(header interface{}, body []byte) bool {
	return c.encoder.Encode(header) == nil && c.encoder.Encode(body) == nil && c.buffer.Flush() == nil
}

// isSilentUntil waits for data, without consuming any.
func (c *connection) isSilentUntil(deadline time.Time) bool {
	c.SetReadDeadline(deadline)
	_, err := c.input.Peek(1)
	return os.IsTimeout(err)
}

func (c *connection) receive(header interface{}) (body []byte, ok bool) {
	ok = c.decoder.Decode(header) == nil && c.decoder.Decode(&body) == nil
	return body, ok
}
