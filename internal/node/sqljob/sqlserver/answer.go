package sqlserver

import (
	"context"
	"io"
	"net"
	"sync"
)

// answer serves requests until the channel breaks, and returns the failure that the child has reported, if any.
func (p *Process) answer(config Config, a Agent, ready func()) (failure string) {
	var asides sync.WaitGroup
	defer asides.Wait()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	c := newChannel(p.requests)
	for err := c.Encode(config); err == nil; {
		var q request
		var r response
		if err = c.receive(&q); err != nil {
			break
		}
		switch q.Kind {
		case askReady:
			ready()
		case askFailed:
			failure = q.Text
		case askAside:
			if conn, err := p.connect(asideSocket, q.Text); err != nil {
				r.Error = err.Error()
			} else {
				asides.Go(func() { answerAside(ctx, a, conn) })
			}
		default:
			r = respond(ctx, a, q)
		}
		err = c.Encode(r)
	}
	return failure
}

func respond(ctx context.Context, a Agent, q request) (r response) {
	var err error
	switch q.Kind {
	case askAuthenticate:
		r.Client, err = a.Authenticate(q.Event.From, q.Text)
	case askCertificate:
		cert, key, certErr := a.Certificate()
		r.Values = []string{string(cert), string(key)}
		err = certErr
	case askSecret:
		r.Values = []string{""}
		r.Values[0], err = a.Secret(q.Text)
	case askStreams:
		r.Values, err = a.Streams(ctx)
	case askClusterStreams:
		r.Streams, err = a.ClusterStreams(ctx)
	case askClusterJobs:
		r.Jobs = a.ClusterJobs()
	case askMaxFormat:
		r.Format = a.MaxFormat()
	case askAudit:
		a.Audit(q.Event)
	case askPeers:
		r.Values = a.Peers()
	case askConfirmLeader:
		err = a.ConfirmLeader(ctx)
	case askCannotWrite:
		a.CannotWrite()
	}
	if err != nil {
		return response{Error: err.Error()}
	}
	return r
}

// answerAside answers the one request of a socket. After askDial, the socket is the connection to the peer. Writes fail only if the
// child has lost interest.
func answerAside(ctx context.Context, a Agent, conn net.Conn) {
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	c := newChannel(conn)
	var q request
	if c.receive(&q) != nil {
		return
	} else if q.Kind != askDial {
		_ = c.Encode(respond(untilClosed(ctx, conn), a, q))
		return
	}
	// The first read returns when the child gives up, or else with the start of its greeting.
	dialling, cancel := context.WithCancel(ctx)
	dialled := make(chan net.Conn, 1)
	go func() {
		first := make([]byte, 512)
		n, _ := conn.Read(first)
		cancel()
		if peer := <-dialled; peer != nil {
			defer peer.Close()
			if _, err := peer.Write(first[:n]); err == nil {
				copyPlain(peer, conn)
			}
		}
	}()
	peer, err := a.DialPeer(dialling, q.Text)
	dialled <- peer
	if err != nil {
		_ = c.Encode(response{Error: err.Error()})
		return
	}
	defer peer.Close()
	defer context.AfterFunc(ctx, func() { _ = peer.Close() })()
	if c.Encode(response{}) == nil {
		copyPlain(conn, peer)
	}
}

// copyPlain copies until either side ends. Hiding the types prevents splice(2), whose pipes would triple the number of open files.
func copyPlain(to io.Writer, from io.Reader) {
	_, _ = io.Copy(struct{ io.Writer }{to}, struct{ io.Reader }{from})
}
