package metamorphic

import (
	"cmp"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/internal/test/kit/overlay"
	"github.com/weirflow/weir/internal/test/program"
)

// plant is a bug: text of a file that is replaced.
type plant struct {
	name string
	file string // from the module's root
	// edits are pairs of old and new text. Each old one must be in the file.
	edits []string
	// more is put at the file's end.
	more string
	// by is the test that is to find it; TestSameResult where it is "".
	by string
}

// rare lets a planted bug happen once in 10^5 records that are routed, in the
// whole process.
const rare = `
var plantedCount atomic.Int64

func plantedNow(n int) bool {
	now := plantedCount.Add(int64(n))
	return now/100_000 != (now-int64(n))/100_000
}
`

// rarely is rare with a function that changes batches.
func rarely(change string) string {
	return rare + `
func (r *Router) planted(b *flow.Rows) *flow.Rows {
	if !plantedNow(b.Values.Len) {
		return b
	}
	l, n := r.layout, b.Values.Len
	c := &flow.Rows{Times: slices.Clone(b.Times)}
	l.Grow(&c.Values, n+1) // one more may come
	l.Copy(c.Values.Data, b.Values.Data, n)
	c.Values.Len = n
	timed := len(c.Times) > 0
` + change + `
	return c
}
`
}

// routed are the edits that make a router pass its batches through planted.
var routed = []string{"\t\"reflect\"\n", "\t\"reflect\"\n\t\"slices\"\n\t\"sync/atomic\"\n", "return r.route(b)", "return r.route(r.planted(b))"}

const collected = "if buf != nil && buf.Values.Len > 0 {\n\t\t\tif err := r.push(i)"

var plants = []plant{
	{"an exchange drops one record in 10^5", "shuffle/router.go", routed, rarely(`
	l.Copy(c.Values.Data, l.At(c.Values.Data, 1), n-1)
	c.Values.Len--
	if timed {
		c.Times = c.Times[1:]
	}`), ""},
	{"an exchange doubles one record in 10^5", "shuffle/router.go", routed, rarely(`
	l.Set(l.At(c.Values.Data, n), l.At(c.Values.Data, n-1))
	c.Values.Len++
	if timed {
		c.Times = append(c.Times, c.Times[len(c.Times)-1])
	}`), ""},
	{"an exchange swaps two neighbours in 10^5", "shuffle/router.go", routed, rarely(`
	if n > 1 {
		l.Set(c.Values.Data, l.At(b.Values.Data, 1))
		l.Set(l.At(c.Values.Data, 1), b.Values.Data)
		if timed {
			c.Times[0], c.Times[1] = c.Times[1], c.Times[0]
		}
	}`), ""},
	{"one record in 10^5 goes to another partition", "shuffle/divide.go", []string{"\t\"slices\"\n", "\t\"slices\"\n\t\"sync/atomic\"\n",
		"t := targets[groupOf(h, groups, inverse)]\n", "t := targets[groupOf(h, groups, inverse)]\nif plantedNow(1) { t = (t + 1) % int32(len(ends)) }\n"}, rare, ""},
	{"a watermark overtakes what is collected", "shuffle/router.go",
		[]string{collected, strings.Replace(collected, "> 0", "> 0 && c.Kind != flow.ControlWatermark", 1)}, "", ""},
	{"a barrier overtakes what is collected", "shuffle/router.go",
		[]string{collected, strings.Replace(collected, "> 0", "> 0 && c.Kind != flow.ControlBarrier", 1)}, "", ""},
	{"watermarks are those of another channel", "runtime/task/control.go",
		[]string{"t.frontierOf(g).Watermark(i, c.Time)", "t.frontierOf(g).Watermark(t.channels-1-i, c.Time)"}, "", ""},
	{"barriers are not aligned", "checkpoint/aligner.go", []string{"if a.missing > 0 {", "if false {"}, "", ""},
	{"a broadcast misses a partition", "shuffle/router.go",
		[]string{"for _, i := range own {\n\t\t\tif err := r.copyTo(i, b", "for _, i := range own[:max(1, len(own)-1)] {\n\t\t\tif err := r.copyTo(i, b"}, "", ""},
	{"a slice expires before its last window", "sql/exec/aggregate/slice_close.go",
		[]string{"nextStart := o.grid.start(next)", "nextStart := o.grid.start(next) + 1"}, "", "TestSameResultOfSQL"},
	{"a checkpoint lacks the buffered rows of an interval join", "sql/exec/join/interval_buffer.go",
		[]string{"if b.Kind != flow.BarrierFlush {", "if false {"}, "", "TestSurvivesWithRowFiles"},
	{"a timer cannot be taken back", "operator/process.go", []string{"c.timers.event.Delete(c.Hash, c.Key, struct{}{}, at)", ""}, "", ""},
	{"what was prepared last is not committed when the job goes on", "scheduler/restore.go",
		[]string{"if err := c.publish(res.Committables); err != nil {", `if n := len(res.Committables); n > 0 {
			last := &res.Committables[n-1]
			last.Committables = last.Committables[:len(last.Committables)-1]
		}
		if err := c.publish(res.Committables); err != nil {`}, "", "TestSurvives"},
	{"an epoch is published before it is committed, and so twice", "scheduler/commits.go",
		[]string{"\tvar m *checkpoint.Manifest\n\tif c.s.opt.Storage != nil {", `	var m *checkpoint.Manifest
	if err := c.publish(e.Operators); err != nil {
		return nil, err
	}
	if c.s.opt.Storage != nil {`}, "", "TestSurvives"},
	{"a snapshot leaves out records that an epoch has overtaken", "runtime/task/overtake.go",
		[]string{"if in.Records == 0 {", "if in.Records == 0 || f.epoch%3 == 0 {"}, "", "TestSurvives"},
	{"records that an epoch has overtaken are not replayed", "runtime/task/replay.go",
		[]string{"data[at:at+n:at+n], keep)", "data[at:at:at], keep)"}, "", "TestSurvives"},
	{"a checkpoint lacks the last file of its changelog", "state/lsm/snapshot.go",
		[]string{"range z.log {", "range z.log[:max(len(z.log)-1, 1)] {"}, "", "TestSurvives"},
	{"a merge of the changelog keeps an old value", "state/lsm/changelog_merge.go", []string{"copy(old, value)", ""}, "", "TestSurvives"},
	{"a checkpoint lacks the latest rows of a join", "state/rows/snapshot.go",
		[]string{"all[i].Usage = s.Usage", "all[i].Usage = s.Usage\nif i == len(all)-1 { return all[:i] }"}, "", "TestSurvivesWithRowFiles"},
	{"a split is silent while others are read", "operator/source_silence.go",
		[]string{"s.previous = s.got.Split", "s.previous, s.empty = s.got.Split, now"}, "", ""},
	{"event time stands still when all are idle", "flow/frontier.go", []string{"least = greatest", "return false"}, "", ""},
	{"a source that has not found all yet is idle", "scheduler/sources.go",
		[]string{"src.discoveredOnce = src.discoveredOnce || !d.Partial", "src.discoveredOnce = true"}, "", ""},
	{"which records of a split are late depends on how they are read", "operator/source.go",
		[]string{"sp.generator.Observe(times[i : i+1])", "sp.generator.Observe(times)"}, "", ""},
	{"a restart forgets how far splits have come", "operator/source.go",
		[]string{"at.watermark = sp.Reached", ""}, "", "TestSurvives"},
	{"a changed program begins anew where it stands elsewhere", "scheduler/resume.go",
		[]string{"o.Anew, err = graph.Compare(last, plan.Graph, m.Keeps(), allowDropped)", "o.Anew, _ = graph.Compare(last, plan.Graph, m.Keeps(), true)",
			"err == nil && !allowDropped", "false", "res, allowDropped)", "res, true)"},
		"", "TestSurvives"},
}

var foundAt = regexp.MustCompile(`found at seed \d+ of \d+, after \d+ records`)

// TestPlantedBugs puts bugs into the engine, one at a time, and wants TestSameResult
// or TestSurvives to find each. That takes a build each, so that it is done where
// WEIR_METAMORPHIC_PLANTS is set: to a number for the first so many, or to "all".
// Where it is not, it only sees that the bugs can still be planted.
func TestPlantedBugs(t *testing.T) {
	wanted := 0
	switch s := os.Getenv("WEIR_METAMORPHIC_PLANTS"); s {
	case "":
	case "all":
		wanted = len(plants)
	default:
		var err error
		if wanted, err = strconv.Atoi(s); err != nil {
			t.Fatalf("WEIR_METAMORPHIC_PLANTS=%q: want a number or \"all\"", s)
		}
	}
	root, err := filepath.Abs("../../../..")
	if err != nil {
		t.Fatal(err)
	}
	for i, p := range plants {
		t.Run(p.name, func(t *testing.T) {
			overlay := p.overlay(t, root)
			if i >= wanted {
				return
			}
			start := time.Now()
			cmd := program.Go(t.Context(), "test", "-overlay", overlay, "-count=1", "-v",
				"-run", "^"+cmp.Or(p.by, "TestSameResult")+"$", ".", "-rapid.shrinktime=1s")
			cmd.Env = append(os.Environ(), "WEIR_CHAOS_SEEDS=200")
			out, err := cmd.CombinedOutput()
			var exit *exec.ExitError
			where := foundAt.Find(out)
			if !errors.As(err, &exit) || where == nil {
				t.Fatalf("not found: %v\n%s", err, out[max(0, len(out)-4000):])
			}
			t.Logf("%s; %v with the build", where, time.Since(start).Round(100*time.Millisecond))
		})
	}
}

// overlay writes the patched file and the map that go build takes.
func (p plant) overlay(t *testing.T, root string) string {
	return overlay.Write(t, filepath.Join(root, filepath.FromSlash(p.file)), p.edits, p.more)
}
