package agent

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirflow/weir/cluster/certs"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/streamlog/peer"
)

// The protocol of replicas and the HTTP requests between brokers share streams.replica_port, so that spreading the streams
// needs no change to a firewall. The first byte of a connection tells them apart.
const (
	firstByteOfHTTP  = 'P'
	firstByteTimeout = 10 * time.Second
	// maxUnsorted bounds the connections that have sent nothing yet.
	maxUnsorted = 1024
)

func (s *streams) openPort() (err error) {
	a := s.agent
	host, _, _ := net.SplitHostPort(a.o.Config.Listen.RPC)
	if s.port, err = a.o.Host.At(net.JoinHostPort(host, strconv.Itoa(s.config.ReplicaPort))); err != nil {
		return fmt.Errorf("streams.replica_port: %w", err)
	}
	a.closeListener(s.port)
	if s.disk != nil {
		s.meta.Replica = a.advertised(s.port)
	}
	if a.o.Config.Listen.Kafka != "" {
		_, port, _ := net.SplitHostPort(s.port.Addr().String())
		s.meta.PeerPort, err = strconv.Atoi(port)
	}
	if a.id != nil {
		s.port = tls.NewListener(s.port, a.serverTLS(certs.Server, certs.Broker))
	}
	return err
}

// servePort serves the replicas and the other brokers until ctx ends.
func (s *streams) servePort(ctx context.Context) error {
	a := s.agent
	if s.router == nil {
		return s.disk.Serve(ctx, s.port, a.log)
	}
	group, ctx := errgroup.WithContext(ctx)
	requests := s.port
	if s.disk != nil {
		replicas := newSortedListener(ctx, s.port)
		brokers := newSortedListener(ctx, s.port)
		requests = brokers
		group.Go(func() error { return s.disk.Serve(ctx, replicas, a.log) })
		group.Go(func() error { return s.sortConnections(ctx, replicas, brokers) })
	}
	routes := http.NewServeMux()
	routes.Handle("/shards/", peer.Handler(s.localLog))
	reportCall.register(routes, s)
	claimCall.register(routes, s)
	changeCall.register(routes, s)
	confirmCall.register(routes, s)
	group.Go(func() error { return peer.Serve(ctx, requests, routes) })
	return group.Wait()
}

func (s *streams) sortConnections(ctx context.Context, replicas, brokers *sortedListener) error {
	defer context.AfterFunc(ctx, func() { _ = s.port.Close() })()
	var sorting errgroup.Group
	sorting.SetLimit(maxUnsorted)
	for {
		socket, err := s.port.Accept()
		switch {
		case err == nil:
			sorting.Go(func() error {
				sortConnection(ctx, socket, replicas, brokers)
				return nil
			})
		case ctx.Err() != nil:
			return sorting.Wait()
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("streams.replica_port: %w", err)
		default: // such as a lack of file descriptors
			s.agent.log.Warn("cannot accept a connection at streams.replica_port", "err", err)
			_ = retry.Sleep(ctx, time.Second) // The end of ctx closes the listener.
		}
	}
}

func sortConnection(ctx context.Context, socket net.Conn, replicas, brokers *sortedListener) {
	ctx, cancel := context.WithTimeout(ctx, firstByteTimeout)
	defer cancel()
	keep := context.AfterFunc(ctx, func() { _ = socket.Close() })
	first := make([]byte, 1)
	if _, err := io.ReadFull(socket, first); err != nil {
		return
	}
	to := replicas
	if first[0] == firstByteOfHTTP {
		to = brokers
	}
	select {
	case to.sockets <- &replayedConn{socket, first}:
		keep()
	case <-ctx.Done():
	}
}

// sortedListener accepts the connections of one protocol.
type sortedListener struct {
	net.Listener
	sockets chan net.Conn
	closed  <-chan struct{}
	close   context.CancelFunc
}

func newSortedListener(ctx context.Context, port net.Listener) *sortedListener {
	ctx, cancel := context.WithCancel(ctx)
	return &sortedListener{port, make(chan net.Conn), ctx.Done(), cancel}
}

func (l *sortedListener) Accept() (net.Conn, error) {
	select {
	case socket := <-l.sockets:
		return socket, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *sortedListener) Close() error {
	l.close()
	return nil
}
