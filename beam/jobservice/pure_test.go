package jobservice

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	jobpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/jobmanagement_v1"
	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"
	"pgregory.net/rapid"
)

// TestStates prints what becomes of each state by each report and each wish.
func TestStates(t *testing.T) {
	var b strings.Builder
	for from := stopped; from <= updating; from++ {
		fmt.Fprintf(&b, "%v:", from)
		for _, to := range []State{starting, running, done, failed, cancelled} {
			if next := afterReport(from, to); next != from {
				fmt.Fprintf(&b, " %v>%v", to, next)
			}
		}
		for _, to := range []State{cancelling, draining, updating} {
			if next, ok := afterRequest(from, to); !ok {
				fmt.Fprintf(&b, " %v!", to)
			} else if next != from {
				fmt.Fprintf(&b, " %v?%v", to, next)
			}
		}
		b.WriteByte('\n')
	}
	want := `STOPPED: STARTING>STARTING RUNNING>RUNNING DONE>DONE FAILED>FAILED CANCELLED>CANCELLED CANCELLING?CANCELLING DRAINING?DRAINING UPDATING!
RUNNING: STARTING>STARTING DONE>DONE FAILED>FAILED CANCELLED>CANCELLED CANCELLING?CANCELLING DRAINING?DRAINING UPDATING?UPDATING
DONE: UPDATING!
FAILED: UPDATING!
CANCELLED: UPDATING!
UPDATED: UPDATING!
DRAINING: DONE>DRAINED FAILED>FAILED CANCELLED>CANCELLED CANCELLING?CANCELLING UPDATING!
DRAINED: UPDATING!
STARTING: RUNNING>RUNNING DONE>DONE FAILED>FAILED CANCELLED>CANCELLED CANCELLING?CANCELLING DRAINING?DRAINING UPDATING!
CANCELLING: DONE>DONE FAILED>FAILED CANCELLED>CANCELLED UPDATING!
UPDATING: DONE>UPDATED FAILED>FAILED CANCELLED>UPDATED CANCELLING?CANCELLING DRAINING! UPDATING!
`
	if diff := cmp.Diff(want, b.String()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if len(jobpb.JobState_Enum_name) != int(updating)+1 {
		t.Error("Beam has new states")
	}
}

// TestHistory holds a history against a list that is searched from its begin.
func TestHistory(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const most = 2000
		h := newHistory(most)
		var all []event
		at := time.Unix(1000, 0)
		for range rapid.IntRange(1, 200).Draw(t, "events") {
			at = at.Add(time.Second)
			e := event{seq: uint64(len(all) + 1), at: at}
			if rapid.IntRange(0, 9).Draw(t, "what") == 0 {
				e.state = State(rapid.IntRange(1, 11).Draw(t, "state"))
				h.addState(at, e.state)
			} else {
				e.importance = Importance(rapid.IntRange(1, 5).Draw(t, "importance"))
				e.text = strings.Repeat("x", rapid.IntRange(0, most/8).Draw(t, "length"))
				h.addMessage(at, e.importance, e.text)
			}
			all = append(all, e)
			// What is kept is the most important, of that the newest: as long as it fits, but
			// what was once dropped does not come back.
			for kept := func() (n int) {
				for _, e := range all {
					if e.seq > 0 && e.state == 0 {
						n += e.cost()
					}
				}
				return n
			}; kept() > most; {
				worst := -1
				for i, e := range all {
					if e.seq > 0 && e.state == 0 && (worst < 0 || e.importance < all[worst].importance) {
						worst = i
					}
				}
				all[worst].seq = 0
			}
			if h.bytes > most {
				t.Fatalf("%d bytes are kept", h.bytes)
			}
		}
		want := slices.DeleteFunc(slices.Clone(all), func(e event) bool { return e.seq == 0 })
		from := uint64(rapid.IntRange(0, len(all)).Draw(t, "from"))
		want = slices.DeleteFunc(want, func(e event) bool { return e.seq <= from })
		n := rapid.IntRange(1, 300).Draw(t, "n")
		want = want[:min(n, len(want))]
		got := h.since(from, n)
		if !slices.Equal(got, want) {
			t.Fatalf("since(%d, %d) has %v, want %v", from, n, got, want)
		}
	})
	h := newHistory(1 << 10)
	for i := range 10 * maxStates {
		h.addState(time.Unix(int64(i), 0), running)
	}
	if got := h.since(0, 1<<20); len(got) != maxStates || got[maxStates-1].seq != 10*maxStates {
		t.Errorf("%d states are kept", len(got))
	}
	long := "head" + strings.Repeat("é", 1<<20) + "tail"
	h.addMessage(time.Unix(0, 0), 99, long)
	e := h.since(10*maxStates, 1)[0]
	if e.importance != jobpb.JobMessage_JOB_MESSAGE_BASIC || len(e.text) > 300 || !utf8.ValidString(e.text) ||
		!strings.HasPrefix(e.text, "head") || !strings.HasSuffix(e.text, "tail") || !strings.Contains(e.text, "bytes omitted") {
		t.Errorf("a long message becomes %v %q", e.importance, e.text)
	}
	if g := e.gap(3).GetMessageResponse(); g.GetMessageText() != "3 earlier messages were discarded" {
		t.Errorf("a gap is %v", g)
	}
}

func TestOptions(t *testing.T) {
	for _, c := range []struct {
		json string
		want Options
		err  string
	}{
		{`{}`, Options{}, ""},
		{`{"parallelism": 0, "beam:option:parallelism:v1": "8", "beam:option:job_name:v1": "a", "mine": {"x": [1]}}`, Options{Parallelism: 8, Name: "a"}, ""},
		{`{"beam:option:parallelism:v1": -1, "beam:option:sdk_worker_parallelism:v1": 2, "beam:option:streaming:v1": true}`, Options{WorkerParallelism: 2, Streaming: true}, ""},
		{`{"beam:option:experiments:v1": ["a=b", "c"], "beam:option:update:v1": "False"}`, Options{Experiments: []string{"a=b", "c"}}, ""},
		{`{"experiments": "a,b", "parallelism": "", "streaming": "", "job_name": null}`, Options{Experiments: []string{"a", "b"}}, ""},
		{`{"weir_mode": "batch", "weir_epoch_interval": "250ms", "weir_state": "s3://b/k", "weir_savepoint": "p"}`,
			Options{Mode: ModeBatch, EpochInterval: 250 * time.Millisecond, State: "s3://b/k", Savepoint: "p"}, ""},
		{`{"weir_checkpoint_interval": "2s", "weir_epoch_interval": ""}`, Options{EpochInterval: 2 * time.Second}, ""},
		{`{"weir_checkpoint_interval": "", "weir_epoch_interval": "3s"}`, Options{EpochInterval: 3 * time.Second}, ""},
		{`{"weir_epoch_interval": 500}`, Options{EpochInterval: 500 * time.Millisecond}, ""},
		{`{"beam:option:go_options:v1": {"options": {"weir_mode": "streaming", "parallelism": "lots"}}}`, Options{Mode: ModeStreaming}, ""},
		{`{"beam:option:go_options:v1": {"options": {"weir_mod": "streaming"}}}`, Options{}, `no pipeline option "weir_mod"`},
		{`{"beam:option:weir_epochs:v1": 1}`, Options{}, `no pipeline option "weir_epochs"`},
		{`{"weir_mode": "fast"}`, Options{}, `weir_mode: "fast" is not one of`},
		{`{"weir_mode": [1]}`, Options{}, "weir_mode: it is not a string, but a list"},
		{`{"weir_epoch_interval": "-1s"}`, Options{}, "not between"},
		{`{"weir_epoch_interval": "soon"}`, Options{}, "neither a duration such as 1s"},
		{`{"weir_epoch_interval": 1e300}`, Options{}, "neither a duration such as 1s"},
		{`{"parallelism": 1.5}`, Options{}, "not a whole number"},
		{`{"parallelism": 40000}`, Options{}, "not a whole number up to 32768"},
		{`{"parallelism": {}}`, Options{}, "not a number, but a struct"},
		{`{"streaming": 1}`, Options{}, "neither true nor false, but a number"},
		{`{"streaming": "yes"}`, Options{}, "neither true nor false"},
		{`{"experiments": [{}]}`, Options{}, "experiments: it is not a string"},
		{`{"update": true, "weir_savepoint": "s"}`, Options{}, "use only one"},
	} {
		raw := new(structpb.Struct)
		if err := protojson.Unmarshal([]byte(c.json), raw); err != nil {
			t.Fatal(err)
		}
		got, err := ParseOptions(raw)
		if c.err != "" {
			if err == nil || !strings.Contains(err.Error(), c.err) {
				t.Errorf("%s: %v, want %q", c.json, err, c.err)
			}
			continue
		}
		if c.want.Mode == "" {
			c.want.Mode = ModeAuto
		}
		if diff := cmp.Diff(c.want, got); diff != "" || err != nil {
			t.Errorf("%s: %v (-want +got):\n%s", c.json, err, diff)
		}
	}
	w := serve(t, Config{})
	r, err := w.JobServiceClient.DescribePipelineOptions(within(t), &jobpb.DescribePipelineOptionsRequest{})
	if err != nil || len(r.GetOptions()) != len(options) {
		t.Fatal(r, err)
	}
	for _, o := range r.GetOptions() {
		// Each default is a value that the option takes.
		if _, err := ParseOptions(fields(t, map[string]any{o.GetName(): o.GetDefaultValue()})); err != nil || o.GetDescription() == "" || o.GetGroup() == "" {
			t.Errorf("%v: %v", o, err)
		}
	}
}

// FuzzOptions has any struct as options. What is taken is within its bounds.
func FuzzOptions(f *testing.F) {
	for _, text := range []string{`{"weir_mode": "batch", "parallelism": 3}`, `{"beam:option:weir_epoch_interval:v1": "1s"}`, `{"experiments": [1, true]}`} {
		raw := new(structpb.Struct)
		if err := protojson.Unmarshal([]byte(text), raw); err != nil {
			f.Fatal(err)
		}
		b, err := proto.Marshal(raw)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		raw := new(structpb.Struct)
		if proto.Unmarshal(b, raw) != nil {
			return
		}
		o, err := ParseOptions(raw)
		if err != nil {
			return
		}
		if o.Parallelism < 0 || o.Parallelism > maxParallelism || o.WorkerParallelism < 0 || o.WorkerParallelism > maxParallelism ||
			o.EpochInterval < 0 || o.EpochInterval > 24*time.Hour || o.Mode != ModeAuto && o.Mode != ModeBatch && o.Mode != ModeStreaming ||
			len(o.Savepoint) > 4096 || len(o.State) > 4096 || len(o.Name) > 4096 {
			t.Errorf("options %v", o)
		}
	})
}

// FuzzID has any name: ids are fit for paths and for a cluster's names of jobs.
func FuzzID(f *testing.F) {
	for _, s := range []string{"", "Word Count", "../../x", "9 lives", "é\xff", strings.Repeat("long name ", 100)} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, name string) {
		id := newID(name)
		if len(id) > 64 || id[0] < 'a' || id[0] > 'z' || strings.Trim(id, "abcdefghijklmnopqrstuvwxyz0123456789-") != "" || strings.Contains(id, "--") {
			t.Errorf("%q becomes the id %q", name, id)
		}
		if newID(name) == id {
			t.Errorf("two jobs have the id %q", id)
		}
	})
}
