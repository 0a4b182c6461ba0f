package stream

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/cluster/certs"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/retry"
)

// CredentialsEnv is the environment variable that holds the default of [Connection.Credentials].
const CredentialsEnv = "WEIR_STREAM_CREDENTIALS"

// Connection says how to reach the cluster that stores a stream. In a job on a cluster, the zero value is that cluster.
type Connection struct {
	// Address has the URLs of servers, separated by commas. Default: WEIR_ADDRESS, or else http://127.0.0.1:7470.
	Address string
	// Credentials is the output of weir stream credentials, or a token. Default: the variable [CredentialsEnv].
	Credentials string
}

// Credentials are a token, and the PEM files for TLS. Either may be absent.
type Credentials struct {
	Token string `json:"token,omitempty"`
	CA    string `json:"ca,omitempty"`
	Cert  string `json:"cert,omitempty"`
	Key   string `json:"key,omitempty"`
}

const credentialsPrefix = "weircredentials_"

// Encode returns the value for [Connection.Credentials]. It is not encrypted.
func (c Credentials) Encode() string {
	data, _ := json.Marshal(c) // it has only strings
	return credentialsPrefix + base64.RawURLEncoding.EncodeToString(data)
}

func (c Connection) withDefaults() Connection {
	return Connection{
		Address:     cmp.Or(c.Address, os.Getenv(streams.AddressEnv), "http://127.0.0.1:7470"),
		Credentials: strings.TrimSpace(cmp.Or(c.Credentials, os.Getenv(CredentialsEnv))),
	}
}

const credentialsRemedy = "pass the output of weir stream credentials in the option credentials, or in the variable " + CredentialsEnv

func decodeCredentials(text string) (c Credentials, err error) {
	encoded, ok := strings.CutPrefix(text, credentialsPrefix)
	if !ok {
		return Credentials{Token: text}, nil
	}
	if data, err := base64.RawURLEncoding.DecodeString(encoded); err != nil || json.Unmarshal(data, &c) != nil {
		return c, errors.New("the credentials are damaged; " + credentialsRemedy)
	}
	return c, nil
}

// override replaces credentials by others. A bare token keeps the certificates.
func override(defaults, given string) string {
	c, err := decodeCredentials(defaults)
	if c.Token = strings.TrimSpace(given); err != nil || c.Token == "" || strings.HasPrefix(c.Token, credentialsPrefix) {
		return cmp.Or(given, defaults)
	}
	return c.Encode()
}

func (c Connection) clientConfig() (client.Config, error) {
	credentials, err := decodeCredentials(c.Credentials)
	config := client.Config{Token: credentials.Token, Rounds: 1, SilenceTimeout: silenceTimeout}
	if err != nil || credentials.CA == "" {
		return config, err
	}
	id, err := certs.FromPEM([]byte(credentials.CA), []byte(credentials.Cert), []byte(credentials.Key), certs.Options{})
	if err == nil {
		config.TLS = id.ClientConfig(certs.Server, certs.Agent)
	}
	return config, err
}

const (
	// requestTimeout exceeds the time for which a read may wait for records, or for the bucket.
	requestTimeout = 25 * time.Second
	// silenceTimeout is about the time in which the other servers replace a silent leader.
	silenceTimeout = 4 * time.Second
	// Requests are retried for outageLimit or, if none has ever reached a server, for firstContactLimit.
	outageLimit       = 2 * time.Minute
	firstContactLimit = 10 * time.Second
)

// session sends requests to the servers and brokers of a cluster. It is safe for concurrent use.
type session struct {
	// servers has a client for each address, so that a timeout also leads to the next.
	servers []*client.Client
	current atomic.Int64
	reached atomic.Bool
	// config has the addresses of all servers.
	config client.Config

	// ctx is that of the lookups and checks in the background. It ends with Close.
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
	mu      struct {
		sync.Mutex
		// The lock guards the contents of the maps, which are never replaced.
		brokers map[brokerAddress]*broker
		routers map[string]*router
	}
}

// maxCached limits the brokers, and the streams, that a session remembers.
const maxCached = 10_000

// cached returns an element of one of a session's maps, and adds it if necessary.
func cached[K comparable, V any](s *session, in map[K]*V, key K, create func() *V) *V {
	s.mu.Lock()
	defer s.mu.Unlock()
	if in[key] == nil {
		if len(in) == maxCached {
			clear(in)
		}
		in[key] = create()
	}
	return in[key]
}

// background starts a goroutine, unless the session is closed.
func (s *session) background(run func(context.Context)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() == nil {
		s.running.Go(func() { run(s.ctx) })
	}
}

func (c Connection) open() (*session, error) {
	c = c.withDefaults()
	config, err := c.clientConfig()
	if err != nil {
		return nil, permanent("%w", err)
	}
	s := &session{config: config}
	s.mu.brokers = map[brokerAddress]*broker{}
	s.mu.routers = map[string]*router{}
	for address := range strings.SplitSeq(c.Address, ",") {
		config.Addresses = []string{strings.TrimSpace(address)}
		server, err := client.New(config)
		if err != nil {
			return nil, permanent("%w", err)
		}
		s.servers = append(s.servers, server)
		s.config.Addresses = append(s.config.Addresses, config.Addresses...)
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s, nil
}

// Close ends the work in the background, and closes the idle connections.
func (s *session) Close() error {
	s.mu.Lock()
	s.cancel()
	brokers := slices.Collect(maps.Values(s.mu.brokers))
	s.mu.Unlock()
	s.running.Wait()
	for _, b := range brokers {
		b.closeIdle()
	}
	for _, server := range s.servers {
		server.CloseIdle()
	}
	return nil
}

// try sends requests to one server. Its error is a [flow.Failure].
func (s *session) try(ctx context.Context, timeout time.Duration, send func(context.Context, *client.Client) error) error {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	at := s.current.Load()
	err := send(limited, s.servers[at])
	if _, answered := errors.AsType[*api.Error](err); answered || err == nil {
		s.reached.Store(true)
	}
	if err == nil {
		return nil
	}
	if ctx.Err() == nil {
		s.current.CompareAndSwap(at, (at+1)%int64(len(s.servers)))
	}
	return classify(err)
}

// retry repeats requests through an outage, such as a change of the leader. log may be nil.
func (s *session) retry(ctx context.Context, log *slog.Logger, timeout time.Duration, send func(context.Context, *client.Client) error) error {
	var failingSince time.Time
	backoff := retry.Backoff{Min: 50 * time.Millisecond, Max: time.Second}
	for tries := 1; ; tries++ {
		err := s.try(ctx, timeout, send)
		if err == nil || ctx.Err() != nil || !flow.FailureOf(err).Retryable {
			return err
		}
		if tries == 1 {
			failingSince = time.Now()
		}
		switch outage := time.Since(failingSince); {
		case outage > firstContactLimit && tries >= len(s.servers) && !s.reached.Load():
			return fmt.Errorf("%w; start an agent with listen.kafka, or set the option address or the variable %s", err, streams.AddressEnv)
		case outage > outageLimit:
			return err
		case tries == len(s.servers)+1 && log != nil:
			log.Warn("the streams are unavailable; retrying", "err", err)
		}
		// Each server is tried once before the delay grows.
		if retry.Sleep(ctx, backoff.Delay(tries-len(s.servers)+1)) != nil {
			return err
		}
	}
}

func hasCode(err error, codes ...api.ErrorCode) bool {
	e, ok := errors.AsType[*api.Error](err)
	return ok && slices.Contains(codes, e.Code)
}

func classify(err error) error {
	_, classified := errors.AsType[*flow.Failure](err)
	_, answered := errors.AsType[*api.Error](err)
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	switch {
	case classified:
		return err
	case untrusted, hasCode(err, api.CodeUnauthenticated):
		return permanent("%s; %s", withoutHint(err), credentialsRemedy)
	case hasCode(err, api.CodeTooLarge):
		return permanent("%s; raise that setting with weir stream alter, and resume the job", withoutHint(err))
	case answered && !hasCode(err, api.CodeUnavailable, api.CodeNoLeader, api.CodeTimeout, api.CodeTooMany):
		return permanent("%w", err)
	}
	return transient(err)
}

// withoutHint omits a remedy that is meant for users of the HTTP API.
func withoutHint(err error) string {
	if e, ok := errors.AsType[*api.Error](err); ok {
		return e.Message
	}
	return err.Error()
}

func transient(err error) error {
	return &flow.Failure{Domain: flow.DomainExternal, Retryable: true, Cause: err}
}

// permanent returns an error that restarting the job does not resolve.
func permanent(format string, args ...any) error {
	return &flow.Failure{Domain: flow.DomainExternal, Cause: fmt.Errorf(format, args...)}
}

var freshRemedy = flow.Remedy{Before: "to continue with what the stream has now, ", Action: flow.StartFresh,
	After: ", which may repeat earlier output"}

// describe returns a stream, which must have an ID unless that is empty.
func describe(ctx context.Context, c *client.Client, name, id string) (streams.Info, error) {
	info, err := c.Stream(ctx, name)
	if id != "" && hasCode(err, api.CodeNotFound) {
		return info, flow.CodePositionLost.Wrap(permanent("%s, but the job has used stream %q before", withoutHint(err), name),
			freshRemedy)
	}
	if id != "" && err == nil && info.ID != id {
		return info, flow.CodePositionLost.Wrap(permanent("stream %q has been deleted and created again, or is in another cluster", name),
			freshRemedy)
	}
	return info, err
}
