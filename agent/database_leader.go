package agent

import (
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"os"
	"sync"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/certs"
	"github.com/weirflow/weir/connector/stream"
	"github.com/weirflow/weir/database"
	"github.com/weirflow/weir/internal/node/sqljob/sqlserver"
	"github.com/weirflow/weir/runtime/executor"
	"github.com/weirflow/weir/web"
	"github.com/weirflow/weir/web/token"
)

// childStreamRate does not limit the child, whose clients have limits of their own.
const childStreamRate = 1 << 30

// serveStreams gives the child access to the streams. A private listener on loopback,
// with a token of its own, spares the child a client certificate and the cost of TLS. It outlasts ctx, so that the
// child's jobs can stop in order. A follower forwards the requests to the leader's listener, which has the same token.
func (s *sqlServer) serveStreams(ctx context.Context) (_ *stream.Connection, stop func(), err error) {
	a := s.agent
	file := a.dir(databaseTokenFile)
	for _, path := range []string{file, file + ".new"} {
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, nil, err
		}
	}
	// The holds of sources require the grant manage.
	secret, err := token.CreateFromSecret(s.derive("streams"), file, "sql-server", token.Read, time.Now(), "consume:*", "produce:*", "create:*", "manage:*")
	if err != nil {
		return nil, nil, err
	}
	o := web.Options{Streams: a.streams.forHTTP, Log: a.log, Audit: slog.New(slog.DiscardHandler), Rate: childStreamRate, Burst: childStreamRate}
	o.Broker = a.streams.brokerForHTTP(true)
	tunnel := &http.Transport{DialContext: s.dialStreams, DialTLSContext: s.dialStreams, MaxIdleConnsPerHost: 16, IdleConnTimeout: time.Minute}
	o.Forward = tunnel
	if o.Tokens, err = token.Open(file, nil, nil); err != nil {
		return nil, nil, err
	}
	l, err := a.o.Host.At("127.0.0.1:0")
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var serving sync.WaitGroup
	serving.Go(func() {
		if err := web.New(&backend{a}, o).Serve(ctx, l); err != nil {
			a.log.Error("the SQL server cannot reach the streams", "err", err)
		}
	})
	s.streamsAddress.Store(new(l.Addr().String()))
	stop = func() {
		s.streamsAddress.Store(nil)
		cancel()
		serving.Wait()
		tunnel.CloseIdleConnections()
	}
	return &stream.Connection{Address: "http://" + l.Addr().String(), Credentials: secret}, stop, nil
}

// dialStreams connects to the leader's private listener through its relay port, which provides TLS.
func (s *sqlServer) dialStreams(ctx context.Context, _, _ string) (conn net.Conn, err error) {
	err = s.awaitSQLServer(ctx, func() (err error) {
		conn, err = s.dialLeader(ctx, serviceStreams)
		return err
	})
	return conn, err
}

func (s *sqlServer) dialOwnStreams(ctx context.Context) (net.Conn, error) {
	address := s.streamsAddress.Load()
	if address == nil || s.agent.streams.open.Load() == nil {
		return nil, errStreamsNotOpen
	}
	return s.agent.o.Host.dial(ctx, *address)
}

// childRequests implements [sqlserver.Agent].
type childRequests struct{ *sqlServer }

func (s childRequests) Authenticate(from, password string) (sqlserver.Client, error) {
	if subtle.ConstantTimeCompare([]byte(password), []byte(s.ownPassword)) == 1 {
		return sqlserver.Client{From: from, ReadOnly: true}, nil
	}
	entry, ok := s.agent.tokens.Identify(password)
	client := sqlserver.Client{From: from, Name: entry.Name, Role: string(entry.Role), ReadOnly: !entry.Role.Allows(token.Submit)}
	var refusal *api.Error
	switch {
	case !ok && entry.Name != "":
		refusal = api.Errorf(api.CodeUnauthenticated, "the token %q has expired; create a new one with weir token create", entry.Name)
	case !ok:
		refusal = api.Errorf(api.CodeUnauthenticated, "the password must be a token from weir token create")
	case !entry.Role.Allows(token.Data):
		refusal = api.Errorf(api.CodeForbidden, "the token %q has the role %s, but the databases require data to read, or submit to write", entry.Name, entry.Role)
	default:
		return client, nil
	}
	s.audit("postgresConnect", refusal.Code, sqlserver.Event{Client: client, Error: refusal.Message})
	return sqlserver.Client{}, errors.New(refusal.Message)
}

// childCertificate is the one that the child presents to clients.
type childCertificate struct {
	pair    certs.Pair
	issued  time.Time
	version uint64 // of the agent's certificate files
}

func (s childRequests) Certificate() (cert, key []byte, err error) {
	a := s.agent
	a.id.Role() // checks the files for changes
	version := a.certsVersion.Load()
	c := s.certificate.Load()
	if c == nil || c.version != version || time.Since(c.issued) > time.Minute {
		c = &childCertificate{issued: time.Now(), version: version}
		if c.pair, err = a.id.Listener("sql-server", 24*time.Hour); err != nil {
			return nil, nil, err
		}
		s.certificate.Store(c)
	}
	return c.pair.Cert, c.pair.Key, nil
}

// secretUser stands for the SQL server in a file NAME.tokens. No token can have this name.
const secretUser = "@sql-server"

func (s childRequests) Secret(name string) (string, error) {
	return executor.ReadSecret(s.agent.o.Config.SecretsDir, name, secretUser)
}

var errStreamsNotOpen = errors.New("the streams are unavailable; try again in a moment")

func (s *sqlServer) ownStreams() (all []database.ClusterStream, _ error) {
	if s.agent.streams == nil {
		return nil, errStreamsNotOpen
	}
	open := s.agent.streams.open.Load()
	if open == nil {
		return nil, errStreamsNotOpen
	}
	for _, st := range open.Log.Streams() {
		listed := database.ClusterStream{Name: st.Name, Partitions: st.Partitions}
		if id := open.Latest(st.Name + "-value"); id != 0 {
			listed.SchemaRevision = fmt.Sprintf("%x %d %s", st.ID, id, st.Config["cleanup.policy"])
		}
		all = append(all, listed)
	}
	return all, nil
}

func (s childRequests) ClusterJobs() (all []database.ClusterJob) {
	const maxDetail = 500
	for _, j := range (&backend{s.agent}).view().Jobs() {
		all = append(all, database.ClusterJob{Name: j.Spec().Name, State: string(j.Status), Detail: api.Shorten(j.Reason, maxDetail)})
	}
	return all
}

func (s childRequests) Audit(e sqlserver.Event) {
	result := api.ErrorCode("ok")
	if e.Error != "" && e.ReadOnly {
		result = api.CodeForbidden // so that readers cannot displace the entries about changes
	} else if e.Error != "" {
		result = "failed"
	}
	s.audit("postgresStatement", result, e)
}

// audit writes an event to the audit log, with the attributes of an HTTP request.
func (s *sqlServer) audit(what string, result api.ErrorCode, e sqlserver.Event) {
	attrs := []slog.Attr{
		slog.String("what", what), slog.String("about", e.Database), slog.String("who", e.Name), slog.String("role", e.Role),
		slog.String("from", e.From), slog.String("result", string(result)), slog.String("detail", e.Text),
	}
	if e.Error != "" {
		attrs = append(attrs, slog.String("error", e.Error))
	}
	s.agent.requestLog().LogAttrs(context.Background(), slog.LevelInfo, "audit", attrs...)
}
