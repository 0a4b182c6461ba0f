package kafka_test

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/connector/collect/sourcetest"
	"github.com/weirflow/weir/connector/kafka"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// forgetful makes a broker say of topics that it does not know them, as often as it is told.
func forgetful(t *testing.T, c *kfake.Cluster) *atomic.Int32 {
	t.Helper()
	host, number, err := net.SplitHostPort(c.ListenAddrs()[0])
	must(t, err)
	port, err := strconv.Atoi(number)
	must(t, err)
	var times atomic.Int32
	c.ControlKey(int16(kmsg.Metadata), func(r kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		req := r.(*kmsg.MetadataRequest)
		if len(req.Topics) == 0 || times.Add(-1) < 0 {
			return nil, nil, false
		}
		resp := req.ResponseKind().(*kmsg.MetadataResponse)
		b := kmsg.NewMetadataResponseBroker()
		b.Host, b.Port = host, int32(port)
		resp.Brokers = append(resp.Brokers, b)
		for _, asked := range req.Topics {
			topic := kmsg.NewMetadataResponseTopic()
			topic.Topic, topic.ErrorCode = asked.Topic, kerr.UnknownTopicOrPartition.Code
			resp.Topics = append(resp.Topics, topic)
		}
		return resp, nil, true
	})
	return &times
}

// TestTopicNotYetKnown: a broker that does not know a topic yet does not make it a deleted one.
func TestTopicNotYetKnown(t *testing.T) {
	t.Parallel()
	c := fake(t, 1, "a")
	b := c.ListenAddrs()
	forget := forgetful(t, c)
	produce(t, b, "a", 0, numbers(0, 10)...)
	for _, lost := range []kafka.Lost{kafka.LostFails, kafka.LostEarliest} {
		src := source(b, []string{"a"}, kafka.Discover(0), kafka.IfLost(lost))
		j := sourcetest.Start(t, src, sourcetest.Options{Real: true, Max: 2}, nil)
		j.Read(2)
		state := j.Snapshot()
		j.Close()
		forget.Store(4)
		k := sourcetest.Start(t, src, real(), state)
		k.Read(10 - len(j.Records))
		k.Close()
		if got := append(j.Values(), k.Values()...); !slices.Equal(got, numbers(0, 10)) {
			t.Errorf("%d: %v", lost, got)
		}
	}
}

// TestSinkTopicNotYetKnown: nor does it keep a sink from writing.
func TestSinkTopicNotYetKnown(t *testing.T) {
	t.Parallel()
	c := fake(t, 1, "out")
	forget := forgetful(t, c)
	j := newJob("job")
	forget.Store(2)
	must(t, j.Start(t.Context(), kafka.Sink(c.ListenAddrs(), "out", kafka.ToString())))
	forget.Store(2)
	epoch(t, j, "1")
	j.Stop()
	wantRecords(t, c.ListenAddrs(), "out", []string{"1"})
}

// TestAllIsLostByOption: a source with an end does not wait for records that are gone.
func TestAllIsLostByOption(t *testing.T) {
	t.Parallel()
	b := cluster(t, "a")
	produce(t, b, "a", 0, numbers(0, 10)...)
	j := sourcetest.Start(t, source(b, []string{"a"}, kafka.EndLatest()), sourcetest.Options{Real: true, Max: 2}, nil)
	j.Read(2)
	state := j.Snapshot()
	j.Close()
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: "a", Partition: 0, At: 10, LeaderEpoch: -1})
	_, err := kadm.NewClient(client(t, b)).DeleteRecords(t.Context(), offsets)
	must(t, err)
	for _, lost := range []kafka.Lost{kafka.LostEarliest, kafka.LostLatest} {
		k := sourcetest.Start(t, source(b, []string{"a"}, kafka.EndLatest(), kafka.IfLost(lost)), real(), state)
		k.ReadAll()
		if len(k.Records) > 0 {
			t.Errorf("%d: %v", lost, k.Records)
		}
	}
}

// TestLogCutOff: brokers that have lost a disk, or elected an unclean leader, have other records at the offsets that
// were read. A job that goes on must not take those for read.
func TestLogCutOff(t *testing.T) {
	t.Parallel()
	c := fake(t, 1, "a")
	b := c.ListenAddrs()
	produce(t, b, "a", 0, numbers(0, 10)...)
	j := sourcetest.Start(t, source(b, []string{"a"}, kafka.Discover(0)), real(), nil)
	j.Read(10)
	state := j.Snapshot()
	j.Close()
	c.ControlKey(int16(kmsg.OffsetForLeaderEpoch), func(r kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		req := r.(*kmsg.OffsetForLeaderEpochRequest)
		resp := req.ResponseKind().(*kmsg.OffsetForLeaderEpochResponse)
		for _, topic := range req.Topics {
			to := kmsg.NewOffsetForLeaderEpochResponseTopic()
			to.Topic = topic.Topic
			for _, p := range topic.Partitions {
				at := kmsg.NewOffsetForLeaderEpochResponseTopicPartition()
				at.Partition, at.LeaderEpoch, at.EndOffset = p.Partition, p.LeaderEpoch, 4
				to.Partitions = append(to.Partitions, at)
			}
			resp.Topics = append(resp.Topics, to)
		}
		return resp, nil, true
	})
	produce(t, b, "a", 0, numbers(10, 12)...)
	err := sourcetest.Start(t, source(b, []string{"a"}, kafka.Discover(0)), real(), state).Fail()
	if !strings.Contains(err.Error(), "have lost the records from offset 4 onwards") || !strings.Contains(err.Error(), "kafka.IfLost") || flow.FailureOf(err).Retryable {
		t.Error(err)
	}
	l, o := &log{}, real()
	o.Log = slog.New(l)
	k := sourcetest.Start(t, source(b, []string{"a"}, kafka.Discover(0), kafka.IfLost(kafka.LostEarliest)), o, state)
	k.Read(8)
	if got := k.Values(); !slices.Equal(got, numbers(4, 12)) || l.count("have lost records") != 1 {
		t.Errorf("it went on with %q, and said %q", got, l.lines)
	}
}

// TestGroupThatDoesNotTell: an offset that the brokers do not tell is not none.
func TestGroupThatDoesNotTell(t *testing.T) {
	t.Parallel()
	c := fake(t, 1, "a")
	produce(t, c.ListenAddrs(), "a", 0, numbers(0, 10)...)
	there, err := kadm.NewClient(client(t, c.ListenAddrs())).ListTopics(t.Context(), "a")
	must(t, err)
	c.ControlKey(int16(kmsg.OffsetFetch), func(r kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		req := r.(*kmsg.OffsetFetchRequest)
		resp := req.ResponseKind().(*kmsg.OffsetFetchResponse)
		for _, g := range req.Groups {
			group, topic, at := kmsg.NewOffsetFetchResponseGroup(), kmsg.NewOffsetFetchResponseGroupTopic(), kmsg.NewOffsetFetchResponseGroupTopicPartition()
			group.Group, topic.Topic, topic.TopicID = g.Group, "a", there["a"].ID
			at.Offset, at.ErrorCode = -1, kerr.UnstableOffsetCommit.Code
			topic.Partitions = append(topic.Partitions, at)
			group.Topics = append(group.Topics, topic)
			resp.Groups = append(resp.Groups, group)
		}
		return resp, nil, true
	})
	if err := discover(source(c.ListenAddrs(), []string{"a"}, kafka.StartCommitted("g"))); err == nil || !flow.FailureOf(err).Retryable {
		t.Error(err)
	}
}

// TestPatternWaitsForTopics: a source with an end looks for topics once, and must not leave out one whose state is not known yet.
func TestPatternWaitsForTopics(t *testing.T) {
	t.Parallel()
	c := fake(t, 1, "a")
	c.ControlKey(int16(kmsg.Metadata), func(r kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		resp := r.ResponseKind().(*kmsg.MetadataResponse)
		topic := kmsg.NewMetadataResponseTopic()
		topic.Topic, topic.ErrorCode = kmsg.StringPtr("a"), kerr.LeaderNotAvailable.Code
		resp.Topics = append(resp.Topics, topic)
		return resp, nil, true
	})
	if err := discover(source(c.ListenAddrs(), nil, kafka.Pattern("a|b"), kafka.EndLatest())); err == nil || !flow.FailureOf(err).Retryable {
		t.Error(err)
	}
}

// pipes joins clients and a broker in memory, so that the clock of a synctest bubble goes on.
type pipes struct {
	conns chan net.Conn
	done  chan struct{}
	close func()
}

func (p *pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.conns:
		return c, nil
	case <-p.done:
		return nil, net.ErrClosed
	}
}

func (p *pipes) Close() error { p.close(); return nil }

func (*pipes) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 9092} }

func (p *pipes) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	ours, theirs := net.Pipe()
	select {
	case p.conns <- theirs:
		return slowly{ours}, nil
	case <-p.done:
		return nil, net.ErrClosed
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// slowly takes time for each request: clients that ask again at once would stop the bubble's clock.
type slowly struct{ net.Conn }

func (c slowly) Write(b []byte) (int, error) {
	time.Sleep(time.Millisecond)
	return c.Conn.Write(b)
}

// inBubble starts a broker that is reached by the dialer only.
func inBubble(t *testing.T, topics ...string) (*kfake.Cluster, func(context.Context, string, string) (net.Conn, error)) {
	t.Helper()
	p := &pipes{conns: make(chan net.Conn), done: make(chan struct{})}
	p.close = sync.OnceFunc(func() { close(p.done) })
	c, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(2, topics...),
		kfake.ListenFn(func(string, string) (net.Listener, error) { return p, nil }))
	must(t, err)
	t.Cleanup(c.Close)
	return c, p.dial
}

// TestDeletedTopicHoldsUpNoOther: the others are read on while one is found to be gone.
func TestDeletedTopicHoldsUpNoOther(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, dial := inBubble(t, "a", "b")
		b := c.ListenAddrs()
		cl := client(t, b, kgo.Dialer(dial))
		j := sourcetest.Start(t, source(b, []string{"a", "b"}, kafka.Discover(0), kafka.IfLost(kafka.LostEarliest),
			kafka.Outage(time.Minute), kafka.Dialer(dial)), real(), nil)
		defer j.Close()
		for _, topic := range []string{"a", "b"} {
			for partition := range int32(2) {
				must(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Partition: partition}).FirstErr())
			}
		}
		j.Read(4)
		_, err := kadm.NewClient(cl).DeleteTopic(t.Context(), "b")
		must(t, err)
		for n := 5; len(j.Snapshot().Splits) > 2; n++ {
			written := time.Now()
			must(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: "a"}).FirstErr())
			j.Read(n)
			if late := time.Since(written); late > 5*time.Second {
				t.Fatalf("record %d came after %v", n, late)
			}
			if n > 200 {
				t.Fatal("the topic is not found to be gone")
			}
			time.Sleep(time.Second) // of the bubble
		}
	})
}

// TestDeletedTopicIsNotAskedForAllTheTime: brokers answer at once that they do not know a topic.
func TestDeletedTopicIsNotAskedForAllTheTime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, dial := inBubble(t, "a")
		b := c.ListenAddrs()
		cl := client(t, b, kgo.Dialer(dial))
		j := sourcetest.Start(t, source(b, []string{"a"}, kafka.Discover(0), kafka.Outage(10*time.Second), kafka.Dialer(dial)), real(), nil)
		defer j.Close()
		must(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: "a"}).FirstErr())
		j.Read(1)
		var fetches atomic.Int32
		c.ControlKey(int16(kmsg.Fetch), func(kmsg.Request) (kmsg.Response, error, bool) {
			c.KeepControl()
			fetches.Add(1)
			return nil, nil, false
		})
		_, err := kadm.NewClient(cl).DeleteTopic(t.Context(), "a")
		must(t, err)
		if err := j.Fail(); !strings.Contains(err.Error(), "no longer exists") {
			t.Error(err)
		}
		if n := fetches.Load(); n < 10 || n > 1000 {
			t.Errorf("%d fetches in 10 seconds", n)
		}
	})
}

// TestTopicDeletedBeforeItIsFetched: the client tells it of the topic then, and of none of its partitions.
func TestTopicDeletedBeforeItIsFetched(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, dial := inBubble(t, "a")
		b := c.ListenAddrs()
		c.ControlKey(int16(kmsg.ListOffsets), func(r kmsg.Request) (kmsg.Response, error, bool) {
			c.KeepControl()
			req := r.(*kmsg.ListOffsetsRequest)
			if req.IsolationLevel == 0 {
				return nil, nil, false // the look at the topic, which finds it
			}
			return noOffsets(req, kerr.NotLeaderForPartition), nil, true
		})
		j := sourcetest.Start(t, source(b, []string{"a"}, kafka.Discover(0), kafka.Outage(10*time.Second), kafka.Dialer(dial)), real(), nil)
		defer j.Close()
		_, _, err := j.Step()
		must(t, err)
		time.Sleep(time.Second) // of the bubble
		_, err = kadm.NewClient(client(t, b, kgo.Dialer(dial))).DeleteTopic(t.Context(), "a")
		must(t, err)
		for deleted := time.Now(); err == nil; _, _, err = j.Step() {
			if time.Since(deleted) > time.Minute {
				t.Fatal("nobody notices")
			}
		}
		if !strings.Contains(err.Error(), "no longer exists") {
			t.Error(err)
		}
	})
}

// TestSinkTopicUnknownAfterLongSilence: the first answer may take so long that there is no time left to
// wait for the topic.
func TestSinkTopicUnknownAfterLongSilence(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, dial := inBubble(t)
		connect := sync.OnceFunc(func() { time.Sleep(9 * time.Second) }) // of the bubble
		slow := func(ctx context.Context, network, addr string) (net.Conn, error) {
			connect()
			return dial(ctx, network, addr)
		}
		w := newWriter(t, kafka.Sink(c.ListenAddrs(), "nowhere", kafka.ToString(), kafka.Dialer(slow), kafka.Outage(8*time.Second)))
		err := w.Write(&flow.Batch[string]{Values: []string{"v"}})
		if f := flow.FailureOf(err); !errors.Is(err, kerr.UnknownTopicOrPartition) || !f.Retryable {
			t.Fatal(err)
		}
	})
}

// TestSilence: a partition is known to have nothing when it was read to the end that it had at the start and
// the broker is being asked for more; not while records wait, here or there.
func TestSilence(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, dial := inBubble(t, "a")
		b := c.ListenAddrs()
		cl := client(t, b, kgo.Dialer(dial))
		for range 10 {
			must(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: "a", Partition: 0, Value: make([]byte, 100)}).FirstErr())
		}
		// The buffer holds less than there is.
		r := reading(t, source(b, []string{"a"}, kafka.Discover(0), kafka.Dialer(dial), kafka.Buffer(1)))
		defer r.Close()
		silent := func(split string) bool {
			unseen, ok := r.(operator.FetchReader).Empty(split)
			return ok && unseen == 0
		}
		if silent("a/0") || silent("a/1") {
			t.Error("silent before anybody has looked")
		}
		time.Sleep(time.Minute) // of the bubble
		if unseen, ok := r.(operator.FetchReader).Empty("a/1"); !ok || unseen < 50*time.Second {
			t.Errorf("%v %t: nobody has looked since the buffer is full", unseen, ok)
		}
		var into operator.Records[string]
		for n := 0; n < 10; time.Sleep(time.Second) {
			if silent("a/0") {
				t.Fatalf("silent after %d of 10 records", n)
			}
			into.Truncate()
			_, err := r.Read(&into, 1)
			must(t, err)
			n += into.Len()
		}
		time.Sleep(time.Second)
		if !silent("a/0") || !silent("a/1") {
			t.Error("all was read, and they are not silent")
		}
	})
}

// TestNotSilentWhereNobodyKnows: a partition whose end the brokers do not tell may have records, which would be late if
// time went on without it.
func TestNotSilentWhereNobodyKnows(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, dial := inBubble(t, "a")
		must(t, client(t, c.ListenAddrs(), kgo.Dialer(dial)).ProduceSync(t.Context(), &kgo.Record{Topic: "a"}).FirstErr())
		c.ControlKey(int16(kmsg.ListOffsets), func(r kmsg.Request) (kmsg.Response, error, bool) {
			c.KeepControl()
			req := r.(*kmsg.ListOffsetsRequest)
			if req.IsolationLevel == 0 || req.Topics[0].Partitions[0].Timestamp != -1 {
				return nil, nil, false
			}
			return noOffsets(req, kerr.NotLeaderForPartition), nil, true
		})
		slow := sync.OnceFunc(func() { time.Sleep(5 * time.Second) }) // of the bubble
		c.ControlKey(int16(kmsg.Fetch), func(kmsg.Request) (kmsg.Response, error, bool) {
			c.KeepControl()
			slow()
			return nil, nil, false
		})
		r := reading(t, source(c.ListenAddrs(), []string{"a"}, kafka.Discover(0), kafka.Dialer(dial)))
		defer r.Close()
		time.Sleep(3 * time.Second)
		if _, ok := r.(operator.FetchReader).Empty("a/0"); ok {
			t.Error("it counts as empty before anything was fetched")
		}
		time.Sleep(3 * time.Second)
	})
}
