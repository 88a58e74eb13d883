package demux

import (
	"net"
)

type Client struct{ net.Conn }

func NewTransport(socket net.Conn) net.Conn { return socket }

func NewDemuxClnt(_, _ string, socket net.Conn) (*Client, error) {
	_, err := socket.Write([]byte("hello"))
	return &Client{socket}, err
}
