//go:build integration

package differential

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/kafka"
)

type broker struct {
	address string
	// log is nil for Kafka.
	log *streamlog.Log
	// versions has those that both brokers serve.
	versions map[int16]kmsg.ApiVersionsResponseApiKey
	// barrier is a topic for awaitMetadata.
	barrier string
}

func startBrokers(t *testing.T) (ours, theirs *broker) {
	theirs = &broker{address: os.Getenv("WEIR_KAFKA"), versions: map[int16]kmsg.ApiVersionsResponseApiKey{}}
	c := newClient(t, theirs, fmt.Sprint("barrier", time.Now().UnixNano()), nil)
	theirs.barrier = c.name
	c.createTopic()
	for kind := range int8(2) { // Kafka creates its internal topics.
		c.ask(&kmsg.FindCoordinatorRequest{Version: 1, CoordinatorKey: "any", CoordinatorType: kind})
	}
	c.ask(setConfig(kmsg.ConfigResourceTypeBroker, "1", "log.cleaner.backoff.ms", "200"))

	l, err := net.Listen("tcp", "127.0.0.1:0")
	c.must(err)
	log, err := streamlog.Open(streamlog.Options{Dir: "/streams", FS: vfs.NewMem()})
	c.must(err)
	ours = &broker{address: l.Addr().String(), log: log, versions: theirs.versions}
	server, err := kafka.NewServer(log, kafka.Options{Advertise: ours.address})
	c.must(err)
	served := make(chan error)
	go func() { served <- server.Serve(t.Context(), l) }()
	t.Cleanup(func() { c.must(errors.Join(<-served, log.Close())) })

	for _, b := range []*broker{ours, theirs} {
		for _, api := range newClient(t, b, c.name, nil).ask(new(kmsg.ApiVersionsRequest)).(*kmsg.ApiVersionsResponse).ApiKeys {
			if other, ok := b.versions[api.ApiKey]; ok {
				api.MinVersion = max(api.MinVersion, other.MinVersion)
				api.MaxVersion = min(api.MaxVersion, other.MaxVersion)
			}
			b.versions[api.ApiKey] = api
		}
	}
	return ours, theirs
}

// client runs one script against one broker.
type client struct {
	*broker
	*rand.Rand
	t      *testing.T
	socket net.Conn
	// name is that of the script's topic and group, and the prefix of its other names.
	name       string
	numbers    map[any]int
	transcript []exchange
}

type exchange struct {
	api            string
	request, reply fields
}

func newClient(t *testing.T, b *broker, name string, random *rand.Rand) *client {
	c := &client{broker: b, Rand: random, t: t, name: name, numbers: map[any]int{}}
	c.socket = c.dial()
	return c
}

func (c *client) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatalf("%s: %v", c.address, err)
	}
}

func (c *client) dial() net.Conn {
	socket, err := net.Dial("tcp", c.address)
	c.must(err)
	c.t.Cleanup(func() { socket.Close() })
	return socket
}

func pick[T any](c *client, choices ...T) T { return choices[c.IntN(len(choices))] }

// mostly returns the usual value five times out of six.
func mostly[T any](c *client, usual T, others ...T) T {
	if c.IntN(6) > 0 {
		return usual
	}
	return pick(c, others...)
}

const patience = time.Minute

func (c *client) await(what string, done func() bool) {
	c.t.Helper()
	for deadline := time.Now().Add(patience); !done(); {
		if time.Now().After(deadline) {
			c.t.Fatalf("%s: timed out waiting for %s", c.address, what)
		}
		c.must(retry.Sleep(c.t.Context(), 5*time.Millisecond))
	}
}

func (c *client) send(socket net.Conn, req kmsg.Request) {
	c.must(socket.SetDeadline(time.Now().Add(patience)))
	_, err := socket.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("test")).AppendRequest(nil, req, 1))
	c.must(err)
}

func (c *client) receive(socket net.Conn, req kmsg.Request) kmsg.Response {
	var size uint32
	if err := binary.Read(socket, binary.BigEndian, &size); err != nil {
		c.t.Fatalf("%s has not answered %T %v: %v", c.address, req, c.flatten(req), err)
	}
	frame := make([]byte, size)
	_, err := io.ReadFull(socket, frame)
	c.must(err)
	resp := req.ResponseKind()
	if resp.IsFlexible() {
		frame = frame[1:]
	}
	c.must(resp.ReadFrom(frame[4:]))
	return resp
}

// transient has the errors by which Kafka says that it has not finished earlier work.
var transient = []string{"CONCURRENT_TRANSACTIONS", "COORDINATOR_LOAD_IN_PROGRESS", "COORDINATOR_NOT_AVAILABLE", "NOT_COORDINATOR"}

// ask sends a request that is not compared.
func (c *client) ask(req kmsg.Request) (resp kmsg.Response) {
	c.await(kmsg.NameForKey(req.Key()), func() bool {
		c.send(c.socket, req)
		resp = c.receive(c.socket, req)
		scratch := client{broker: c.broker, t: c.t, name: c.name, numbers: map[any]int{}}
		for _, value := range scratch.flatten(resp) {
			if c.log == nil && slices.Contains(transient, value) {
				return false
			}
		}
		return true
	})
	return resp
}

func (c *client) record(req kmsg.Request, resp kmsg.Response) kmsg.Response {
	c.transcript = append(c.transcript, exchange{kmsg.NameForKey(req.Key()), c.flatten(req), c.flatten(resp)})
	return resp
}

// call sends a request in its own version or a random later one.
func (c *client) call(req kmsg.Request) kmsg.Response {
	return c.callUpTo(c.versions[req.Key()].MaxVersion, req)
}

func (c *client) callUpTo(version int16, req kmsg.Request) kmsg.Response {
	least := max(req.GetVersion(), c.versions[req.Key()].MinVersion)
	req.SetVersion(least + int16(c.IntN(int(version-least+1))))
	return c.record(req, c.ask(req))
}

// awaitMetadata returns when Kafka's broker has applied what its controller has acknowledged. It describes a change before
// it has applied all of it, so that takes two further changes.
func (c *client) awaitMetadata() {
	for i := 0; i < 2 && c.log == nil; i++ {
		value := fmt.Sprint(time.Now().UnixNano())
		c.ask(setConfig(kmsg.ConfigResourceTypeTopic, c.barrier, "retention.bytes", value))
		c.await("metadata", func() bool {
			configs := c.ask(describeConfigs(c.barrier, "retention.bytes")).(*kmsg.DescribeConfigsResponse).Resources[0].Configs
			return len(configs) == 1 && *configs[0].Value == value
		})
	}
}

// createTopic creates the script's topic with two partitions. The settings are names and values in turn.
func (c *client) createTopic(settings ...string) {
	settings = append(settings, "segment.ms", "1000000000000") // A fetch from Kafka ends with its segment.
	if code := c.ask(createTopic(c.name, 2, 1, settings...)).(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode; code != 0 {
		c.t.Fatalf("%s: creating a topic has failed with error %d", c.address, code)
	}
	c.awaitMetadata()
}

// topic and partition sometimes return one that does not exist.
func (c *client) topic() string    { return mostly(c, c.name, c.name, c.name+"-absent") }
func (c *client) partition() int32 { return mostly(c, c.Int32N(2), 0, 9) }
