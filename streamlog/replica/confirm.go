package replica

import "time"

// confirmTimeout is how long the disks have to answer before the catalog is asked instead.
const confirmTimeout = time.Second

// confirm reports whether the disks show that no later leader had recovered the files when the call began. It needs no
// catalog, so it works during an election and puts no load on Raft.
//
// Recovery fences a member of every quorum of each open fragment. A disk that has lost that epoch has lost its replica too.
func (l *leader) confirm(p port) bool {
	f, ok := l.anyOpenFragment()
	if !ok {
		return false
	}
	unasked := l.readOrder(f.Nodes)
	ask := func() {
		p.send(l.stamp(f.request(opConfirm, unasked[0])))
		unasked = unasked[1:]
	}
	for range quorum {
		ask()
	}
	for confirmed := 0; confirmed < quorum; {
		wait := confirmTimeout
		if len(unasked) > 0 {
			wait = grace
		}
		switch r, ok := p.receive(wait); {
		case ok && l.observe(r).err == nil:
			confirmed++
		case len(unasked) > 0:
			ask()
		default:
			return false
		}
	}
	return true
}

// anyOpenFragment returns a fragment that this leader writes, and has not begun to close.
func (l *leader) anyOpenFragment() (oldest fragment, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, f := range l.mu.writing {
		if !ok || f.id < oldest.id {
			oldest = f
			ok = true
		}
	}
	return oldest, ok && l.mu.failure == nil
}
