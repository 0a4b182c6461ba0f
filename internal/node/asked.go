package node

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"sync/atomic"

	"github.com/weirflow/weir/cluster/certs"
	"github.com/weirflow/weir/internal/engine/queryable"
)

// asked answers servers of the cluster that ask for the keyed state of the tasks that run here. They connect to the
// port to which other executors send records.
type asked struct {
	of   atomic.Pointer[elastic]
	node *queryable.Node
}

func newAsked() *asked {
	a := &asked{}
	a.node = queryable.NewNode(a)
	return a
}

// Running is of queryable.Process.
func (a *asked) Running() *queryable.Running {
	if w := a.of.Load(); w != nil {
		return w.Running()
	}
	return nil
}

// answer takes a connection that begins as those of servers do. With TLS its certificate must be that of one: an
// executor runs users' code.
func (a *asked) answer(ctx context.Context, start []byte, c net.Conn) (bool, error) {
	if !bytes.Equal(start, queryable.Preamble()) {
		return false, nil
	}
	if t, ok := c.(*tls.Conn); ok {
		state := t.ConnectionState()
		role, name, err := certs.PeerOf(&state)
		if err == nil && role != certs.Server {
			err = fmt.Errorf("%s with role %s requested keyed state, which only servers may do", name, role)
		}
		if err != nil {
			return true, err
		}
	}
	return true, queryable.Answer(ctx, c, a.node)
}
