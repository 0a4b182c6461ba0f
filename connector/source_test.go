package connector_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect/sourcetest"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
)

// numbers are splits "0", "1", ... of the numbers up to their ends, in pages of up to size. Each tenth is bad, and says so.
func numbers(size int, ends ...int) connector.Source[int, int] {
	return connector.Source[int, int]{
		Kind: "numbers",
		List: func(context.Context) (splits []connector.Split[int], err error) {
			for i, end := range ends {
				splits = append(splits, connector.Split[int]{ID: fmt.Sprint(i), Size: int64(end)})
			}
			return splits, nil
		},
		Fetch: func(_ context.Context, from connector.Split[int], page *connector.Page[int, int]) error {
			var i int
			if _, err := fmt.Sscan(from.ID, &i); err != nil {
				return err
			}
			for page.Next = from.At; page.Next < min(from.At+size, ends[i]); page.Next++ {
				if page.Next%10 == 9 {
					page.Refuse(operator.BadRecord{Reason: fmt.Sprint(i, " ", page.Next)})
					continue
				}
				page.Append(1000*i+page.Next, flow.Time(page.Next))
			}
			page.Done = page.Next == ends[i]
			return nil
		},
	}
}

func TestSurvive(t *testing.T) {
	for _, after := range []bool{false, true} {
		for _, size := range []int{1, 3, 50} {
			src := numbers(size, 40, 0, 7, 100)
			if fetch := src.Fetch; after {
				src.Fetch = func(ctx context.Context, from connector.Split[int], page *connector.Page[int, int]) error {
					err := fetch(ctx, from, page)
					page.After = func(i int) int { return page.Values[i]%1000 + 1 }
					return err
				}
			}
			sourcetest.Survive(t, src, 30, sourcetest.Options{})
			sourcetest.Resume(t, src, 12)
			src.Endless, src.Parallel, src.Buffer = true, 2, 100 // all splits side by side
			sourcetest.Survive(t, src, 30, sourcetest.Options{})
		}
	}
}

// TestBad: a record that can't be read is told once, wherever a job stops.
func TestBad(t *testing.T) {
	src := numbers(25, 60)
	for stop := range 54 {
		first := sourcetest.Start(t, src, sourcetest.Options{Max: 1 + stop%7, Seed: uint64(stop)}, nil)
		first.Read(stop)
		state := first.Snapshot()
		first.Close()
		second := sourcetest.Start(t, src, sourcetest.Options{}, state)
		second.ReadAll()
		var got []string
		for _, bad := range slices.Concat(first.Bad, second.Bad) {
			got = append(got, bad.Reason)
		}
		if want := []string{"0 9", "0 19", "0 29", "0 39", "0 49", "0 59"}; !slices.Equal(got, want) {
			t.Fatalf("stopped after %d records: bad ones are %q", stop, got)
		}
	}
}

// TestStream reads connections that break.
func TestStream(t *testing.T) {
	var opened, closed atomic.Int32
	src := connector.Source[int, int]{Kind: "stream", Open: func(_ context.Context, from connector.Split[int]) (connector.Stream[int, int], error) {
		opened.Add(1)
		return &counting{at: from.At, closed: &closed}, nil
	}}
	synctest.Test(t, func(t *testing.T) {
		j := sourcetest.Start(t, src, sourcetest.Options{}, nil)
		j.ReadAll()
		j.Close()
		if got := j.Values(); len(got) != 100 || !slices.IsSorted(got) {
			t.Errorf("read %v", got)
		}
	})
	if opened.Load() != 10 || closed.Load() != 10 {
		t.Errorf("opened %d times, closed %d times", opened.Load(), closed.Load())
	}
}

// counting is a connection that breaks after ten numbers.
type counting struct {
	at, read int
	closed   *atomic.Int32
}

func (c *counting) Next(_ context.Context, page *connector.Page[int, int]) error {
	if c.read == 10 {
		return errors.New("the connection is lost")
	}
	page.Append(c.at, flow.MinTime)
	c.at++
	c.read++
	page.Next, page.Done = c.at, c.at == 100
	return nil
}
func (c *counting) Close() error { c.closed.Add(1); return nil }

// rude is a connection whose end goes wrong.
type rude struct{ counting }

func (*rude) Close() error { panic("oops") }

// TestStatusError: what a server refuses is told with its answer, and without what only the user and the server know.
func TestStatusError(t *testing.T) {
	for status, helps := range map[int]bool{429: true, 503: true, 404: false} {
		err := connector.StatusError(&http.Response{StatusCode: status, Status: fmt.Sprint(status), Body: io.NopCloser(strings.NewReader("the answer")),
			Request: httptest.NewRequest(http.MethodGet, "http://ann:secret@host/feed?token=secret", nil)})
		if flow.FailureOf(err).Retryable != helps || !strings.Contains(err.Error(), "@host/feed: the server responded with "+fmt.Sprint(status)+" the answer") || strings.Contains(err.Error(), "secret") {
			t.Error(err)
		}
	}
}

// TestRetry tries a call again where that may help, for as long as patience allows.
func TestRetry(t *testing.T) {
	overloaded := &flow.Failure{Domain: flow.DomainExternal, Retryable: true, Message: "overloaded"}
	for _, c := range []struct {
		name  string
		fails int // calls
		with  error
		want  string // "" for success
		took  time.Duration
	}{
		{"for a while", 5, overloaded, "", 10 * time.Second},
		{"for long", 1e9, overloaded, `numbers: split "0": still failing after`, 30 * time.Second},
		{"as long as the server wants", 1, connector.RetryAfter(12*time.Second, overloaded), "", 13 * time.Second},
		{"refused", 1, &flow.Failure{Domain: flow.DomainUser, Message: "no such feed"}, "no such feed", 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				src := numbers(10, 30)
				fetch, calls := src.Fetch, 0
				src.Fetch = func(ctx context.Context, from connector.Split[int], page *connector.Page[int, int]) error {
					calls++
					if calls <= c.fails {
						return c.with
					}
					return fetch(ctx, from, page)
				}
				began := time.Now()
				j := sourcetest.Start(t, src, sourcetest.Options{Real: true}, nil)
				if c.want == "" {
					j.ReadAll()
				} else if err := j.Fail(); !strings.Contains(err.Error(), c.want) {
					t.Error(err)
				}
				if took := time.Since(began); took > c.took || took < c.took/10 {
					t.Errorf("it took %v", took)
				}
			})
		})
	}
}

// TestRate: all subtasks together keep to the limit.
func TestRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		src := numbers(1, 100, 100, 100, 100)
		src.Rate, src.Endless = 20, true
		began := time.Now()
		sourcetest.Start(t, src, sourcetest.Options{Readers: 4}, nil).ReadAll()
		if took := time.Since(began).Round(time.Second); took != 20*time.Second {
			t.Errorf("400 calls took %v", took)
		}
	})
}

// TestMisuse: what would lose records, repeat them, or stop the process is refused.
func TestMisuse(t *testing.T) {
	type P = connector.Page[int, int]
	for want, fetch := range map[string]func(p *P) error{
		"set Page.Next":               func(p *P) error { p.Append(1, flow.MinTime); return nil },
		"2 records with 1 timestamps": func(p *P) error { p.Values, p.Times, p.Done = []int{1, 2}, []flow.Time{3}, true; return nil },
		"Fetch panicked: oops":        func(*P) error { panic("oops") },
	} {
		src := connector.Source[int, int]{Fetch: func(_ context.Context, _ connector.Split[int], p *P) error { return fetch(p) }}
		err := sourcetest.Start(t, src, sourcetest.Options{}, nil).Fail()
		if f := flow.FailureOf(err); f.Domain != flow.DomainUser || f.Retryable || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q: %v", want, err)
		}
	}
	src := connector.Source[int, int]{Open: func(context.Context, connector.Split[int]) (connector.Stream[int, int], error) {
		return &rude{counting{read: 10}}, nil
	}}
	if err := sourcetest.Start(t, src, sourcetest.Options{}, nil).Fail(); !strings.Contains(err.Error(), "Close panicked: oops") {
		t.Error(err)
	}
	type hidden struct{ at int }
	_ = hidden{at: 1}.at
	if err := (connector.Source[int, hidden]{Fetch: func(context.Context, connector.Split[hidden], *connector.Page[int, hidden]) error { return nil }}).Validate(); err == nil {
		t.Error("a position that can't be stored is taken")
	}
	if err := (connector.Source[int, int]{}).Validate(); err == nil {
		t.Error("a source without functions is taken")
	}
}

// TestBuffer: no more is fetched ahead than the bound, a paused split's pages aside.
func TestBuffer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		src := numbers(10, 1e6, 1e6)
		src.Buffer, src.Endless, src.Parallel = 800, true, 1
		fetched := map[string]int{}
		fetch := src.Fetch
		src.Fetch = func(ctx context.Context, from connector.Split[int], page *connector.Page[int, int]) error {
			fetched[from.ID]++
			return fetch(ctx, from, page)
		}
		r, err := src.Reader(&operator.ReaderContext{Context: t.Context(), Metrics: &obs.Operator{}, Wake: func() {}, Bad: func(operator.BadRecord) error { return nil }})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = r.Close() }()
		e, _ := src.Enumerator()
		d, _ := e.Discover(t.Context())
		expect := func(a, b int) {
			t.Helper()
			synctest.Wait()
			if fetched["0"] != a || fetched["1"] != b {
				t.Errorf("fetched %v, want %d and %d pages", fetched, a, b)
			}
		}
		for _, s := range d.Splits {
			if err := r.Add(s); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		expect(11, 0) // of nine numbers each, 72 bytes
		r.Pause("0", true)
		expect(11, 11)
		r.Pause("0", false)
		expect(11, 11)
	})
}

// TestSilence: a split without records is asked again, and known to be empty.
func TestSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		src := numbers(10)
		src.Endless, src.List = true, nil
		calls := 0
		src.Fetch = func(_ context.Context, from connector.Split[int], page *connector.Page[int, int]) error {
			calls++
			if calls%3 == 0 {
				page.Append(calls, flow.MinTime)
			}
			page.Next = from.At + page.Len()
			return nil
		}
		j := sourcetest.Start(t, src, sourcetest.Options{Real: true}, nil)
		began := time.Now()
		j.Read(4)
		if took := time.Since(began); took != 8*time.Second || !slices.Equal(j.Values(), []int{3, 6, 9, 12}) {
			t.Errorf("%v after %v", j.Values(), took)
		}
	})
}

// TestRelist finds splits that come later, and forgets those that are gone.
func TestRelist(t *testing.T) {
	src := numbers(10, 5, 5, 5)
	src.Relist = time.Minute
	list, from := src.List, 0
	src.List = func(ctx context.Context) ([]connector.Split[int], error) {
		all, err := list(ctx)
		return all[from : from+2], err
	}
	e, err := src.Enumerator()
	if err != nil {
		t.Fatal(err)
	}
	look := func(want ...string) {
		t.Helper()
		d, err := e.Discover(t.Context())
		if err != nil || d.Done || d.After != time.Minute {
			t.Fatal(d, err)
		}
		var got []string
		for _, s := range d.Splits {
			got = append(got, s.ID)
		}
		if !slices.Equal(got, want) {
			t.Errorf("found %q, want %q", got, want)
		}
		data, err := e.Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		if e, err = src.Enumerator(); err == nil {
			err = e.Restore(data)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	look("0", "1")
	e.Finished([]string{"0"})
	from = 1
	look("2")
	from = 0
	look("0") // it was gone, and has come back
	look()
}

// TestLost: what can't be read on from its position is not tried again, and the job may begin again.
func TestLost(t *testing.T) {
	calls := 0
	src := connector.Source[int, int]{Kind: "snapshot", Fetch: func(_ context.Context, _ connector.Split[int], page *connector.Page[int, int]) error {
		calls++
		if calls > 1 {
			return connector.Lost(errors.New("the snapshot is gone"))
		}
		page.Append(7, flow.MinTime)
		page.Next = 1
		return nil
	}}
	err := sourcetest.Start(t, src, sourcetest.Options{Real: true}, nil).Fail()
	if f := flow.FailureOf(err); calls != 2 || !f.Retryable || !strings.Contains(err.Error(), "the snapshot is gone") {
		t.Errorf("%d calls: %v", calls, err)
	}
}

// TestRelistLater: a program that lists again from some version on reads none of the splits once more that the one before has listed.
func TestRelistLater(t *testing.T) {
	src := numbers(10, 5, 5)
	before, err := src.Enumerator()
	if err != nil {
		t.Fatal(err)
	}
	if d, err := before.Discover(t.Context()); err != nil || len(d.Splits) != 2 {
		t.Fatal(d, err)
	}
	before.Finished([]string{"0"})
	data, err := before.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	src = numbers(10, 5, 5, 5)
	src.Relist = time.Minute
	after, err := src.Enumerator()
	if err == nil {
		err = after.Restore(data)
	}
	if err != nil {
		t.Fatal(err)
	}
	if d, err := after.Discover(t.Context()); err != nil || len(d.Splits) != 1 || d.Splits[0].ID != "2" {
		t.Errorf("found %v, %v; only the third split is new", d.Splits, err)
	}
}
