package task

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
)

// TestSample samples the output of operators, and checks that the sampler is detached.
func TestSample(t *testing.T) {
	look := func(r *rig, operator string, records int, during func()) (string, error) {
		r.Helper()
		ctx, stop := context.WithTimeout(r.Context(), time.Second)
		defer stop()
		var seen obs.Sampled
		var err error
		done := make(chan struct{})
		go func() {
			defer close(done)
			seen, err = r.nodes[0].ctx.Metrics.Task.Sample(ctx, obs.Sampling{Operator: operator, Records: records, Bytes: 1000})
		}()
		synctest.Wait()
		during()
		<-done
		synctest.Wait()
		said := []string{fmt.Sprintf("%d of %s:", seen.Passed, seen.Type)}
		for _, one := range seen.Records {
			said = append(said, fmt.Sprintf("%s@%d", one.JSON, one.Time))
		}
		return strings.Join(said, " "), err
	}
	inBubble(t, "of a task that runs", func(t *testing.T) {
		r := newRig(t, "a b", nil, 1)
		r.probes[0].keep = func(v int) bool { return v != 3 }
		r.run()
		for _, c := range []struct {
			operator, want string
			records        int
		}{
			{"a", "7 of int: 1@1 4@4 9@9 10@10", 8}, // some of each batch, until the time is up
			{"b", "7 of int: 1@1 4@4 9@9 10@10", 8},
			{"a", "5 of int: 1@1", 1}, // it has enough
			{"b", "0 of int: ", 8},
		} {
			feed := func() {
				r.put(0, 0, 1, 2, 3, 4, 5, 6)
				synctest.Wait()
				r.put(0, 0, 9, 10)
			}
			if strings.HasSuffix(c.want, ": ") {
				feed = func() {}
			}
			got, err := look(r, c.operator, c.records, feed)
			if err != nil || strings.TrimSpace(got) != strings.TrimSpace(c.want) {
				t.Errorf("%d of %s: %s, %v; want %s", c.records, c.operator, got, err, c.want)
			}
		}
		if _, err := look(r, "nobody", 1, func() {}); err == nil {
			t.Error("an operator that there is not was looked at")
		}
		if err := r.end(); err != nil {
			t.Fatal(err)
		}
		if _, err := look(r, "a", 1, func() {}); err == nil {
			t.Error("a task that has ended was looked at")
		}
	})
	inBubble(t, "of types that have none", func(t *testing.T) {
		for _, c := range []struct {
			out  operator.Attacher
			want string
		}{{&operator.Output[func()]{}, "func()"}, {nil, "cannot be sampled"}} {
			s := &sampler{request: obs.Sampling{Records: 1, Bytes: 1}, full: make(chan struct{})}
			if err := s.attach(c.out); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%T: %v", c.out, err)
			}
		}
	})
}

type broken struct{ Name string }

func (broken) MarshalText() ([]byte, error) { panic("broken") }
func (*broken) UnmarshalText([]byte) error  { return nil }

// TestSampler has records that are long, or can't be encoded.
func TestSampler(t *testing.T) {
	see := func(vals any) (obs.Sampled, error) {
		s := &sampler{request: obs.Sampling{Records: 10, Bytes: 8000}, full: make(chan struct{})}
		var err error
		switch vals := vals.(type) {
		case []string:
			var out operator.Output[string]
			err = s.attach(&out)
			for _, v := range vals {
				if err := s.Take(flow.RowsOf(&flow.Batch[string]{Values: []string{v}})); err != nil {
					t.Fatal(err)
				}
			}
		case []broken:
			var out operator.Output[broken]
			err = s.attach(&out)
			if err := s.Take(flow.RowsOf(&flow.Batch[broken]{Values: vals})); err != nil {
				t.Fatal(err)
			}
		}
		if err != nil {
			t.Fatal(err)
		}
		s.end(nil)
		return s.result()
	}
	seen, err := see([]string{"<b>short</b>", strings.Repeat("ä", 3000), strings.Repeat("x", 1<<20), "\xff"})
	if err != nil || len(seen.Records) != 4 {
		t.Fatal(seen, err)
	}
	short, long, huge, odd := seen.Records[0], seen.Records[1], seen.Records[2], seen.Records[3]
	if string(short.JSON) != `"<b>short</b>"` || short.Bytes != len(short.JSON) {
		t.Errorf("a short one: %s", short.JSON)
	}
	if long.JSON != nil || long.Bytes != 6002 || !strings.HasPrefix(long.Start, `"ää`) || !strings.HasSuffix(long.Start, "ä") {
		t.Errorf("a long one: %+v", long)
	}
	if huge.JSON != nil || huge.Start != "" || huge.Bytes < 1<<20 {
		t.Errorf("a huge one: %d bytes, %q", huge.Bytes, huge.Start)
	}
	if string(odd.JSON) != "\"\uFFFD\"" && string(odd.JSON) != `"\ufffd"` {
		t.Errorf("no text: %q", odd.JSON)
	}
	if _, err := see([]broken{{}}); err == nil || !strings.Contains(err.Error(), "broken") {
		t.Errorf("a type whose encoding panics: %v", err)
	}
}
