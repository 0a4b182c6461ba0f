package agent

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/agent/config"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/api/health"
	apistreams "github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/web/token"
)

// awaitBroker waits until a broker is refused for a reason and has no shard or, without a reason, until it has one.
func (c *operated) awaitBroker(name, refusal string) {
	c.t.Helper()
	c.eventually(func(cl *client.Client) error {
		status, err := cl.StreamStatus(c.t.Context())
		found := slices.ContainsFunc(status.Brokers, func(b apistreams.Broker) bool {
			return b.Name == name && strings.Contains(b.Problem, refusal) && (len(b.Shards) > 0) == (refusal == "")
		})
		if err == nil && !found {
			return fmt.Errorf("the brokers are %+v", status.Brokers)
		}
		return err
	})
}

func TestMisconfiguredBrokers(t *testing.T) {
	t.Parallel()
	const first, sameID = "vzzrkrbs", "jdqxkfgg"
	c := &operated{t: t}
	listeners := []string{"outside://127.0.0.1:0"}
	start := func(name string, adjust func(*config.Config)) *operatedServer {
		settings := c.configure(name)
		settings.Server = config.Server{}
		settings.Streams.Listeners = listeners
		adjust(&settings)
		s := c.start(settings)
		if name == "server" {
			c.servers = append(c.servers, s)
		}
		return s
	}
	unchanged := func(*config.Config) {}
	server := start("server", func(o *config.Config) { o.Server = config.Server{Enabled: true, BootstrapExpect: 1} })
	start(first, unchanged)
	start("second", unchanged)
	c.awaitBroker(first, "")
	c.awaitBroker("second", "")

	tokens := filepath.Join(t.TempDir(), "tokens")
	_, err := token.Create(tokens, "ada", token.Read, time.Now(), time.Time{})
	c.must(err)
	deaf := start("deaf", func(o *config.Config) { o.Streams.Listeners = nil })
	for refusal, s := range map[string]*operatedServer{
		"lacks outside":  deaf,
		"same broker id": start(sameID, unchanged),
		"no token_file":  start("locked", func(o *config.Config) { o.TokenFile = tokens }),
	} {
		c.awaitBroker(s.node.Name, refusal)
		c.awaitNode(s, health.Worker, refusal)
	}
	if _, shards := server.Registry().Spread(); shards != 3 {
		t.Errorf("there are %d shards for 3 brokers", shards)
	}
	elsewhere := brokerReport{Node: "elsewhere", Storage: server.streams.meta.Storage + 1}
	if refusal := newBrokerController(server.Agent).record(elsewhere); !strings.Contains(refusal, "streams.bucket") {
		t.Errorf("the refusal of a broker with another bucket is %q", refusal)
	}

	// The correction admits the broker, which then keeps its shard during a rolling change of the listeners.
	for _, changed := range [][]string{listeners, nil} {
		settings := deaf.o.Config
		settings.Streams.Listeners = changed
		deaf.stop()
		deaf = c.start(settings)
		c.awaitBroker("deaf", "")
	}
	c.awaitNode(deaf, health.Worker, "lacks outside")
}
