package metric

import (
	"errors"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/apache/beam/sdks/v2/go/pkg/beam/core/runtime/metricsx"
	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/weirflow/weir/beam/urn"
)

// types are all that can be read.
var types = []string{
	urn.TypeSumInt64, urn.TypeSumDouble, urn.TypeDistributionInt64, urn.TypeDistributionDouble,
	urn.TypeLatestInt64, urn.TypeLatestDouble, urn.TypeTopNInt64, urn.TypeTopNDouble,
	urn.TypeBottomNInt64, urn.TypeBottomNDouble, urn.TypeProgress, urn.TypeSetString,
	urn.TypeBoundedTrie, urn.TypeHistogram,
}

// draw makes a value. Doubles are whole numbers, whose sums are exact.
func draw(t *rapid.T, typ string) Value {
	i := func() int64 { return rapid.Int64Range(-1<<40, 1<<40).Draw(t, "i") }
	f := func() float64 { return float64(i()) }
	switch typ {
	case urn.TypeSumInt64:
		return Sum[int64]{i()}
	case urn.TypeSumDouble:
		return Sum[float64]{f()}
	case urn.TypeDistributionInt64:
		return Distribution[int64]{rapid.Int64Range(1, 9).Draw(t, "count"), i(), i(), i()}
	case urn.TypeDistributionDouble:
		return Distribution[float64]{rapid.Int64Range(1, 9).Draw(t, "count"), f(), f(), f()}
	case urn.TypeLatestInt64:
		return Latest[int64]{rapid.Int64Range(0, 3).Draw(t, "at"), i()}
	case urn.TypeLatestDouble:
		return Latest[float64]{rapid.Int64Range(0, 3).Draw(t, "at"), f()}
	case urn.TypeTopNInt64, urn.TypeBottomNInt64:
		return newExtremes(typ == urn.TypeTopNInt64, rapid.SliceOfN(rapid.Int64(), 3, 3).Draw(t, "list"))
	case urn.TypeTopNDouble, urn.TypeBottomNDouble:
		return newExtremes(typ == urn.TypeTopNDouble, []float64{f(), f(), f()})
	case urn.TypeProgress:
		return Progress{[]float64{f(), f()}}
	case urn.TypeSetString:
		return newStrings(rapid.SliceOfN(rapid.StringMatching("[ab]{0,3}"), 0, 5).Draw(t, "set"))
	case urn.TypeBoundedTrie:
		r := Trie{bound: 50}
		for range rapid.IntRange(0, 4).Draw(t, "paths") {
			path := rapid.SliceOfN(rapid.SampledFrom([]string{"a", "b", "c"}), 1, 4).Draw(t, "path")
			r = add(t, r, path...)
		}
		return r
	case urn.TypeHistogram:
		return Histogram{&pipepb.HistogramValue{Count: proto.Int64(3), BucketCounts: rapid.SliceOfN(rapid.Int64Range(0, 9), 0, 4).Draw(t, "buckets")}}
	}
	t.Fatal(typ)
	return nil
}

// add puts a path into a trie, as a worker would that reports only this one.
func add(t interface{ Fatal(...any) }, to Trie, path ...string) Trie {
	payload, err := proto.Marshal(&pipepb.BoundedTrie{Bound: int32(to.bound), Singleton: path})
	if err != nil {
		t.Fatal(err)
	}
	v, err := Decode(urn.TypeBoundedTrie, payload)
	if err != nil {
		t.Fatal(err)
	}
	r, err := Merge(to, v)
	if err != nil {
		t.Fatal(err)
	}
	return r.(Trie)
}

func encode(t interface{ Fatal(...any) }, v Value) []byte {
	b, err := Encode(v)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// What is written is read, and merging does not depend on order or grouping.
func TestValues(t *testing.T) {
	for _, typ := range types {
		t.Run(typ, rapid.MakeCheck(func(t *rapid.T) {
			a, b, c := draw(t, typ), draw(t, typ), draw(t, typ)
			if a.Type() != typ {
				t.Fatalf("%T is of %s", a, a.Type())
			}
			back, err := Decode(typ, encode(t, a))
			if err != nil {
				t.Fatal(err)
			}
			if !slices.Equal(encode(t, a), encode(t, back)) {
				t.Fatalf("%v was read as %v", a, back)
			}
			merge := func(a, b Value) Value {
				before := encode(t, a)
				r, err := Merge(a, b)
				if err != nil {
					t.Fatal(err)
				}
				if !slices.Equal(before, encode(t, a)) {
					t.Fatal("merging has changed a value")
				}
				return r
			}
			left, right := merge(merge(a, b), c), merge(a, merge(b, c))
			if !slices.Equal(encode(t, left), encode(t, right)) {
				t.Fatalf("grouping: %v and %v", left, right)
			}
			if typ == urn.TypeProgress {
				return
			}
			if x, y := merge(a, b), merge(b, a); !slices.Equal(encode(t, x), encode(t, y)) {
				t.Fatalf("order: %v and %v", x, y)
			}
		}))
	}
}

// The payloads are those of Beam's own SDK.
func TestEncoding(t *testing.T) {
	sum, _ := metricsx.Int64Counter(-5)
	dist, _ := metricsx.Int64Distribution(2, 300, -1, 301)
	for _, c := range []struct {
		typ     string
		payload string
		want    Value
	}{
		{urn.TypeSumInt64, string(sum), Sum[int64]{-5}},
		{urn.TypeSumDouble, "\x3f\xf8\x00\x00\x00\x00\x00\x00", Sum[float64]{1.5}},
		{urn.TypeDistributionInt64, string(dist), Distribution[int64]{2, 300, -1, 301}},
		{urn.TypeLatestInt64, "\x01\x02", Latest[int64]{1, 2}},
		{urn.TypeTopNInt64, "\x00\x00\x00\x02\x01\x03", Extremes[int64]{true, []int64{3, 1}}},
		{urn.TypeBottomNInt64, "\xff\xff\xff\xff\x01\x07\x02\x03\x01\x00", Extremes[int64]{false, []int64{1, 3, 7}}},
		{urn.TypeSetString, "\x00\x00\x00\x03\x01b\x00\x01b", Strings{[]string{"", "b"}}},
	} {
		got, err := Decode(c.typ, []byte(c.payload))
		if err != nil {
			t.Errorf("%s: %v", c.typ, err)
		} else if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%s: %s", c.typ, diff)
		}
	}
	for _, c := range []struct{ typ, payload string }{
		{urn.TypeSumInt64, ""}, {urn.TypeSumInt64, "\x80"}, {urn.TypeSumInt64, "\x01\x01"}, {urn.TypeSumDouble, "abc"},
		{urn.TypeSetString, "\x00\x00\x00\x01\x05a"}, {urn.TypeSetString, "\x7f\xff\xff\xff"}, {urn.TypeSetString, "\xff\xff\xff\xfe"},
		{urn.TypeTopNDouble, "\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"}, {urn.TypeBoundedTrie, "\xff"}, {urn.TypeHistogram, "\xff"},
	} {
		if v, err := Decode(c.typ, []byte(c.payload)); !errors.Is(err, ErrPayload) {
			t.Errorf("%s: %q was read as %v: %v", c.typ, c.payload, v, err)
		}
	}
	if _, err := Decode("beam:metrics:moon:v1", nil); !errors.Is(err, ErrType) {
		t.Error(err)
	}
	if _, err := Merge(Sum[int64]{1}, Sum[float64]{1}); err == nil {
		t.Error("values of two types were merged")
	}
	linear := func(width float64) Value {
		return Histogram{&pipepb.HistogramValue{BucketOptions: &pipepb.HistogramValue_BucketOptions{BucketType: &pipepb.HistogramValue_BucketOptions_Linear_{
			Linear: &pipepb.HistogramValue_BucketOptions_Linear{Width: &width}}}}}
	}
	if _, err := Merge(linear(1), linear(2)); err == nil {
		t.Error("histograms of two widths were merged")
	}
}

func TestDistributionOfNothing(t *testing.T) {
	some := Distribution[int64]{1, 5, 5, 5}
	none := Distribution[int64]{0, 0, math.MaxInt64, math.MinInt64}
	for _, v := range [][2]Value{{some, none}, {none, some}} {
		if got, err := Merge(v[0], v[1]); err != nil || got != Value(some) {
			t.Errorf("%v, %v", got, err)
		}
	}
}

func TestStringsBound(t *testing.T) {
	long := strings.Repeat("x", maxStrings/2)
	a, err := Merge(Strings{[]string{long + "a"}}, Strings{[]string{"short", long + "b"}})
	if err != nil {
		t.Fatal(err)
	}
	if got := a.(Strings).Values; len(got) != 2 || got[0] != "short" {
		t.Errorf("%d strings", len(got))
	}
}

func TestTrie(t *testing.T) {
	var r Trie
	show := func() string {
		var all []string
		for _, p := range r.Paths() {
			s := strings.Join(p.Names, "/")
			if p.Cut {
				s += "/*"
			}
			all = append(all, s)
		}
		return strings.Join(all, " ")
	}
	r.bound = 4
	for _, step := range []struct{ path, want string }{
		{"a/x", "a/x"},
		{"a", "a/x"}, // a prefix of another path is not a leaf
		{"a/x/1", "a/x/1"},
		{"b/y", "a/x/1 b/y"},
		{"b/z", "a/x/1 b/y b/z"},
		{"c", "a/x/1 b/y b/z c"},
		{"b/w", "a/x/1 b/* c"}, // one too many: the largest is cut
		{"b/v", "a/x/1 b/* c"}, // it is known not to be known
		{"a/x/2", "a/x/1 a/x/2 b/* c"},
		{"d", "a/x/* b/* c d"},
		{"e", "/*"}, // no subtree has two leaves, so the way ends at the root
	} {
		r = add(t, r, strings.Split(step.path, "/")...)
		got := show()
		if got != step.want {
			t.Errorf("%s: %s, want %s", step.path, got, step.want)
		}
	}
}

// Whatever the bound, it is kept, and no path is lost that is not cut.
func TestTrieBound(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := Trie{bound: rapid.IntRange(1, 8).Draw(t, "bound")}
		for range rapid.IntRange(1, 30).Draw(t, "paths") {
			path := rapid.SliceOfN(rapid.SampledFrom([]string{"a", "b", "c", "d"}), 1, 4).Draw(t, "path")
			r = add(t, r, path...)
			found := false
			for _, p := range r.Paths() {
				n := min(len(p.Names), len(path))
				same := slices.Equal(p.Names[:n], path[:n])
				found = found || same && (len(p.Names) >= len(path) || p.Cut)
			}
			if all := r.Paths(); len(all) > r.bound || len(all) != r.root.leaves || !found {
				t.Fatalf("%v after %v: %d leaves", all, path, r.root.leaves)
			}
		}
	})
}

func FuzzDecode(f *testing.F) {
	for i := range types {
		f.Add(uint8(i), []byte("\x00\x00\x00\x02\x01a\x01b"))
		f.Add(uint8(i), []byte("\x01\x02\x03\x04"))
	}
	f.Fuzz(func(t *testing.T, typ uint8, payload []byte) {
		v, err := Decode(types[int(typ)%len(types)], payload)
		if err != nil {
			return
		}
		if d, ok := v.(Trie); ok && len(d.Paths()) > d.bound {
			t.Fatalf("%d paths in a trie of %d", len(d.Paths()), d.bound)
		}
		back, err := Decode(v.Type(), encode(t, v))
		if err != nil || !slices.Equal(encode(t, v), encode(t, back)) {
			t.Fatalf("%v was read as %v: %v", v, back, err)
		}
	})
}

// Paths returns the members in sorted order. Path.Cut marks a truncated one.
func (t Trie) Paths() (all []Path) {
	if t.root == nil {
		return nil
	}
	var walk func(n *node, to []string)
	walk = func(n *node, to []string) {
		if len(n.children) == 0 {
			all = append(all, Path{slices.Clone(to), n.truncated})
		}
		for _, name := range slices.Sorted(maps.Keys(n.children)) {
			walk(n.children[name], append(to, name))
		}
	}
	walk(t.root, nil)
	return all
}

// Path is a member of a Trie.
type Path struct {
	Names []string
	Cut   bool
}
