package kafka

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Listener is a further port of a broker. Its fields are like those of [Options], which describe the main port. A client is
// told the addresses of the listener through which it has connected.
type Listener struct {
	Advertise       string
	Peers           func() map[int32]string
	TLS             *tls.Config
	CertificateUser func(tls.ConnectionState) string
}

// listener returns the listener with a name, which is empty for the main port.
func (o *Options) listener(name string) (Listener, bool) {
	if name == "" {
		return Listener{o.Advertise, o.Peers, o.TLS, o.CertificateUser}, true
	}
	l, ok := o.Listeners[name]
	return l, ok
}

// listenerKey is the key of a listener's name in the contexts of its connections.
type listenerKey struct{}

func listenerName(ctx context.Context) string {
	name, _ := ctx.Value(listenerKey{}).(string)
	return name
}

// ServeListener is like Serve for one of [Options.Listeners]. Serve must run too.
func (s *Server) ServeListener(ctx context.Context, name string, l net.Listener) error {
	return s.accept(context.WithValue(ctx, listenerKey{}, name), l, awaitEnd, s.serveConnection)
}

// ServeListener is like Serve for one of [Options.Listeners]. Serve must run too.
func (r *Router) ServeListener(ctx context.Context, name string, l net.Listener) error {
	return r.accept(context.WithValue(ctx, listenerKey{}, name), l, awaitEnd, r.route)
}

func awaitEnd(ctx context.Context) { <-ctx.Done() }

// origin is what a connection knows about the way by which its client has arrived.
type origin struct {
	listener     Listener
	listenerName string
	// hostname and port are the advertised address of the listener.
	hostname string
	port     int32
	// relayed is set if another broker has described the client.
	relayed *relayHeader
}

func (c *connection) useListener(name string) bool {
	var known bool
	c.listener, known = c.o.listener(name)
	c.listenerName = name
	c.hostname, c.port, _ = splitAddress(c.listener.Advertise)
	return known
}

// RelayProtocol is the ALPN protocol of a connection from another broker. The TLS configuration of the main port must
// negotiate it only with brokers, because the leader believes what they say about a client's certificate.
const RelayProtocol = "weir-kafka-relay"

const (
	// relayKey takes the place of the API key in the frame of a relayHeader.
	relayKey       kmsg.Key = 0x7f57
	maxRelayHeader int      = 1024
)

// relayHeader precedes the bytes of a relayed client.
type relayHeader struct {
	Listener string `json:"listener"`
	User     string `json:"user,omitempty"`
}

// betweenBrokers reports whether a connection has negotiated [RelayProtocol].
func betweenBrokers(socket net.Conn) bool {
	secured, ok := socket.(*tls.Conn)
	return ok && secured.ConnectionState().NegotiatedProtocol == RelayProtocol
}

// introduce completes the TLS handshake of a client, and describes the client to the leader.
//
// A connection on which the leader would believe a header always gets one, so a client cannot send its own. The main port
// otherwise sends none, because a leader of release 0.3.0 does not know it.
func (r *Router) introduce(name string, client, leader net.Conn) (net.Conn, error) {
	l, _ := r.o.listener(name)
	header := relayHeader{Listener: name}
	if l.TLS != nil {
		secured := tls.Server(client, l.TLS)
		if err := errors.Join(client.SetDeadline(time.Now().Add(loginTimeout)), secured.Handshake(), client.SetDeadline(time.Time{})); err != nil {
			return nil, err
		}
		client = secured
		if l.CertificateUser != nil {
			header.User = l.CertificateUser(secured.ConnectionState())
		}
	}
	if name == "" && !betweenBrokers(leader) {
		return client, nil
	}
	text, err := json.Marshal(header)
	if err == nil {
		_, err = leader.Write(kbin.AppendBytes(nil, append(kbin.AppendInt16(nil, relayKey.Int16()), text...)))
	}
	return client, err
}

// readRelayHeader reads the frame that introduce has sent. Without TLS the header only selects the advertised addresses.
func (c *connection) readRelayHeader(size int) error {
	if c.relayed != nil || c.listener.TLS != nil && !betweenBrokers(c.socket) || size < 2 || size > maxRelayHeader {
		return errors.New("unexpected relay header")
	}
	frame := make([]byte, 4+size)
	if err := c.read(frame, reservation{}); err != nil {
		return err
	}
	c.relayed = new(relayHeader)
	if err := json.Unmarshal(frame[6:], c.relayed); err != nil {
		return fmt.Errorf("decoding a relay header: %w", err)
	}
	if !c.useListener(c.relayed.Listener) {
		return fmt.Errorf("another server has relayed a client of the listener %.100q; add it to streams.listeners on all servers", c.relayed.Listener)
	}
	return nil
}

// certificateUser returns the name that the client's certificate proves, or "".
func (c *connection) certificateUser() string {
	secured, ok := c.socket.(*tls.Conn)
	switch {
	case !ok:
		return ""
	case c.relayed != nil:
		return c.relayed.User
	}
	return c.listener.CertificateUser(secured.ConnectionState())
}
