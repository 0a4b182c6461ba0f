package run_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/connector/blackhole"
	"github.com/weirflow/weir/connector/datagen"
	"github.com/weirflow/weir/internal/base/frames"
	"github.com/weirflow/weir/internal/engine/queryable"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
)

// askedEnv has executors run askedNumbers.
const askedEnv = "WEIR_TEST_ASKED"

// askedKeys is how many keys there are: number n is of the key n modulo that.
const askedKeys = 10

// countNumbers is a pipeline whose state is known from how many numbers it has read: one source gives 0, 1, 2, … in order.
func countNumbers(p *sdk.Pipeline) error {
	numbers := sdk.KeyBy(sdk.Read(p, datagen.New(func(i int64) int64 { return i }, datagen.Rate(20_000), datagen.Splits(1)), sdk.ID("read")),
		func(n int64) int64 { return n % askedKeys })
	sdk.Write(sdk.Aggregate(numbers, sdk.Count[int64](), sdk.ID("count")), blackhole.New[sdk.KeyValue[int64, int64]](), sdk.ID("counted"))
	sdk.Write(sdk.Process(numbers, func(s *sdk.Setup[int64]) sdk.Processor[int64, int64, int64] {
		n, last := sdk.NewValue[int64](s, "n"), sdk.NewValue[int64](s, "last")
		return sdk.Processor[int64, int64, int64]{Each: func(_ *sdk.Context[int64], v int64, _ *sdk.Out[int64]) {
			now, _ := n.Get()
			n.Set(now + 1)
			last.Set(v)
		}}
	}, sdk.ID("both")), blackhole.New[int64](), sdk.ID("done"))
	return nil
}

func askedNumbers() { run.Main("numbers", countNumbers) }

// reached is the executors of a job, as a server has them.
type reached struct {
	mu    sync.Mutex
	at    map[string]string // by process
	peers map[string]*queryable.Peer
}

func (r *reached) set(name, addr string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if addr == "" {
		delete(r.at, name)
	} else {
		r.at[name] = addr
	}
}

func (r *reached) List() (all []string, _ error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, addr := range r.at {
		all = append(all, addr)
	}
	return all, nil
}

func (r *reached) At(_ context.Context, addr string) (queryable.Executor, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if p := r.peers[addr]; p != nil {
		select {
		case <-p.Ended():
		default:
			return p, nil
		}
	}
	c, err := net.Dial("tcp", addr)
	if err != nil {
		return nil, err
	}
	p, err := queryable.NewPeer(c)
	if err == nil {
		r.peers[addr] = p
	}
	return p, err
}

func (r *reached) Ready(addr string) queryable.Beginner {
	r.mu.Lock()
	defer r.mu.Unlock()
	if p := r.peers[addr]; p != nil {
		return p
	}
	return nil
}

func (r *reached) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range r.peers {
		_ = p.Close()
	}
}

// model is what the state of countNumbers may be.
type model struct {
	mu     sync.Mutex
	read   map[uint64]int64 // by epoch: how many numbers were read
	newest uint64
}

// counted is how many of n numbers are of a key.
func counted(n, key int64) int64 { return (n - key + askedKeys - 1) / askedKeys }

// values are those of an answer, by state and key.
func values(a *api.StateAnswer) (map[string]map[int64]int64, error) {
	all := map[string]map[int64]int64{}
	for _, s := range a.States {
		of := map[int64]int64{}
		for _, e := range s.Entries {
			k, err := strconv.ParseInt(string(e.Key), 10, 64)
			v, verr := strconv.ParseInt(string(e.Value), 10, 64)
			if err := errors.Join(err, verr); err != nil {
				return nil, err
			}
			of[k] = v
		}
		all[s.Operator+"/"+s.Name] = of
	}
	return all, nil
}

// ask asks for some keys of all three states, and says what is wrong with the answer.
func (m *model) ask(ctx context.Context, j *queryable.Job, r *rand.Rand) error {
	keys := []json.RawMessage{}
	for k := range askedKeys {
		if r.IntN(3) > 0 || len(keys) == 0 {
			keys = append(keys, json.RawMessage(strconv.Itoa(k)))
		}
	}
	q := &api.StateQuery{At: api.AtNow, Get: []api.StateGet{{State: "count", Keys: keys}, {State: "both/n", Keys: keys}, {State: "both/last", Keys: keys}}}
	if r.IntN(2) == 0 {
		q.At = api.AtEpoch
	}
	m.mu.Lock()
	least := m.read[m.newest]
	m.mu.Unlock()
	a, err := j.Get(ctx, q)
	if err != nil {
		return err
	}
	all, err := values(&a)
	if err != nil {
		return err
	}
	var count map[int64]int64
	for name, of := range all {
		if name != "both/n" && name != "both/last" {
			count = of
		}
	}
	n, last := all["both/n"], all["both/last"]
	for k, v := range n {
		if last[k] != k+(v-1)*askedKeys {
			return fmt.Errorf("key %d has %d numbers, and the last is %d: %+v", k, v, last[k], a)
		}
		if q.At == api.AtNow && v < counted(least, k) {
			return fmt.Errorf("key %d has %d numbers, and had %d before: %+v", k, v, counted(least, k), a)
		}
	}
	if q.At == api.AtNow {
		return nil
	}
	// Of one epoch there is one number of all that was read.
	var low, high int64 = 0, 1 << 62
	for k, v := range n {
		if count[k] != v {
			return fmt.Errorf("epoch %d: key %d has %d numbers in one state, and %d in the other", a.Epoch, k, v, count[k])
		}
		low, high = max(low, k+(v-1)*askedKeys+1), min(high, k+v*askedKeys)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if read, known := m.read[a.Epoch]; known {
		low, high = max(low, read), min(high, read)
	}
	if low > high {
		return fmt.Errorf("epoch %d: %d numbers were read, or %d: %v", a.Epoch, low, high, n)
	}
	if len(keys) == askedKeys {
		m.read[a.Epoch] = low
		m.newest = max(m.newest, a.Epoch)
	}
	return nil
}

// look asks for keys as a program does that knows their types: over a connection that is kept.
func (m *model) look(ctx context.Context, state *client.State[int64, int64], r *rand.Rand) error {
	keys := make([]int64, 1+r.IntN(2*askedKeys))
	for i := range keys {
		keys[i] = r.Int64N(askedKeys)
	}
	m.mu.Lock()
	least := m.read[m.newest]
	m.mu.Unlock()
	found := 0
	var wrong error
	of, err := state.GetAll(ctx, api.AtNow, keys, func(i int, v int64) {
		found++
		if v < counted(least, keys[i]) {
			wrong = fmt.Errorf("key %d has %d numbers, and had %d before", keys[i], v, counted(least, keys[i]))
		}
	})
	if err == nil && least > askedKeys && found < len(keys) {
		err = fmt.Errorf("%d of %d keys are there: %+v", found, len(keys), of)
	}
	return errors.Join(err, wrong)
}

// served has a server answer for the job as web does.
func served(t *testing.T, j *queryable.Job) *client.Client {
	free := func(int) error { return nil }
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			_ = frames.Upgrade(r.Context(), w, r, api.StateProtocol, time.Second, func(r *frames.Request) {
				j.Answer(r, free, func(err error) any {
					told := api.ErrorBody{Error: api.Error{Code: api.CodeInternal, Message: err.Error()}}
					if e := (*api.Error)(nil); errors.As(err, &e) {
						told.Error = *e
					}
					return told
				})
			})
			return
		}
		body, err := io.ReadAll(r.Body)
		if err == nil {
			body, err = j.Call(r.Context(), nil, body, free)
		}
		if err != nil {
			http.Error(w, `{"error":{"code":"unavailable","retryable":true}}`, http.StatusServiceUnavailable)
			return
		}
		w.Header().Set("Content-Type", api.StateMedia)
		_, _ = w.Write(body) // who has gone needs no answer
	}))
	t.Cleanup(s.Close)
	c, err := client.New(client.Config{Addresses: []string{s.URL}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.CloseIdle)
	return c
}

// TestAsked looks up keys of a job in several processes while these are killed, restored and rescaled, and compares each
// answer with what that epoch, or that moment, allows.
func TestAsked(t *testing.T) {
	t.Setenv(askedEnv, "1")
	seed, _ := strconv.ParseUint(os.Getenv("WEIR_SEED"), 10, 64) // make properties draws a new one.
	t.Logf("WEIR_SEED=%d", seed)
	ps := newProcesses(t, 0, 2)
	ps.spec.Args = []string{"--epoch=50ms"}
	at := &reached{at: map[string]string{}, peers: map[string]*queryable.Peer{}}
	defer at.close()
	start := func(name string, term uint64, control string) (*process, string) {
		p := ps.start(name, term, control)
		r := p.ready()
		at.set(name, r.Data)
		return p, r.Control
	}
	co, control := start("co", 1, "")
	a, _ := start("a", 1, control)
	j := queryable.NewJob("numbers", at)
	m := &model{read: map[uint64]int64{}}
	ctx, stop := context.WithCancel(t.Context())
	var asking sync.WaitGroup
	var mu sync.Mutex
	answered, refused := 0, 0
	state, err := client.NewState[int64, int64](served(t, j), "numbers", "count")
	if err != nil {
		t.Fatal(err)
	}
	for i := range 6 {
		asking.Go(func() {
			r := rand.New(rand.NewPCG(seed, uint64(i)))
			for ctx.Err() == nil {
				ask := func() error { return m.ask(ctx, j, r) }
				if i >= 4 {
					ask = func() error { return m.look(ctx, state, r) }
				}
				err := ask()
				told := (*api.Error)(nil)
				again := errors.As(err, &told) && told.Retryable
				mu.Lock()
				if err == nil {
					answered++
				} else if again {
					refused++
				}
				mu.Unlock()
				if err != nil && !again && ctx.Err() == nil {
					t.Error(err)
					return
				}
			}
		})
	}
	// answers waits until there are some more, of an epoch behind what was there.
	answers := func(after string) {
		t.Helper()
		m.mu.Lock()
		epoch := m.newest
		m.mu.Unlock()
		for began := time.Now(); ; <-time.After(5 * time.Millisecond) {
			m.mu.Lock()
			more := m.newest > epoch+1
			m.mu.Unlock()
			if more || t.Failed() {
				break
			}
			if time.Since(began) > time.Minute {
				t.Fatalf("no answers after %s\n%s", after, co.text())
			}
		}
		mu.Lock()
		t.Logf("%s: %d answers, %d times told to ask again", after, answered, refused)
		mu.Unlock()
	}
	answers("the start")
	at.set("a", "")
	a.kill()
	b, _ := start("b", 1, control)
	answers("the end of an executor")
	c, _ := start("c", 1, control)
	co.command(api.ExecutorCommand{Parallelism: 3})
	answers("another parallelism")
	at.set("co", "")
	co.kill()
	co, control = start("co2", 2, "")
	for _, p := range []*process{b, c} {
		p.command(api.ExecutorCommand{Coordinator: control, Term: 2})
	}
	answers("the end of the coordinator")
	stop()
	asking.Wait()
}
