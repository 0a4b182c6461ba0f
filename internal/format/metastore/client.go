package metastore

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/user"
	"strings"
	"time"

	"github.com/apache/thrift/lib/go/thrift"

	"github.com/weirflow/weir/flow"
)

// Config says how to reach a metastore.
type Config struct {
	// URIs are those of its servers, separated by commas: thrift://host:9083. They are tried in order.
	URIs string
	// Framed selects the framed transport instead of the buffered one.
	Framed bool
	// Timeout limits each request. Default 1 min.
	Timeout time.Duration
}

// connectTimeout is how long a server may take to accept a connection before the next one is tried.
const connectTimeout = 10 * time.Second

// Validate checks the URIs. The error completes a sentence whose subject is the option, and does not repeat its value.
func (c Config) Validate() error {
	_, err := c.addresses()
	return err
}

func (c Config) addresses() (all []string, _ error) {
	for uri := range strings.SplitSeq(c.URIs, ",") {
		u, err := url.Parse(strings.TrimSpace(uri))
		if err != nil || u.Scheme != "thrift" || u.Hostname() == "" || u.User != nil || u.RawQuery != "" || len(u.Path) > 1 {
			return nil, errors.New("must have the form thrift://host:9083, with commas between several servers")
		}
		all = append(all, net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "9083")))
	}
	return all, nil
}

// String returns the URIs, unless they are invalid and may therefore contain a password.
func (c Config) String() string {
	if c.Validate() != nil {
		return "with an invalid URI"
	}
	return c.URIs
}

// Client calls a metastore. For each call it borrows a connection from the pool of its configuration.
type Client struct {
	Config

	pool    *pool           // nil until the first call
	missing map[string]bool // the methods that the server lacks
}

// connection is a connection to one of a metastore's servers. It connects when it is first used, and again after an error.
type connection struct {
	Config

	server   int // the index of the URI to try first
	conn     net.Conn
	in       *bufio.Reader
	protocol *thrift.TBinaryProtocol
	sequence int32
	used     time.Time // when it was returned to its pool
	failed   bool      // since it was borrowed
}

func (c *connection) close() {
	if c.conn != nil {
		_ = c.conn.Close() // Nothing remains to be sent.
		c.conn = nil
	}
}

// Kind is the name of one of the metastore's exceptions. An error matches its kind with [errors.Is].
type Kind string

func (k Kind) Error() string { return string(k) }

// The kinds of exceptions.
const (
	ErrNoObject         Kind = "NoSuchObjectException"
	ErrExists           Kind = "AlreadyExistsException"
	ErrInvalidObject    Kind = "InvalidObjectException"
	ErrInvalidOperation Kind = "InvalidOperationException"
	ErrNoLock           Kind = "NoSuchLockException"
	// ErrMeta is any other failure of the server, such as one of its database.
	ErrMeta Kind = "MetaException"

	errTransaction   Kind = "TxnException"
	errApplication   Kind = "TApplicationException"
	errUnknownMethod Kind = "unknown method"
)

// Exception is an error that the server has returned.
type Exception struct {
	Kind    Kind
	Message string
}

func (e *Exception) Error() string { return fmt.Sprintf("%s: %.1000s", e.Kind, e.Message) }
func (e *Exception) Unwrap() error { return e.Kind }

// The errors of servers with which the client cannot communicate.
var (
	errSASL = errors.New("the server requires SASL (Kerberos or a delegation token), which is not supported; " +
		"connect to a server of the same metastore with hive.metastore.sasl.enabled=false")
	errTLS       = errors.New("the server requires TLS (hive.metastore.use.SSL), which is not supported; connect through a TLS proxy")
	errNotThrift = errors.New("the server does not use Thrift's binary protocol over TCP; check the port")
)

// method is a method of the service ThriftHiveMetastore.
type method struct {
	name string
	// throws has its exceptions, in the order of their field ids.
	throws []Kind
	// repeatable is true if the request may be sent twice.
	repeatable bool
}

var setUser = method{name: "set_ugi", throws: []Kind{ErrMeta}}

// call returns a struct whose field 0 is the result. Its errors are of the type [flow.Failure].
func (c *connection) call(ctx context.Context, m method, args Struct) (result Struct, err error) {
	for attempt := 0; attempt < 2; attempt++ { // An idle connection may have been closed, or its server stopped.
		if err = c.connect(ctx); err != nil {
			break
		}
		result, err = c.exchange(ctx, m, args)
		if c.conn != nil || !m.repeatable || ctx.Err() != nil {
			break
		}
	}
	if err == nil {
		return result, nil
	}
	return nil, c.failure(m, err)
}

func (c Config) failure(m method, err error) error {
	e, isException := errors.AsType[*Exception](err)
	permanent := isException && e.Kind != ErrMeta && e.Kind != errApplication && e.Kind != ErrNoLock
	for _, is := range []error{errSASL, errTLS, errNotThrift, errTooLarge} {
		permanent = permanent || errors.Is(err, is)
	}
	return &flow.Failure{Domain: flow.DomainExternal, Retryable: !permanent,
		Cause: fmt.Errorf("calling %s of the Hive Metastore %s: %w", m.name, c, err)}
}

// callEither calls a method, or an equivalent one if the server's version lacks it. It reports whether it called the first.
func (c *Client) callEither(ctx context.Context, m method, args Struct, other method, otherArgs Struct) (_ Struct, first bool, _ error) {
	skipped := c.missing[m.name]
	if !skipped {
		result, err := c.call(ctx, m, args)
		if !errors.Is(err, errUnknownMethod) {
			return result, true, err
		}
		c.missing[m.name] = true
	}
	result, err := c.call(ctx, other, otherArgs)
	if skipped && errors.Is(err, errUnknownMethod) {
		clear(c.missing) // After a failover, the server may have another version.
		return c.callEither(ctx, m, args, other, otherArgs)
	}
	return result, false, err
}

// connect returns once a server has answered a first request, so that a failover never repeats a change.
func (c *connection) connect(ctx context.Context) error {
	if c.conn != nil {
		return nil
	}
	addresses, err := c.addresses()
	if err != nil {
		return fmt.Errorf("its URI %w", err)
	}
	var failures []error
	for range addresses {
		c.server %= len(addresses)
		address, dialer := addresses[c.server], net.Dialer{Timeout: min(connectTimeout, c.timeout())}
		if c.conn, err = dialer.DialContext(ctx, "tcp", address); err != nil {
			c.server++
			failures = append(failures, err)
			continue
		}
		c.in = bufio.NewReader(c.conn)
		c.protocol = Protocol(thrift.NewStreamTransport(c.in, c.conn), c.Framed)
		// Like Hive's own client, it continues if the server does not accept the user.
		_, err = c.exchange(ctx, setUser, Struct{1: User(), 2: ListOf[string]()})
		if c.conn != nil {
			return nil
		}
		if _, isNetwork := errors.AsType[thrift.TTransportException](err); isNetwork && ctx.Err() == nil {
			err = fmt.Errorf("%w; check that it is a metastore, and that the client's "+
				"hive.metastore.thrift.framed.transport.enabled (%t) is the same as the server's", err, c.Framed)
		}
		failures = append(failures, fmt.Errorf("%s: %w", address, err))
	}
	return errors.Join(failures...)
}

func (c Config) timeout() time.Duration { return cmp.Or(c.Timeout, time.Minute) }

// exchange sends a request and reads its response. It closes the connection unless it has read a whole response.
func (c *connection) exchange(ctx context.Context, m method, args Struct) (Struct, error) {
	conn := c.conn
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	err := conn.SetDeadline(time.Now().Add(c.timeout()))
	var kind thrift.TMessageType
	var body Struct
	if err == nil { // The library retries after a timeout if its context has a deadline.
		kind, body, err = c.roundTrip(context.WithoutCancel(ctx), m.name, args)
	}
	if !stop() {
		err = ctx.Err()
	}
	if err != nil {
		c.close()
		c.failed = true
		c.server++
		return nil, err
	}
	if kind == thrift.EXCEPTION {
		if Field[int32](body, 2) == thrift.UNKNOWN_METHOD {
			return nil, &Exception{errUnknownMethod, Field[string](body, 1)}
		}
		return nil, &Exception{errApplication, Field[string](body, 1)}
	}
	for id := range body {
		if id != 0 {
			e := &Exception{ErrMeta, Field[string](Field[Struct](body, id), 1)}
			if id > 0 && int(id) <= len(m.throws) {
				e.Kind = m.throws[id-1]
			}
			return nil, e
		}
	}
	return body, nil
}

func (c *connection) roundTrip(ctx context.Context, name string, args Struct) (thrift.TMessageType, Struct, error) {
	c.sequence++
	p := c.protocol
	if err := cmp.Or(p.WriteMessageBegin(ctx, name, thrift.CALL, c.sequence), Write(ctx, p, args), p.Flush(ctx)); err != nil {
		return 0, nil, err
	}
	if err := c.checkProtocol(); err != nil {
		return 0, nil, err
	}
	answered, kind, sequence, err := p.ReadMessageBegin(ctx)
	if err != nil {
		return 0, nil, err
	} else if kind != thrift.EXCEPTION && (kind != thrift.REPLY || answered != name || sequence != c.sequence) {
		return 0, nil, errors.New("the response belongs to another request")
	}
	body, err := Read(ctx, p)
	return kind, body, err
}

// checkProtocol recognises other protocols by the first byte of the response.
func (c *connection) checkProtocol() error {
	const saslBad, saslError, tlsAlert, binaryVersion = 3, 4, 0x15, 0x80
	head, err := c.in.Peek(1)
	switch {
	case err != nil:
		return thrift.NewTTransportExceptionFromError(err)
	case c.Framed && head[0] < maxString>>24, !c.Framed && head[0] == binaryVersion:
		return nil
	case head[0] == saslBad || head[0] == saslError:
		return errSASL
	case head[0] == tlsAlert:
		return errTLS
	}
	return errNotThrift
}

// User returns the name under which this process acts, as Hadoop's clients determine it.
func User() string {
	if name := os.Getenv("HADOOP_USER_NAME"); name != "" {
		return name
	}
	if u, err := user.Current(); err == nil {
		return u.Username
	}
	return "weir"
}
