package kafka_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/connector/collect/sourcetest"
	"github.com/weirflow/weir/connector/kafka"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/test/kit/ahead"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
)

// committed reads the committed records of topics.
func committed(t *testing.T, brokers []string, topics ...string) []string {
	t.Helper()
	j := sourcetest.Start(t, source(brokers, topics, kafka.EndLatest()), real(), nil)
	j.ReadAll()
	j.Close()
	all := j.Values()
	slices.Sort(all)
	return all
}

func newJob(name string) *sinktest.Job[string] {
	return &sinktest.Job[string]{Name: flow.JobID(name), Staging: &sinktest.Staging{}, Subtasks: 2}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// epoch writes and commits an epoch, which must succeed.
func epoch(t *testing.T, j *sinktest.Job[string], values ...string) {
	t.Helper()
	must(t, j.Write(values...))
	_, err := j.End(t.Context())
	must(t, err)
}

func wantRecords(t *testing.T, brokers []string, topic string, want []string) {
	t.Helper()
	want = slices.Sorted(slices.Values(want))
	if got := committed(t, brokers, topic); !slices.Equal(got, want) {
		t.Fatalf("read %q, want %q", got, want)
	}
}

func testExactlyOnce(t *testing.T, b []string, topic string) {
	sink := kafka.Sink(b, topic, kafka.ToString())
	if g := sink.Info().Guarantee; g != graph.ExactlyOnce {
		t.Error(g)
	}
	j := newJob(topic)
	must(t, j.Start(t.Context(), sink))
	must(t, j.Write(numbers(0, 100)...))
	wantRecords(t, b, topic, nil)
	_, err := j.End(t.Context())
	must(t, err)
	wantRecords(t, b, topic, numbers(0, 100))
	for range 3 { // repeats
		must(t, j.Committer.Commit(t.Context(), j.Epoch, j.Prepared))
	}
	if n, err := j.Committer.(operator.Auditor).Records(j.Prepared); n != 100 || err != nil {
		t.Error(n, err)
	}
	epoch(t, j) // without records
	epoch(t, j, numbers(100, 200)...)
	for range 3 { // attempts that only repeat
		must(t, j.Start(t.Context(), sink))
	}
	epoch(t, j, numbers(200, 210)...)
	wantRecords(t, b, topic, numbers(0, 210))
	j.Stop()

	// A run that begins anew, with attempts and epochs that have been before.
	k := newJob(topic)
	must(t, k.Start(t.Context(), sink))
	epoch(t, k, numbers(210, 220)...)
	wantRecords(t, b, topic, numbers(0, 220))
	// Back to an older checkpoint, by a person: what is written again comes again.
	k.Attempt, k.Epoch, k.Prepared = 7, 0, nil
	must(t, k.Start(t.Context(), sink))
	epoch(t, k, numbers(220, 230)...)
	wantRecords(t, b, topic, numbers(0, 230))
	k.Stop()
}

func TestExactlyOnce(t *testing.T) {
	t.Parallel()
	testExactlyOnce(t, cluster(t, "out"), "out")
}

var steps = []string{"connected", "initialised", "read", "claimed", "begun", "file", "flushed", "marked", "ended"}

// testKills kills the process between any two steps, over and over, and goes on.
func testKills(t *testing.T, b []string, topic string, seeds uint64) {
	for seed := range seeds {
		rng := rand.New(rand.NewPCG(seed, 3))
		name := fmt.Sprintf("%s-%d", topic, seed)
		adm := kadm.NewClient(client(t, b))
		if _, err := adm.CreateTopic(t.Context(), 2, 1, nil, name); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _, _ = adm.DeleteTopic(context.WithoutCancel(t.Context()), name) })
		left := 8 // kills
		kill := func(string) error {
			if left > 0 && rng.IntN(10) == 0 {
				left--
				return kafka.ErrKilled
			}
			return nil
		}
		sink := kafka.Sink(b, name, kafka.ToString(), kafka.Step(kill))
		j := newJob(name)
		j.BeforeManifest = func() error { return kill("manifest") }
		var want []string
		running := false
		for n := 0; n < 8; {
			var err error
			if !running {
				if err = j.Start(t.Context(), sink); err == nil {
					running = true
				}
			} else {
				values := numbers(10*n, 10*n+1+rng.IntN(9))
				must(t, j.Write(values...))
				var in bool
				if in, err = j.End(t.Context()); in {
					want = append(want, values...)
					n++
				}
			}
			if err != nil {
				if !errors.Is(err, kafka.ErrKilled) {
					t.Fatalf("seed %d: %v", seed, err)
				}
				running = false
			}
		}
		if !running {
			must(t, j.Start(t.Context(), sink))
		}
		j.Stop()
		wantRecords(t, b, name, want)
	}
}

func TestKilledBetweenSteps(t *testing.T) {
	t.Parallel()
	testKills(t, cluster(t), "k", 25)
}

// TestSinkSurvives ends jobs within commits, and restores older states of them.
func TestSinkSurvives(t *testing.T) {
	t.Parallel()
	b := cluster(t, "out")
	there, newest := map[string]int{}, ""
	sinktest.Survive(t, kafka.Sink(b, "out", kafka.ToString()), 2, func(n int) string { return fmt.Sprintf("%06d", n) }, func(v string) int {
		if v > newest { // of a job that has ended since the topic was read
			clear(there)
			for _, v := range committed(t, b, "out") {
				there[v]++
				newest = max(newest, v)
			}
		}
		return there[v]
	})
	ahead.Stops(t, kafka.Sink(b, "out", kafka.ToString()), true, func(n int) string { return fmt.Sprint(n) })
}

// Each step once, by name: what the next attempt makes of it, and that it was there.
func TestKilledAtEachStep(t *testing.T) {
	t.Parallel()
	b := cluster(t, steps...)
	for _, step := range steps {
		armed, killed := false, false
		sink := kafka.Sink(b, step, kafka.ToString(), kafka.Step(func(s string) error {
			if armed && s == step {
				armed, killed = false, true
				return kafka.ErrKilled
			}
			return nil
		}))
		j := newJob(step)
		must(t, j.Start(t.Context(), sink))
		epoch(t, j, "1", "2")
		j.Stop()
		armed = true
		if err := j.Start(t.Context(), sink); err != nil {
			must(t, j.Start(t.Context(), sink))
		}
		must(t, j.Write("3", "4"))
		if _, err := j.End(t.Context()); err != nil {
			must(t, j.Start(t.Context(), sink))
		}
		j.Stop()
		if !killed {
			t.Errorf("%s: it was never come to", step)
		}
		wantRecords(t, b, step, numbers(1, 5))
	}
}

// testZombie lets an attempt that was replaced go on.
func testZombie(t *testing.T, b []string, topic string) {
	var old *sinktest.Job[string]
	var next *sinktest.Job[string]
	armed := false
	plain := kafka.Sink(b, topic, kafka.ToString())
	sink := kafka.Sink(b, topic, kafka.ToString(), kafka.Step(func(s string) error {
		if !armed || s != "marked" {
			return nil
		}
		// The epoch is in the manifest and its transaction is open: the host stands
		// still, a new attempt begins and goes on; then the host wakes up.
		armed = false
		next = &sinktest.Job[string]{Name: old.Name, Staging: old.Staging, Attempt: old.Attempt, Epoch: old.Epoch, Prepared: old.Prepared}
		must(t, next.Start(t.Context(), plain))
		epoch(t, next, "next")
		return nil
	}))
	old = newJob(topic)
	must(t, old.Start(t.Context(), sink))
	epoch(t, old, "1")
	armed = true
	must(t, old.Write("2"))
	if _, err := old.End(t.Context()); !errors.Is(err, kafka.ErrReplaced) || flow.FailureOf(err).Retryable {
		t.Fatalf("the zombie: %v", err)
	}
	// It does not give up.
	for e := range flow.Epoch(4) {
		if err := old.Committer.Commit(t.Context(), old.Epoch+e, old.Prepared); !errors.Is(err, kafka.ErrReplaced) {
			t.Fatalf("the zombie, again: %v", err)
		}
	}
	epoch(t, next, "last")
	wantRecords(t, b, topic, []string{"1", "2", "next", "last"})
	next.Stop()
	old.Stop()
}

func TestZombie(t *testing.T) {
	t.Parallel()
	testZombie(t, cluster(t, "out"), "out")
}

// A job that is started from another's savepoint commits what that one had prepared,
// which may have been done, under that one's mark.
func TestStartedFromAnothersSavepoint(t *testing.T) {
	t.Parallel()
	b := cluster(t, "out")
	sink := kafka.Sink(b, "out", kafka.ToString())
	a := newJob("a")
	must(t, a.Start(t.Context(), sink))
	epoch(t, a, "1")
	c := &sinktest.Job[string]{Name: "c", Staging: a.Staging, Epoch: a.Epoch, Prepared: a.Prepared}
	must(t, c.Start(t.Context(), sink))
	epoch(t, c, "c")
	epoch(t, a, "2") // the first one goes on, not fenced off
	must(t, c.Start(t.Context(), sink))
	wantRecords(t, b, "out", []string{"1", "2", "c"})
	a.Stop()
	c.Stop()
}

// Topics that only the messages name.
func TestExactlyOnceToManyTopics(t *testing.T) {
	t.Parallel()
	b := cluster(t, "x", "y", "z")
	sink := kafka.Sink(b, "", func(s string) (kafka.Message, error) {
		return kafka.Message{Topic: s[:1], Key: []byte(s), Value: []byte(s), Headers: []kafka.Header{{Key: "h"}, {Key: "i", Value: []byte(s)}}}, nil
	})
	j := newJob("many")
	must(t, j.Start(t.Context(), sink))
	must(t, j.Start(t.Context(), sink))
	epoch(t, j, "y1", "x1")
	must(t, j.Start(t.Context(), sink))
	epoch(t, j, "z1", "z2")
	must(t, j.Start(t.Context(), sink))
	j.Stop()
	if got := committed(t, b, "x", "y", "z"); !slices.Equal(got, []string{"x1", "y1", "z1", "z2"}) {
		t.Fatal(got)
	}
	r := sourcetest.Start(t, kafka.Source(b, []string{"x"}, kafka.Records(), kafka.EndLatest()), real(), nil)
	r.ReadAll()
	if m := r.Records[0].Value; string(m.Key) != "x1" || len(m.Headers) != 2 || m.Headers[0].Value != nil || string(m.Headers[1].Value) != "x1" {
		t.Errorf("%+v", m)
	}
}

func TestUnknownEpoch(t *testing.T) {
	t.Parallel()
	b := cluster(t, "out")
	adm := kadm.NewClient(client(t, b))
	j := newJob("job")
	must(t, j.Start(t.Context(), kafka.Sink(b, "out", kafka.ToString())))
	epoch(t, j, "1")
	j.Stop()
	for _, c := range []struct {
		opts []kafka.SinkOption
		want []string
	}{
		{nil, []string{"1"}},
		{[]kafka.SinkOption{kafka.IfUnknown(kafka.UnknownSkips)}, []string{"1"}},
		{[]kafka.SinkOption{kafka.IfUnknown(kafka.UnknownWrites)}, []string{"1", "1"}},
	} {
		if _, err := adm.DeleteGroup(t.Context(), "weir-job-out"); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			t.Fatal(err)
		}
		err := j.Start(t.Context(), kafka.Sink(b, "out", kafka.ToString(), c.opts...))
		if c.opts == nil {
			if !errors.Is(err, kafka.ErrUnknown) || flow.FailureOf(err).Retryable || !strings.Contains(err.Error(), "IfUnknown") {
				t.Fatal(err)
			}
		} else {
			must(t, err)
		}
		j.Stop()
		wantRecords(t, b, "out", c.want)
	}
}

// TestSilentForAWeek: brokers forget a group's offsets, and a producer's id, after a week without
// any. A job that runs and has had nothing to write for as long knows itself what it has written.
func TestSilentForAWeek(t *testing.T) {
	t.Parallel()
	b := cluster(t, "out")
	adm := kadm.NewClient(client(t, b))
	forget := 0
	sink := kafka.Sink(b, "out", kafka.ToString(), kafka.Step(func(s string) error {
		if s != "begun" || forget == 0 {
			return nil
		}
		forget--
		_, err := adm.DeleteGroup(t.Context(), "weir-job-out")
		return errors.Join(err, kerr.InvalidProducerIDMapping)
	}))
	j := newJob("job")
	must(t, j.Start(t.Context(), sink))
	for n := range 3 { // the first after the start, and two after others
		forget = 1
		epoch(t, j, fmt.Sprint(n))
		must(t, j.Committer.Commit(t.Context(), j.Epoch, j.Prepared)) // a repeat
	}
	j.Stop()
	wantRecords(t, b, "out", numbers(0, 3))
}

// noOffsets answers with one error for all partitions.
func noOffsets(req *kmsg.ListOffsetsRequest, why *kerr.Error) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.ListOffsetsResponse)
	for _, t := range req.Topics {
		to := kmsg.NewListOffsetsResponseTopic()
		to.Topic = t.Topic
		for _, p := range t.Partitions {
			at := kmsg.NewListOffsetsResponseTopicPartition()
			at.Partition, at.ErrorCode = p.Partition, why.Code
			to.Partitions = append(to.Partitions, at)
		}
		resp.Topics = append(resp.Topics, to)
	}
	return resp
}

// TestNoLeader: brokers that answer are not said to be away.
func TestNoLeader(t *testing.T) {
	t.Parallel()
	c := fake(t, 1, "a")
	c.ControlKey(int16(kmsg.ListOffsets), func(r kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		return noOffsets(r.(*kmsg.ListOffsetsRequest), kerr.LeaderNotAvailable), nil, true
	})
	err := discover(source(c.ListenAddrs(), []string{"a"}))
	if err == nil || !flow.FailureOf(err).Retryable || strings.Contains(err.Error(), "no response") || !strings.Contains(err.Error(), "no leader") {
		t.Error(err)
	}
}

// TestTooFewReplicas: brokers that answer, and take no record for as long as an outage may last,
// are an error that says so.
func TestTooFewReplicas(t *testing.T) {
	t.Parallel()
	c := fake(t, 1, "out")
	b := c.ListenAddrs()
	for _, opts := range [][]kafka.SinkOption{{kafka.AtLeastOnce()}, nil} {
		j := newJob("job")
		must(t, j.Start(t.Context(), kafka.Sink(b, "out", kafka.ToString(), append(opts, kafka.Outage(time.Second))...)))
		refuse(c, kerr.NotEnoughReplicas)
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		err := j.Write("1")
		if err == nil {
			_, err = j.End(ctx)
		}
		if f := flow.FailureOf(err); f == nil || !f.Retryable || !strings.Contains(err.Error(), "min.insync.replicas") {
			t.Error(err)
		}
		j.Stop()
	}
}

// TestBrokerTrouble: what is wrong within a broker, or with the client's sequence of records, may
// not be so any more when the job starts again.
func TestBrokerTrouble(t *testing.T) {
	t.Parallel()
	for _, code := range []*kerr.Error{kerr.UnknownServerError, kerr.InvalidProducerEpoch, kerr.OutOfOrderSequenceNumber} {
		c := fake(t, 1, "out")
		w := newWriter(t, kafka.Sink(c.ListenAddrs(), "out", kafka.ToString(), kafka.AtLeastOnce(), kafka.Outage(time.Second)))
		refuse(c, code)
		err := w.Write(&flow.Batch[string]{Values: []string{"1"}})
		if err == nil {
			_, err = w.Prepare(flow.Barrier{Epoch: 1})
		}
		if err == nil || !flow.FailureOf(err).Retryable {
			t.Errorf("%s: %v", code.Message, err)
		}
	}
}

// TestCompactedWantsKeys: a compacted topic refuses records without keys, which has to be known
// before their epoch is committed.
func TestCompactedWantsKeys(t *testing.T) {
	t.Parallel()
	c := fake(t, 1)
	compact := "delete,compact"
	_, err := kadm.NewClient(client(t, c.ListenAddrs())).CreateTopic(t.Context(), 1, 1, map[string]*string{"cleanup.policy": &compact}, "out")
	must(t, err)
	j := newJob("job")
	must(t, j.Start(t.Context(), kafka.Sink(c.ListenAddrs(), "out", func(s string) (kafka.Message, error) {
		return kafka.Message{Key: []byte(s)[:len(s):len(s)], Value: []byte("v")}, nil
	})))
	epoch(t, j, "k", "")
	j.Stop()
	j = newJob("other")
	must(t, j.Start(t.Context(), kafka.Sink(c.ListenAddrs(), "out", kafka.ToString())))
	if err := j.Write("v"); err == nil || flow.FailureOf(err).Domain != flow.DomainUser || !strings.Contains(err.Error(), "without a key") {
		t.Error(err)
	}
	j.Stop()
}

// TestTimesThatTopicsRefuse: brokers refuse times that are too far from now, those in an hour by
// themselves. Where a record's event time is one, as that of a window's result may be, it gets the
// time of writing; one that the program gives is its fault.
func TestTimesThatTopicsRefuse(t *testing.T) {
	t.Parallel()
	c := fake(t, 1)
	hour, week := "3600000", "604800000"
	_, err := kadm.NewClient(client(t, c.ListenAddrs())).CreateTopic(t.Context(), 1, 1,
		map[string]*string{"message.timestamp.after.max.ms": &hour, "message.timestamp.before.max.ms": &week}, "out")
	must(t, err)
	now := flow.TimeOf(time.Now())
	day := flow.Span(24 * time.Hour)
	sink := kafka.Sink(c.ListenAddrs(), "out", kafka.ToString())
	staging := &sinktest.Staging{}
	w, err := sink.Writer(&operator.WriterContext{Context: t.Context(), Job: "j", Attempt: 1, Operator: "out", Log: slog.Default(), Metrics: &obs.Operator{}, Staging: staging})
	must(t, err)
	defer w.Close()
	must(t, w.Write(&flow.Batch[string]{Values: []string{"future", "past", "yesterday"}, Times: []flow.Time{now + day, now - 30*day, now - day}}))
	prepared, err := w.Prepare(flow.Barrier{Epoch: 1})
	must(t, err)
	k, err := sink.Committer(&operator.CommitterContext{Job: "j", Attempt: 1, Operator: "out", Log: slog.Default(), Staging: staging})
	must(t, err)
	defer k.Close()
	must(t, k.Commit(t.Context(), 1, [][]byte{prepared}))
	j := sourcetest.Start(t, source(c.ListenAddrs(), []string{"out"}, kafka.EndLatest()), real(), nil)
	j.ReadAll()
	for _, r := range j.Records {
		want := now
		if r.Value == "yesterday" {
			want = now - day
		}
		if d := r.Time - want; d < -flow.Span(time.Minute) || d > flow.Span(time.Minute) {
			t.Errorf("%s has the time %v", r.Value, r.Time)
		}
	}

	given := kafka.Sink(c.ListenAddrs(), "out", func(s string) (kafka.Message, error) {
		return kafka.Message{Value: []byte(s), Time: now + day}, nil
	})
	if err := newWriter(t, given).Write(&flow.Batch[string]{Values: []string{"x"}}); err == nil || flow.FailureOf(err).Domain != flow.DomainUser {
		t.Error(err)
	}
}

// refuse has brokers answer to all records with an error.
func refuse(c *kfake.Cluster, code *kerr.Error) {
	c.ControlKey(int16(kmsg.Produce), func(r kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		return refusal(r.(*kmsg.ProduceRequest), code), nil, true
	})
}

// refusal is the answer that refuses all records of a request.
func refusal(req *kmsg.ProduceRequest, code *kerr.Error) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.ProduceResponse)
	for _, t := range req.Topics {
		to := kmsg.NewProduceResponseTopic()
		to.Topic, to.TopicID = t.Topic, t.TopicID
		for _, p := range t.Partitions {
			at := kmsg.NewProduceResponseTopicPartition()
			at.Partition, at.ErrorCode = p.Partition, code.Code
			to.Partitions = append(to.Partitions, at)
		}
		resp.Topics = append(resp.Topics, to)
	}
	return resp
}

func TestDamagedStagedFile(t *testing.T) {
	t.Parallel()
	b := cluster(t, "out")
	sink := kafka.Sink(b, "out", kafka.ToString())
	for name, damage := range map[string]func([]byte) []byte{
		"bit":   func(b []byte) []byte { b[len(b)/2] ^= 4; return b },
		"magic": func(b []byte) []byte { b[0]++; return b },
		"torn":  func(b []byte) []byte { return b[:len(b)-3] },
		"short": func(b []byte) []byte { return b[:8] },
		"empty": func([]byte) []byte { return nil },
	} {
		for _, unchecked := range []bool{false, true} {
			j := newJob(name)
			j.Staging.Unchecked = unchecked
			must(t, j.Start(t.Context(), sink))
			must(t, j.Write(numbers(0, 1000)...))
			j.Staging.Damage = damage
			if _, err := j.End(t.Context()); err == nil || !strings.Contains(err.Error(), "the staged file is corrupt") || flow.FailureOf(err).Retryable {
				t.Errorf("%s: %v", name, err)
			}
			j.Stop()
		}
	}
	wantRecords(t, b, "out", nil)
}

func fake(t *testing.T, brokers int, topics ...string) *kfake.Cluster {
	t.Helper()
	c, err := kfake.NewCluster(kfake.NumBrokers(brokers), kfake.SeedTopics(2, topics...))
	must(t, err)
	t.Cleanup(c.Close)
	return c
}

// The answer to a request is lost, or is an error, once; the request is done or not.
func TestAnswersLost(t *testing.T) {
	t.Parallel()
	for _, key := range []kmsg.Key{kmsg.Produce, kmsg.EndTxn, kmsg.TxnOffsetCommit, kmsg.AddOffsetsToTxn, kmsg.InitProducerID, kmsg.OffsetFetch, kmsg.AddPartitionsToTxn} {
		t.Run(key.Name(), func(t *testing.T) {
			t.Parallel()
			c := fake(t, 2, "out")
			b := c.ListenAddrs()
			sink := kafka.Sink(b, "out", kafka.ToString())
			j := newJob("job")
			var want []string
			must(t, j.Start(t.Context(), sink))
			for n := range 4 {
				c.ControlKey(int16(key), func(kmsg.Request) (kmsg.Response, error, bool) {
					return nil, errors.New("cut the connection"), true
				})
				values := numbers(10*n, 10*n+10)
				want = append(want, values...)
				must(t, j.Write(values...))
				if _, err := j.End(t.Context()); err != nil {
					t.Logf("epoch %d: %v", n, err)
					must(t, j.Start(t.Context(), sink))
				}
				c.RehashCoordinators()
				if n%2 == 1 {
					must(t, j.Start(t.Context(), sink))
				}
			}
			j.Stop()
			wantRecords(t, b, "out", want)
		})
	}
}

// EndTxn is carried out and its answer lost: it must be found out that it was.
func TestCommitAnswerLost(t *testing.T) {
	t.Parallel()
	c := fake(t, 1, "out")
	b := c.ListenAddrs()
	w := &wire{}
	lose := false
	sink := kafka.Sink(b, "out", kafka.ToString(), kafka.Dialer(w.dial), kafka.Step(func(s string) error {
		if s == "marked" && lose {
			lose = false
			var once sync.Once // a control stays until it has answered
			c.ControlKey(int16(kmsg.EndTxn), func(kmsg.Request) (kmsg.Response, error, bool) {
				once.Do(func() { w.set(false) }) // the request was taken, the way back is cut
				return nil, nil, false
			})
		}
		return nil
	}))
	j := newJob("job")
	must(t, j.Start(t.Context(), sink))
	epoch(t, j, "1", "2")
	lose = true
	epoch(t, j, "3", "4")
	if lose {
		t.Fatal("no answer was lost")
	}
	epoch(t, j, "5")
	j.Stop()
	wantRecords(t, b, "out", numbers(1, 6))
}

// The brokers abort a transaction that takes too long, or fence it off.
func TestTransactionFenced(t *testing.T) {
	t.Parallel()
	b := cluster(t, "out")
	times := 0
	sink := kafka.Sink(b, "out", kafka.ToString(), kafka.Step(func(s string) error {
		if s == "flushed" && times > 0 {
			times--
			other := client(t, b, kgo.TransactionalID("weir-job-out"))
			_, _, err := other.ProducerID(t.Context())
			must(t, err)
		}
		return nil
	}))
	j := newJob("job")
	must(t, j.Start(t.Context(), sink))
	times = 2
	epoch(t, j, "1", "2")
	times = 100
	must(t, j.Write("3"))
	_, err := j.End(t.Context())
	if f := flow.FailureOf(err); err == nil || !f.Retryable || !strings.Contains(err.Error(), "TransactionTimeout") {
		t.Fatal(err)
	}
	times = 0
	must(t, j.Start(t.Context(), sink))
	j.Stop()
	wantRecords(t, b, "out", numbers(1, 4))
}

// TestEpochTooLongForItsTransaction: to start again does not help where each try takes longer than the brokers wait.
func TestEpochTooLongForItsTransaction(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, dial := inBubble(t, "out")
		b := c.ListenAddrs()
		slow := false
		sink := kafka.Sink(b, "out", kafka.ToString(), kafka.Dialer(dial), kafka.TransactionTimeout(time.Minute), kafka.Step(func(s string) error {
			if s == "flushed" && slow {
				time.Sleep(2 * time.Minute) // of the bubble
				_, _, err := client(t, b, kgo.Dialer(dial), kgo.TransactionalID("weir-job-out")).ProducerID(t.Context())
				must(t, err)
			}
			return nil
		}))
		j := newJob("job")
		must(t, j.Start(t.Context(), sink))
		slow = true
		must(t, j.Write("1"))
		if _, err := j.End(t.Context()); err == nil || flow.FailureOf(err).Retryable || !strings.Contains(err.Error(), "set a longer kafka.TransactionTimeout") {
			t.Error(err)
		}
		j.Stop()
	})
}

func TestTopicGoneBeforeCommit(t *testing.T) {
	t.Parallel()
	b := cluster(t, "out")
	adm := kadm.NewClient(client(t, b))
	sink := kafka.Sink(b, "out", kafka.ToString())
	j := newJob("job")
	must(t, j.Start(t.Context(), sink))
	epoch(t, j, "1")
	must(t, j.Write("2"))
	if _, err := adm.DeleteTopic(t.Context(), "out"); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	_, err := j.End(ctx)
	if err == nil || flow.FailureOf(err).Retryable || !errors.Is(err, kerr.UnknownTopicOrPartition) && !errors.Is(err, kafka.ErrUnknown) {
		t.Fatal(err)
	}
	j.Stop()
	if err := j.Start(t.Context(), sink); err == nil {
		t.Fatal("it started without its topic")
	}
	j.Stop()
}

func BenchmarkStaging(b *testing.B) {
	c, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "a"))
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(c.Close)
	sink := kafka.Sink(c.ListenAddrs(), "a", func(v []byte) (kafka.Message, error) { return kafka.Message{Value: v}, nil })
	j := &sinktest.Job[[]byte]{Name: "job", Staging: &sinktest.Staging{}}
	if err := j.Start(b.Context(), sink); err != nil {
		b.Fatal(err)
	}
	defer j.Stop()
	values := make([][]byte, 1024)
	for i := range values {
		values[i] = fmt.Appendf(nil, "%0100d", i)
	}
	b.ReportAllocs()
	for b.Loop() {
		if err := j.Write(values...); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/1024, "ns/record")
}

// TestStartedAnew: a job that is started anew says that its topic has records of before, and one that goes on does not.
func TestStartedAnew(t *testing.T) {
	t.Parallel()
	b := cluster(t, "anew")
	sink := kafka.Sink(b, "anew", kafka.ToString())
	j := newJob("anew")
	for range 2 {
		must(t, j.Start(t.Context(), sink))
		epoch(t, j, "a")
		j.Stop()
	}
	if len(j.Said) > 0 {
		t.Errorf("it says %q", j.Said)
	}
	j.Epoch, j.Prepared = 0, nil
	must(t, j.Start(t.Context(), sink))
	j.Stop()
	if len(j.Said) != 1 || !strings.Contains(j.Said[0], `topic "anew" contains records that this job wrote before`) {
		t.Errorf("it says %q", j.Said)
	}
}
