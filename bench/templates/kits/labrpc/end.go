package labrpc

// SplitbrainEnd returns an end whose calls go to `send` instead of a Network. The course's tests do not use it.
func SplitbrainEnd(send func(method string, args []byte) (reply []byte, ok bool)) *ClientEnd {
	requests := make(chan reqMsg)
	go func() {
		for request := range requests {
			go func(request reqMsg) {
				reply, ok := send(request.svcMeth, request.args)
				request.replyCh <- replyMsg{ok: ok, reply: reply}
			}(request)
		}
	}()
	return &ClientEnd{ch: requests}
}
