package stage

import (
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/translate"
	"github.com/weirflow/weir/beam/window"
	"github.com/weirflow/weir/internal/base/spillfile"
	"github.com/weirflow/weir/operator"
)

// Spilled output is read back in order. Its file is removed then, or when the attempt is abandoned. If
// the file cannot be read, the attempt fails.
func TestAside(t *testing.T) {
	in := pairs(t, global)
	st, err := window.Compile(global)
	if err != nil {
		t.Fatal(err)
	}
	fs := vfs.NewMem()
	opt := &Options{}
	opt.EnsureDefaults()
	for _, how := range []string{"read", "given up", "broken"} {
		o := newStage(&stageSpec{opt: opt, step: &translate.Step{Name: "stage", Outputs: []string{"out"}}, coders: []*coder.Coder{in.Windowed}})
		o.Context = opContext(t)
		o.Batch = operator.Batch{FS: fs, Dir: "work"}
		y := &bundleAttempt{o: o, spec: o.stageSpec}
		y.spill.file.Dir = spillfile.Dir{FS: fs, Path: "work"}
		s := &shard{t: y, chunkers: []chunker{{coder: in.Windowed}}}
		o.open = &bundle{spec: o.stageSpec, attempt: y}
		var events []event
		for _, v := range []string{"a", "b", "c"} {
			at, err := y.spill.file.Append(element(st, 0, "k", v))
			if err != nil {
				t.Fatal(err)
			}
			events = append(events, event{shard: s, spilled: at})
		}
		y.putBack(events[1:])
		y.putBack(events[:1])
		got := ""
		switch how {
		case "given up":
			err = y.abandon(nil)
		case "broken":
			other := spillfile.File{Dir: y.spill.file.Dir}
			if y.mu.queue[1].spilled, err = other.Append([]byte("a block of another file")); err != nil {
				t.Fatal(err)
			}
			fallthrough
		default:
			err = o.drain()
			for _, k := range o.open.buffered {
				got += string(k.chunk.Data[len(k.chunk.Data)-1:])
			}
		}
		if want := map[string]string{"read": "abc", "broken": "a"}[how]; err != nil || got != want || (y.err != nil) != (how == "broken") {
			t.Errorf("%s: %q, %v, %v", how, got, err, y.err)
		}
		if left, err := fs.List("work"); err != nil || len(left) > 0 {
			t.Errorf("%s: %s is left, %v", how, strings.Join(left, " "), err)
		}
	}
}
