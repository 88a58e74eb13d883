package store

// Call sends a request to one server.
type Call func(method string, args, reply interface{}) bool

// Clerk has two habits that the kits must support: its ID comes from a counter, and it retries without a pause.
type Clerk struct {
	id, sequence int
	serversOf    func(shard int) []Call
}

var clerks int

func NewClerk(servers []Call) *Clerk { return newClerk(func(int) []Call { return servers }) }

func newClerk(serversOf func(shard int) []Call) *Clerk {
	clerks++
	return &Clerk{id: clerks, serversOf: serversOf}
}

func (c *Clerk) Get(key string) string    { return c.Do(Args{Op: "get", Key: key}).Value }
func (c *Clerk) Put(key, value string)    { c.Do(Args{Op: "put", Key: key, Value: value}) }
func (c *Clerk) Append(key, value string) { c.Do(Args{Op: "append", Key: key, Value: value}) }

func (c *Clerk) Do(args Args) Reply {
	if args.Key != "" {
		args.Shard = int(args.Key[0]) % NShards
	}
	c.sequence++
	isRetry := false
	for {
		for _, call := range c.serversOf(args.Shard) {
			var reply Reply
			args.Client, args.Sequence = c.id, c.sequence
			ok := call("Server.Apply", &args, &reply)
			if reply.Err == "ErrVersion" && isRetry {
				reply.Err = "ErrMaybe"
			}
			if ok && reply.Err != "ErrWrongLeader" && reply.Err != "ErrWrongGroup" {
				return reply
			}
			if Bug == "forgets attempts" {
				c.sequence++
			} else {
				isRetry = true
			}
		}
	}
}
