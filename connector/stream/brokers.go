package stream

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/internal/base/retry"
)

// errNoBroker means that the program cannot use a partition's leader at the moment.
var errNoBroker = errors.New("the leader of the partition cannot be reached")

// broker is the connection to an agent that the cluster has named as the leader of some partitions.
//
// Its address may mean something else where the program runs, such as behind a tunnel. The token is therefore sent only after a request without
// it has found the expected agent there, and that check is repeated after each failure. Only the first check delays a caller.
type broker struct {
	brokerAddress
	session *session
	// checked is closed after the first check.
	checked chan struct{}
	mu      struct {
		sync.Mutex
		// client is nil unless the broker has passed a check since its latest failure.
		client    *client.Client
		checking  bool
		nextCheck time.Time
		// failures counts those since the latest successful request.
		failures int
	}
}

type brokerAddress struct{ name, agent, url string }

// toBroker sends a request to the broker of a shard. Its error is an answer of that broker, [errNoBroker], or that of ctx.
func (s *session) toBroker(ctx context.Context, log *slog.Logger, of streams.Shard, send func(*client.Client) error) error {
	if of.Agent == "" {
		return errNoBroker
	}
	address := brokerAddress{of.Broker, of.Agent, of.URL}
	b := cached(s, s.mu.brokers, address, func() *broker { return &broker{brokerAddress: address, session: s, checked: make(chan struct{})} })
	c := b.connect(ctx, log)
	if c == nil {
		return errNoBroker
	}
	err := send(c)
	_, answered := errors.AsType[*api.Error](err)
	switch {
	case err == nil:
		b.succeed(log)
	case errors.Is(ctx.Err(), context.Canceled):
		return ctx.Err()
	case !answered, hasCode(err, api.CodeUnauthenticated, api.CodeForbidden):
		b.fail(log, c, err)
		return errNoBroker
	}
	return err
}

// connect returns the client, or nil. It starts a check if one is due.
func (b *broker) connect(ctx context.Context, log *slog.Logger) *client.Client {
	b.mu.Lock()
	first := b.mu.nextCheck.IsZero()
	due := b.mu.client == nil && !b.mu.checking && time.Now().After(b.mu.nextCheck)
	b.mu.checking = b.mu.checking || due
	b.mu.Unlock()
	if due {
		b.session.background(func(ctx context.Context) {
			c, err := b.check(ctx)
			if err != nil && ctx.Err() == nil {
				b.fail(log, nil, err)
			}
			b.mu.Lock()
			defer b.mu.Unlock()
			b.mu.client = c
			b.mu.checking = ctx.Err() != nil // A closed session makes no further check.
			if first {
				close(b.checked)
			}
		})
	}
	select {
	case <-b.checked:
	case <-b.session.ctx.Done():
	case <-ctx.Done():
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.mu.client
}

// check returns a client with the session's credentials, if the broker is at its address.
func (b *broker) check(ctx context.Context) (*client.Client, error) {
	config := b.session.config
	if err := checkBrokerURL(b.url, config.Addresses); err != nil {
		return nil, err
	}
	config.Addresses = []string{b.url}
	anonymous, err := client.New(client.Config{Addresses: config.Addresses, TLS: config.TLS, Rounds: 1})
	if err != nil {
		return nil, err
	}
	defer anonymous.CloseIdle()
	ctx, cancel := context.WithTimeout(ctx, silenceTimeout)
	defer cancel()
	found, err := anonymous.BrokerIdentity(ctx)
	if err != nil {
		return nil, err
	}
	if found.Agent != b.agent {
		return nil, fmt.Errorf("another agent, %.100q, answers at that address", found.Agent)
	}
	return client.New(config)
}

// checkBrokerURL refuses a broker that is less protected than the servers that the user has named. A cluster without TLS is on one host.
func checkBrokerURL(address string, servers []string) error {
	if address == "" {
		return errors.New("it has no HTTP listener")
	}
	if strings.HasPrefix(address, "https://") {
		return nil
	}
	for _, text := range append([]string{address}, servers...) {
		u, err := url.Parse(text)
		if err != nil || u.Scheme != "http" || u.Hostname() != "localhost" && !net.ParseIP(u.Hostname()).IsLoopback() {
			return errors.New("it has no TLS, and is not known to be on this host")
		}
	}
	return nil
}

// fail suspends the use of the broker, unless the client that has failed has been replaced.
func (b *broker) fail(log *slog.Logger, failed *client.Client, cause error) {
	if failed != nil {
		failed.CloseIdle()
	}
	backoff := retry.Backoff{Min: 500 * time.Millisecond, Max: time.Minute}
	b.mu.Lock()
	current := b.mu.client == failed
	if current {
		b.mu.client = nil
		b.mu.failures++
		b.mu.nextCheck = time.Now().Add(backoff.Delay(b.mu.failures))
	}
	report := current && b.mu.failures == 1
	b.mu.Unlock()
	if report {
		log.Warn("a broker cannot be reached, so its records pass through the cluster's leader; if it is up, check its listen.http and token_file",
			"broker", b.name, "address", b.url, "err", cause)
	}
}

func (b *broker) succeed(log *slog.Logger) {
	b.mu.Lock()
	report := b.mu.failures > 0
	b.mu.failures = 0
	b.mu.Unlock()
	if report {
		log.Info("a broker can be reached again", "broker", b.name)
	}
}

func (b *broker) closeIdle() {
	b.mu.Lock()
	c := b.mu.client
	b.mu.Unlock()
	if c != nil {
		c.CloseIdle()
	}
}
