package agent

import (
	"cmp"
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/gossip"
	"github.com/weirflow/weir/connector/stream"
	"github.com/weirflow/weir/database"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/internal/node/sqljob/sqlserver"
	"github.com/weirflow/weir/runtime/executor"
	"github.com/weirflow/weir/web"
	"github.com/weirflow/weir/web/token"
)

// stableAfter is how long a child must run to reset the restart backoff.
const stableAfter = 30 * time.Second

// leadDatabase runs the SQL server as a child process while this server is the Raft leader, and restarts it with
// backoff.
//
// Raft leadership only selects the server; it does not guarantee a single writer, because a deposed leader may be
// frozen or partitioned. The storage guarantees that: a new child fences its predecessor, which can then commit nothing
// more. Every server must therefore use the same storage and key, so runChild refuses to start if their checksums
// differ.
func (a *Agent) leadDatabase(ctx context.Context) {
	s := a.database
	if s == nil {
		if slices.ContainsFunc(a.members(), func(m gossip.Member) bool { return m.Database.Relay != "" }) {
			a.log.Error("the databases are unavailable while this server leads: set listen.postgres, and restart it")
		}
		return
	}
	defer s.problem.Store(nil)
	backoff := retry.Backoff{Min: 100 * time.Millisecond, Max: 10 * time.Second}
	for {
		started := time.Now()
		err := s.runChild(ctx)
		if ctx.Err() != nil {
			return
		}
		if time.Since(started) > stableAfter {
			backoff.Reset()
		}
		s.problem.Store(new(err.Error()))
		s.restarts.Add(1)
		delay := backoff.Next()
		a.log.Error("the SQL server is unavailable", "err", err, "retry_in", delay)
		if retry.Sleep(ctx, delay) != nil {
			return
		}
	}
}

// runChild runs the child until it exits or ctx ends. Its error is never nil.
func (s *sqlServer) runChild(ctx context.Context) error {
	a, c := s.agent, &s.agent.o.Config
	if err := a.checkDatabaseAgreement(); err != nil {
		return err
	}
	credentials, err := a.credentials()
	if err != nil {
		return err
	}
	work := a.dir(databaseWorkDir)
	child := sqlserver.Config{
		Storage: s.storage, Work: filepath.Join(work, "jobs"), Memory: int64(c.Database.Memory), MaxConnections: c.Database.MaxConnections, SecretKey: s.key,
		Policy: a.sqlPolicy(credentials), TLS: a.id != nil, Passwords: a.tokens != nil, LogJSON: c.Log.Format == "json",
		Lease: 2 * time.Duration(c.Lease), Dir: a.o.WorkingDir,
	}
	if err := errors.Join(child.LogLevel.UnmarshalText([]byte(cmp.Or(c.Log.Level, "info"))), os.RemoveAll(work), s.makeChildDir(work)); err != nil {
		return err
	}
	if a.streams != nil {
		var stop func()
		if child.Streams, stop, err = s.serveStreams(ctx); err != nil {
			return err
		}
		defer stop()
	}
	p, err := sqlserver.Start(sqlserver.Command{Program: a.o.Program, Dir: work, User: a.user.Credential()})
	if err != nil {
		return err
	}
	recovering := "it has been restoring the databases since " + time.Now().UTC().Format(time.RFC3339) + "; connect again in a moment"
	if before := s.problem.Load(); before != nil {
		recovering += " (it was restarted after: " + *before + ")"
	}
	s.problem.Store(&recovering)
	defer s.child.Store(nil)
	defer context.AfterFunc(ctx, func() { s.child.CompareAndSwap(p, nil) })()
	return p.Run(ctx, child, childRequests{s}, func() {
		s.problem.Store(nil)
		s.child.Store(p)
		a.log.Info("the SQL server is ready", "pid", p.PID())
	})
}

// childStreamRate does not limit the child, whose clients have limits of their own.
const childStreamRate = 1 << 30

// serveStreams gives the child access to the streams, which the leader serves too. A private listener on loopback,
// with a token of its own, spares the child a client certificate and the cost of TLS. It outlasts ctx, so that the
// child's jobs can stop in order.
func (s *sqlServer) serveStreams(ctx context.Context) (_ *stream.Connection, stop func(), err error) {
	a := s.agent
	file := a.dir(databaseTokenFile)
	for _, path := range []string{file, file + ".new"} {
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, nil, err
		}
	}
	// The holds of sources require the grant manage.
	secret, err := token.Create(file, "sql-server", token.Read, time.Now(), time.Time{}, "consume:*", "produce:*", "create:*", "manage:*")
	if err != nil {
		return nil, nil, err
	}
	o := web.Options{Streams: a.streams.forHTTP, Log: a.log, Audit: slog.New(slog.DiscardHandler), Rate: childStreamRate, Burst: childStreamRate}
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
	return &stream.Connection{Address: "http://" + l.Addr().String(), Credentials: secret}, func() { cancel(); serving.Wait() }, nil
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

func (s childRequests) Certificate() (cert, key []byte, err error) {
	pair, err := s.agent.id.Listener("sql-server", 24*time.Hour)
	return pair.Cert, pair.Key, err
}

// secretUser stands for the SQL server in a file NAME.tokens. No token can have this name.
const secretUser = "@sql-server"

func (s childRequests) Secret(name string) (string, error) {
	return executor.ReadSecret(s.agent.o.Config.SecretsDir, name, secretUser)
}

var errStreamsNotOpen = errors.New("the streams are unavailable; try again in a moment")

func (s childRequests) ClusterStreams() (all []database.ClusterStream, _ error) {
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

func (s childRequests) Streams() (names []string, err error) {
	open := s.agent.streams.open.Load()
	if open == nil {
		return nil, errStreamsNotOpen
	}
	for _, st := range open.Log.Streams() {
		if open.Latest(st.Name+"-value") != 0 {
			names = append(names, st.Name)
		}
	}
	return names, nil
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
