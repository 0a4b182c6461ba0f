package stage

import (
	"bytes"
	"strings"
	"testing"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/translate"
	"github.com/weirflow/weir/beam/urn"
	"github.com/weirflow/weir/beam/window"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/state/memory"
)

// grouped is what a group of pairs puts out.
func grouped(t *testing.T) *translate.Collection {
	t.Helper()
	w := coder.NewWire(nil)
	b := w.Add("bytes", urn.CoderBytes)
	id, err := w.Windowed(w.Add("group", urn.CoderKV, b, w.Add("values", urn.CoderIterable, b)), w.Add("global", urn.CoderGlobalWindow))
	if err != nil {
		t.Fatal(err)
	}
	c := &translate.Collection{ID: "groups", Name: "groups", Windowing: global}
	if c.Windowed, err = w.Coder(id); err != nil {
		t.Fatal(err)
	}
	c.Value = c.Windowed.Part(0)
	return c
}

// A large group goes without its values, streamed or sorted. A worker gets them page by page, as
// often as it asks; who cannot ask gets the group whole. Nothing is left of it in the end.
func TestLargeGroups(t *testing.T) {
	in, out := pairs(t, global), grouped(t)
	st, err := window.Compile(global)
	if err != nil {
		t.Fatal(err)
	}
	opt := &Options{}
	opt.EnsureDefaults()
	g := &groupSpec{opt: opt, step: &translate.Step{Name: "group"}, from: in, strategy: st, lazyGroups: true}
	for _, o := range []operator.Operator{newGrouper(g), newSorter(g)} {
		var came []Chunk
		open(t, o, memory.New(memory.Options{}), func(c Chunk) { came = append(came, c) })
		const many = 500
		value := strings.Repeat("v", 7000)
		for i := range many + 2 {
			key := "large"
			if i >= many {
				key = "small"
			}
			e := element(st, 0, key, value)
			k, err := firstKeyed(in.Windowed, "in", string(e))
			if err == nil {
				err = o.Inlet(0).(operator.Receiver[Keyed]).Receive(&flow.Batch[Keyed]{Values: []Keyed{k}})
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		if _, err := o.Watermark(flow.MaxTime); err != nil {
			t.Fatal(err)
		}
		if err := o.Close(); err != nil {
			t.Fatal(err)
		}
		want := bytes.Repeat(coder.AppendBytes(nil, []byte(value)), many)

		fs := vfs.NewMem()
		s := newStage(&stageSpec{opt: opt, step: &translate.Step{Name: "stage"}, from: out, lazyGroups: true})
		s.Context = opContext(t)
		s.Batch = operator.Batch{FS: fs, Dir: "work"}
		whole := &groupAssembler{from: out, limit: opt.Group}
		var joined []Chunk
		open(t, whole, nil, func(c Chunk) { joined = append(joined, c) })
		name := ""
		for _, c := range came {
			if len(c.Data) > groupInline+2*responseBytes {
				t.Errorf("%T: a chunk of %d bytes", o, len(c.Data))
			}
			if err := whole.Receive(&flow.Batch[Chunk]{Values: []Chunk{c}}); err != nil {
				t.Fatal(err)
			}
			switch {
			case c.Values:
				if err := s.largeGroups.store(c); err != nil {
					t.Fatal(err)
				}
			case c.Rest != "":
				name = c.Rest
				s.largeGroups.used = append(s.largeGroups.used, name)
			}
		}
		for range 2 {
			var got, token []byte
			for more := true; more; more = len(token) > 0 {
				data, next, err := s.largeGroups.page(name, &fnpb.StateGetRequest{ContinuationToken: token})
				if err != nil {
					t.Fatal(err)
				}
				got, token = append(got, data...), next
			}
			if !bytes.Equal(got, want) {
				t.Errorf("%T: %d bytes of %d", o, len(got), len(want))
			}
		}
		if _, _, err := s.largeGroups.page("another", &fnpb.StateGetRequest{}); err == nil {
			t.Error("a group that is not there is read")
		}
		if err := s.largeGroups.end(nil); err != nil {
			t.Fatal(err)
		}
		if left, err := fs.List("work"); err != nil || len(left) > 0 {
			t.Errorf("%T: %v is left, %v", o, left, err)
		}
		found := 0
		for _, c := range joined {
			for data := c.Data; len(data) > 0; {
				n, err := out.Windowed.Skip(data)
				if err != nil {
					t.Fatal(err)
				}
				if n > len(want) && bytes.HasSuffix(data[:n], want) {
					found++
				}
				data = data[n:]
			}
		}
		if found != 1 {
			t.Errorf("%T: the large group is there %d times whole", o, found)
		}
	}
}
