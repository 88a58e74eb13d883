package store

import "sync"

type Persister struct {
	mu              sync.Mutex
	state, snapshot []byte
}

func (p *Persister) Copy() *Persister {
	p.mu.Lock()
	defer p.mu.Unlock()
	return &Persister{state: p.state, snapshot: p.snapshot}
}

func (p *Persister) Save(state, snapshot []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.state, p.snapshot = state, snapshot
}

func (p *Persister) ReadRaftState() []byte { return p.Copy().state }
func (p *Persister) ReadSnapshot() []byte  { return p.Copy().snapshot }

// NewServer splits the data between the state and the snapshot, so that it is lost unless both are saved atomically.
func (p *Persister) NewServer(gid, me int) *Server {
	saved := append(p.ReadRaftState(), p.ReadSnapshot()...)
	return NewServer(gid, me).WithDisk(saved, func(data []byte) { p.Save(data[:len(data)/2], data[len(data)/2:]) })
}
