package stream_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/connector/collect/sourcetest"
	"github.com/weirflow/weir/connector/stream"
	"github.com/weirflow/weir/internal/test/kit/streamtest"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/batch"
)

// valueBytes exceeds what a manifest has inline, and all that a test's requests have apart from records.
const valueBytes = 100_000

func large(first, count int) (values []string) {
	for i := range count {
		values = append(values, fmt.Sprintf("%-*.4d", valueBytes, first+i))
	}
	return values
}

// startSpread has three brokers, and the stream s with a partition on each.
func startSpread(t *testing.T, access streamtest.Access) (rig, *streamtest.Cluster, streamlog.Stream) {
	c := streamtest.StartCluster(t, 3, access)
	r := rig{c.Server, t}
	return r, c, r.create(3)
}

// wantTraffic checks how many large values a route of each broker has carried since the previous check.
func wantTraffic(t *testing.T, c *streamtest.Cluster, route string, want ...int64) {
	t.Helper()
	var got []int64
	for _, b := range c.Brokers {
		got = append(got, b.Traffic(route).Swap(0)/valueBytes)
	}
	if !slices.Equal(got, want) {
		t.Errorf("the route %s of the brokers has carried %v values, want %v", route, got, want)
	}
}

func (r rig) wantValues(got []string, count int) {
	r.t.Helper()
	if !slices.Equal(slices.Sorted(slices.Values(got)), large(0, count)) {
		r.t.Fatalf("got %.4q, want each of the first %d values once", got, count)
	}
}

func (r rig) writeToEach(st streamlog.Stream, first int) {
	for p := range st.Partitions {
		r.write(st, p, large(first+int(p), 1)...)
	}
}

func TestJobExchangesBytesWithLeaders(t *testing.T) {
	r, c, st := startSpread(t, streamtest.Direct)
	for i := range 20 { // Each sink needs two rounds.
		r.writeToEach(st, 3*i)
	}
	p := sdk.New("copy")
	input := sdk.Read(p, r.source("s", stream.SourceOptions{Bounded: true}))
	sdk.Write(input, r.sink("left"))
	sdk.Write(input, r.sink("right"))
	r.must(run.Run(t.Context(), p, run.Options{Parallelism: 1}))
	wantTraffic(t, c, "leader-read", 20, 20, 20)
	wantTraffic(t, c, "read", 0, 0, 0)
	wantTraffic(t, c, "commit", 0, 0, 0)
	stored := make([]int64, 3)
	var times []int64
	for _, name := range []string{"left", "right"} {
		r.wantValues(r.read(name, stream.SourceOptions{}), 60)
		output, err := r.Log().Stream(name)
		r.must(err)
		for i, status := range r.Log().DescribeStream(t.Context(), output) {
			stored[r.Log().Leaders(name)[i].Shard] += status.End
		}
		times = append(times, r.Log().Sinks(output)[0].Time)
	}
	wantTraffic(t, c, "upload", stored...)
	if times[0] != times[1] || slices.Contains(stored, 0) {
		t.Errorf("the sinks have committed at the times %v, and the brokers have %v values", times, stored)
	}
}

func TestSourceFollowsLeaders(t *testing.T) {
	r, c, st := startSpread(t, streamtest.Direct)
	r.writeToEach(st, 0)
	j := sourcetest.Start(t, r.source("s", stream.SourceOptions{}), sourcetest.Options{Real: true}, nil)
	j.Read(3)

	c.Stop(streamlog.Root) // The other partitions do not depend on it.
	var b batch.Builder
	b.Add(&batch.Record{Value: []byte(large(3, 1)[0])})
	_, err := c.Shards.Log(1).Append(t.Context(), streamlog.Partition{Stream: "s", Index: 1}, b.Finish(batch.NoProducer))
	r.must(err)
	j.Read(4)
	c.Start(streamlog.Root)

	c.Stop(2)
	c.Start(2)
	c.Move("s", 0, 2)
	c.Move("s", 1, 2)
	// A request that has fallen back on the root meanwhile still returns its records from there.
	for written := 4; ; written += 3 {
		c.Brokers[2].Traffic("leader-read").Store(0)
		r.writeToEach(st, written)
		j.Read(written + 3)
		r.wantValues(j.Values(), written+3)
		if c.Brokers[2].Traffic("leader-read").Load() >= 3*valueBytes {
			break
		}
		if written > 100 {
			t.Fatal("the source does not read from the new leader")
		}
	}
}

func TestOutputSurvivesItsUploads(t *testing.T) {
	r, c, _ := startSpread(t, streamtest.Direct)
	j := r.startJob()
	errKilled := errors.New("killed")
	restart := func(shard streamlog.Shard) func() error {
		return func() error {
			c.Stop(shard)
			c.Start(shard)
			return nil
		}
	}
	written := 0
	for _, step := range []struct {
		name    string
		fault   func() error
		relayed int64
	}{
		{"failover", restart(2), 9},
		{"failover of the root", restart(streamlog.Root), 9},
		{"move", func() error { c.Move("s", 1, 2); return nil }, 9},
		{"outdated leaders", nil, 0},
		{"restart of the job", func() error { return errKilled }, 0},
		{"checkpoint of release 0.3.0", func() (err error) {
			var fields map[string]msgpack.RawMessage
			r.must(msgpack.Unmarshal(j.Prepared[0], &fields))
			delete(fields, "upload")
			j.Prepared[0], err = msgpack.Marshal(fields)
			r.must(err)
			return errKilled
		}, 9},
	} {
		t.Log(step.name)
		j.BeforeCommit = step.fault
		err := r.checkpoint(j, large(written, 9)...)
		if errors.Is(err, errKilled) {
			r.wantValues(r.read("s", stream.SourceOptions{}), written)
			err = j.Start(t.Context(), r.sink("s"))
		}
		r.must(err)
		written += 9
		r.wantValues(r.read("s", stream.SourceOptions{}), written)
		if got := c.Brokers[0].Traffic("commit").Swap(0) / valueBytes; min(got, 9) != step.relayed {
			t.Errorf("the commits have carried %d values, want %d", got, step.relayed)
		}
	}
}

func TestSinkSurvivesAcrossBrokers(t *testing.T) {
	r, c, _ := startSpread(t, streamtest.Direct)
	var requests atomic.Int64
	r.LoseResponse.Store(new(func(q *http.Request) bool { return q.Method == http.MethodPost && requests.Add(1)%23 == 0 }))
	record := func(n int) string {
		if n%17 == 0 {
			c.Move("s", int32(n%3), streamlog.Shard(n/3%3))
		}
		return fmt.Sprintf("%*d", n%3/2*17_000, n)
	}
	sinktest.Survive(t, r.sink("s"), 1, record, r.count)
}

// A broker's address may lead to something else where a program runs.
func TestUnreachableBrokerGetsNoToken(t *testing.T) {
	r, c, st := startSpread(t, streamtest.WithToken)
	t.Setenv(stream.CredentialsEnv, c.Token)
	stranger := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if q.Header.Get("Authorization") != "" || q.ContentLength != 0 {
			t.Errorf("another cluster has received a token or records at %s", q.URL)
		}
		fmt.Fprint(w, `{"agent": "stranger"}`)
	}))
	t.Cleanup(stranger.Close)
	c.Brokers[2].Advertise.Store(&stranger.URL)
	r.writeToEach(st, 0)
	var log bytes.Buffer
	j := sourcetest.Start(t, r.source("s", stream.SourceOptions{Bounded: true}), sourcetest.Options{Real: true, Log: slog.New(slog.NewTextHandler(&log, nil))}, nil)
	j.ReadAll()
	j.Close()
	r.wantValues(j.Values(), 3)
	wantTraffic(t, c, "leader-read", 1, 1, 0)
	wantTraffic(t, c, "read", 1, 0, 0)
	if strings.Count(log.String(), "a broker cannot be reached") != 1 || !strings.Contains(log.String(), "broker=broker-2") {
		t.Errorf("the log is %q", &log)
	}
	r.must(r.checkpoint(r.startJob(), large(3, 9)...))
	wantTraffic(t, c, "commit", 9, 0, 0)
	r.wantValues(r.read("s", stream.SourceOptions{}), 12)
}

// The SQL server uses only its own agent. Without the route for the leaders, a program behaves as one of release 0.3.0.
func TestProgramsThatUseOneAgent(t *testing.T) {
	for route, access := range map[string]streamtest.Access{"leader-read": streamtest.Relayed, "read": streamtest.RootOnly} {
		r, c, st := startSpread(t, access)
		r.writeToEach(st, 0)
		j := sourcetest.Start(t, r.source("s", stream.SourceOptions{}), sourcetest.Options{Real: true}, nil)
		j.Read(3)
		c.Move("s", 1, 2)
		r.must(r.checkpoint(r.startJob(), large(3, 9)...))
		j.Read(12)
		j.Close()
		r.wantValues(j.Values(), 12)
		wantTraffic(t, c, "upload", 0, 0, 0)
		if c.Brokers[0].Traffic(route).Load() < 3*valueBytes || c.Brokers[2].Traffic(route).Load() > 0 {
			t.Errorf("the source has not used the route %s of its own agent alone", route)
		}

		holder, err := stream.NewHolder(stream.Connection{Address: r.URL})
		r.must(err)
		found, err := holder.Cursor("s", "").Append(t.Context(), nil, 1, 0, 1, false)
		r.must(errors.Join(err, holder.Close()))
		r.expect([]string{string(found[0].Value[:4])}, "0001")
	}
}
