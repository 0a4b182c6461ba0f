package kafka

import (
	"container/list"
	"net"
	"sync"
	"time"
)

// loginGrace is how long a connection is safe from eviction. Without it, the clients of a nearly full broker would keep
// evicting each other.
const loginGrace = 2 * time.Second

// admissionKey is the key, in the context of a connection, of the function that removes it from the [newcomers].
type admissionKey struct{}

// newcomers has the connections that have not logged in. They count against no token's share, so they must give way when
// the broker is full.
type newcomers struct {
	mu struct {
		sync.Mutex
		byAge    list.List // of newcomer
		bySocket map[net.Conn]*list.Element
	}
}

type newcomer struct {
	socket net.Conn
	since  time.Time
}

func (n *newcomers) add(socket net.Conn) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.mu.bySocket == nil {
		n.mu.bySocket = map[net.Conn]*list.Element{}
	}
	n.mu.bySocket[socket] = n.mu.byAge.PushBack(newcomer{socket, time.Now()})
}

func (n *newcomers) remove(socket net.Conn) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if e := n.mu.bySocket[socket]; e != nil {
		n.mu.byAge.Remove(e)
		delete(n.mu.bySocket, socket)
	}
}

// takeOverdue removes and returns the oldest connection, or nil if none is older than loginGrace.
func (n *newcomers) takeOverdue() net.Conn {
	n.mu.Lock()
	defer n.mu.Unlock()
	oldest := n.mu.byAge.Front()
	if oldest == nil || time.Since(oldest.Value.(newcomer).since) < loginGrace {
		return nil
	}
	socket := n.mu.byAge.Remove(oldest).(newcomer).socket
	delete(n.mu.bySocket, socket)
	return socket
}

// evictNewcomer reports whether it has made room for a connection.
func (a *acceptor) evictNewcomer() bool {
	socket := a.newcomers.takeOverdue()
	if socket == nil {
		return false
	}
	a.warn("too many connections: closing that of a Kafka client that has not logged in", "client", socket.RemoteAddr(), "limit", a.o.MaxConnections)
	_ = socket.Close()
	return true
}
