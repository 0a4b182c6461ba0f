package bench

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/bench/floor"
	"github.com/weirflow/weir/connector/blackhole"
	"github.com/weirflow/weir/connector/datagen"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/web/token"
)

var lookups = Case{
	Name: "lookups",
	What: "state lookups against a cluster job at half load, compared with Redis: 1 key and 100 keys per request",
	run:  runLookups,
}

// buildLookups is a keyed sum at a given rate.
func buildLookups(p *sdk.Pipeline, o *programOptions) error {
	opts := []datagen.Option{datagen.Splits(2)}
	if o.Rate > 0 {
		opts = append(opts, datagen.Rate(o.Rate))
	}
	byKey := sdk.KeyBy(sdk.Read(p, datagen.Fill(fillEvents(o.Keys), opts...)), func(e floor.Event) uint64 { return e.Key })
	sums := sdk.Aggregate(byKey, sdk.Sum(func(e floor.Event) int64 { return e.Value }), sdk.ID("sums"))
	sdk.Write(sums, blackhole.New[sdk.KeyValue[uint64, int64]]())
	return nil
}

// The loads.
const (
	singleCalls = 5_000 // a second, of one key
	largeCalls  = 500
	largeCall   = 100 // keys
	askers      = 16  // goroutines
)

func runLookups(ctx context.Context, o Options) (r Result, err error) {
	po := programOptions{Keys: o.Keys}
	if po.Keys == 0 {
		po.Keys = 100_000
	}
	if o.Settle == 0 {
		o.Settle = 2 * time.Second
	}
	redis, err := startRedis(ctx, o.Redis)
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, redis.close()) }()
	err = onCluster(ctx, rigged{workers: 1, slots: 2, weir: o.weir}, func(ctx context.Context, c *cluster) error {
		l := &looked{c: c, cl: c.Client(token.Admin), po: po, over: o.Settle}
		full, err := l.job(ctx, "full")
		if err != nil {
			return err
		}
		if _, err := l.cl.Cancel(ctx, l.name); err != nil {
			return err
		}
		l.po.Rate = full / 2
		alone, err := l.job(ctx, "half")
		if err != nil {
			return err
		}
		r = Result{EventsPerS: alone}
		state, err := client.NewState[uint64, int64](l.cl, l.name, "sums")
		if err != nil {
			return err
		}
		ask := func(keys []uint64) error {
			if len(keys) == 1 {
				_, ok, err := state.Get(ctx, keys[0])
				if err == nil && !ok {
					err = fmt.Errorf("key %d has no sum", keys[0])
				}
				return err
			}
			found := 0
			_, err := state.GetAll(ctx, api.AtNow, keys, func(int, int64) { found++ })
			if err == nil && found < len(keys) {
				err = fmt.Errorf("%d of %d keys have a sum", found, len(keys))
			}
			return err
		}
		if o.Profile != "" { // beside calls of one key, which are measured once more below
			taken := make(chan error, 1)
			go func() { taken <- l.profile(ctx, o.Profile) }()
			if _, err := askFor(3*time.Second, singleCalls, 1, l.po.Keys, ask); err != nil {
				return err
			}
			if err := <-taken; err != nil {
				return err
			}
		}
		for _, load := range []struct {
			calls, keys int
			p50, p99    float64
		}{{singleCalls, 1, 0.3, 2}, {largeCalls, largeCall, 2, 10}} {
			if err := l.load(ctx, &r, load.calls, load.keys, load.p50, load.p99, alone, ask, redis); err != nil {
				return err
			}
		}
		return nil
	})
	return r, err
}

// looked is a cluster with the job that is asked.
type looked struct {
	c    *cluster
	cl   *client.Client
	po   programOptions
	name string
	over time.Duration
}

// job starts the job, and returns how many records it takes in a second once it is warm.
func (l *looked) job(ctx context.Context, name string) (float64, error) {
	l.name = name
	if _, err := l.cl.Submit(ctx, api.JobSpec{Name: name, Parallelism: 2, State: filepath.Join(l.c.Dir(), "state"), Args: l.po.args("lookups")}, false); err != nil {
		return 0, err
	}
	for began := time.Now(); ; time.Sleep(50 * time.Millisecond) {
		if n, err := l.taken(ctx); err == nil && n > 0 {
			break
		} else if time.Since(began) > time.Minute {
			return 0, fmt.Errorf("job %q does not begin: %w\n%s", name, err, l.c.lastLines(ctx, name))
		}
	}
	time.Sleep(l.over / 2)
	return l.rate(ctx, func() error { time.Sleep(l.over); return nil })
}

// taken is how many records the sums have taken.
func (l *looked) taken(ctx context.Context) (int64, error) {
	s, err := l.cl.Stats(ctx, l.name)
	if err != nil {
		return 0, err
	}
	i := slices.IndexFunc(s.Operators, func(o api.OperatorStats) bool { return o.ID == "sums" })
	if i < 0 {
		return 0, errors.New("the job has no operator sums")
	}
	return s.Operators[i].RecordsIn, nil
}

// rate is how many records the sums take in a second while f runs.
func (l *looked) rate(ctx context.Context, f func() error) (float64, error) {
	before, err := l.taken(ctx)
	began := time.Now()
	if err := errors.Join(err, f()); err != nil {
		return 0, err
	}
	after, err := l.taken(ctx)
	return float64(after-before) / time.Since(began).Seconds(), err
}

// load looks up keys so many times a second, in the job and then in Redis while the job goes on, and notes what it takes.
func (l *looked) load(ctx context.Context, r *Result, calls, keys int, p50, p99, alone float64, ask func([]uint64) error, redis *redisServer) error {
	var ours, theirs callTimes
	during, err := l.rate(ctx, func() (err error) {
		ours, err = askFor(l.over, calls, keys, l.po.Keys, ask)
		return err
	})
	if err != nil {
		return err
	}
	r.Events += int64(len(ours.all) * keys)
	r.WallS += ours.wall.Seconds()
	if redis != nil {
		if err := redis.fill(l.po.Keys); err != nil {
			return err
		}
		if theirs, err = askFor(l.over, calls, keys, l.po.Keys, redis.get); err != nil {
			return err
		}
	}
	what := "one key"
	if keys > 1 {
		what = fmt.Sprint(keys, " keys")
	}
	note := func(name string, value, goal, peer float64, unit string) {
		f := Figure{What: what + ": " + name, Value: value, Unit: unit, Goal: goal}
		if redis != nil && peer > 0 {
			f = f.beside("Redis", peer)
		}
		r.Figures = append(r.Figures, f)
	}
	note("keys per second", ours.perSecond()*float64(keys), float64(calls*keys), theirs.perSecond()*float64(keys), "")
	note("p50 latency", ours.at(0.5), p50, theirs.at(0.5), "ms")
	note("p99 latency", ours.at(0.99), p99, theirs.at(0.99), "ms")
	note("loss of job throughput", max(0, 100*(1-during/alone)), 5, 0, "%")
	return nil
}

// callTimes are those of calls, sorted.
type callTimes struct {
	all  []time.Duration
	wall time.Duration
}

func (l *callTimes) perSecond() float64 {
	if l.wall == 0 {
		return 0
	}
	return float64(len(l.all)) / l.wall.Seconds()
}

// at is a quantile in milliseconds.
func (l *callTimes) at(q float64) float64 {
	if len(l.all) == 0 {
		return 0
	}
	return float64(l.all[min(int(q*float64(len(l.all))), len(l.all)-1)].Microseconds()) / 1000
}

// askFor calls ask at a rate for some time. Each call has its moment, and a goroutine that is late makes up for it.
func askFor(over time.Duration, calls, keys int, most int64, ask func([]uint64) error) (l callTimes, err error) {
	var all sync.WaitGroup
	parts := make([][]time.Duration, askers)
	errs := make([]error, askers)
	began := time.Now()
	every := time.Second * askers / time.Duration(calls)
	for i := range askers {
		all.Go(func() {
			asked := make([]uint64, keys)
			next := began.Add(every * time.Duration(i) / askers)
			for n := int64(i); next.Sub(began) < over; next = next.Add(every) {
				time.Sleep(time.Until(next))
				for k := range asked {
					n += askers
					asked[k] = datagen.Hash(1, n) % uint64(most)
				}
				at := time.Now()
				if errs[i] = ask(asked); errs[i] != nil {
					return
				}
				parts[i] = append(parts[i], time.Since(at))
			}
		})
	}
	all.Wait()
	l.wall = time.Since(began)
	l.all = slices.Concat(parts...)
	slices.Sort(l.all)
	return l, errors.Join(errs...)
}
