package stream

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/internal/base/retry"
)

const (
	// The leaders are looked up again when they are used after leadersAge, because a broker that is cut off does not know that it has been
	// replaced. That takes failedLeadersAge after a failure.
	leadersAge       = 10 * time.Second
	failedLeadersAge = time.Second
	// leaderTries is how often a request goes to a leader that refuses it. The delays in between outlast a move.
	leaderTries = 4
)

// errMoved means that the partitions of a request no longer have the same leader.
var errMoved = errors.New("a partition has moved to another broker")

// placement is the immutable result of a lookup.
type placement struct {
	streams.Leaders
	asked, expires time.Time
}

// leader returns the zero value if the streams are not spread, or the partition is new.
func (p *placement) leader(partition int32) streams.Shard {
	if uint(partition) >= uint(len(p.Partitions)) || uint(p.Partitions[partition]) >= uint(len(p.Shards)) {
		return streams.Shard{}
	}
	return p.Shards[p.Partitions[partition]]
}

// router finds the leaders of a stream's partitions. Correctness never depends on it: the session's servers accept every request, and only
// their errors are final. It is safe for concurrent use.
type router struct {
	session *session
	stream  string
	log     *slog.Logger
	known   atomic.Pointer[placement]
	// asking has an element during a lookup.
	asking chan struct{}
	// refreshed, if set before the first use, is called after each lookup.
	refreshed func()
}

// routerOf returns the session's router for a stream. log may be nil.
func (s *session) routerOf(stream string, log *slog.Logger) *router {
	return cached(s, s.mu.routers, stream, func() *router {
		r := &router{session: s, stream: stream, log: cmp.Or(log, slog.Default()), asking: make(chan struct{}, 1)}
		r.known.Store(new(placement))
		return r
	})
}

// current returns the leaders. It waits only for the first lookup, so that an outage of the servers does not delay requests to brokers.
func (r *router) current(ctx context.Context) *placement {
	known := r.known.Load()
	if known.asked.IsZero() {
		return r.refresh(ctx, known.asked)
	}
	if time.Now().After(known.expires) {
		r.refreshLater()
	}
	return known
}

func (r *router) refreshLater() {
	select {
	case r.asking <- struct{}{}:
		r.session.background(func(ctx context.Context) {
			r.lookUp(ctx)
			<-r.asking
		})
	default:
	}
}

// refresh returns the result of a lookup that has begun after a time.
func (r *router) refresh(ctx context.Context, after time.Time) *placement {
	select {
	case r.asking <- struct{}{}:
		if !r.known.Load().asked.After(after) {
			r.lookUp(ctx)
		}
		<-r.asking
	case <-r.session.ctx.Done():
	case <-ctx.Done():
	}
	return r.known.Load()
}

// lookUp keeps the known leaders if no server answers.
func (r *router) lookUp(ctx context.Context) {
	next := placement{Leaders: r.known.Load().Leaders, asked: time.Now()}
	age := failedLeadersAge
	for range r.session.servers {
		err := r.session.try(ctx, silenceTimeout, func(ctx context.Context, server *client.Client) error {
			leaders, err := server.StreamLeaders(ctx, r.stream)
			if err != nil && !hasCode(err, api.CodeNotFound) { // Release 0.3.0 lacks the route.
				return err
			}
			next.Leaders = leaders
			return nil
		})
		if ctx.Err() != nil {
			return
		}
		if err == nil {
			age = leadersAge
			break
		}
	}
	next.expires = time.Now().Add(age)
	r.known.Store(&next)
	if r.refreshed != nil {
		r.refreshed()
	}
}

// afterRefusal waits before a further try, except before the second, and returns the leaders for it.
func (r *router) afterRefusal(ctx context.Context, tries int) *placement {
	_ = retry.Sleep(ctx, time.Duration(tries-1)*50*time.Millisecond) // The next request notices the end of ctx.
	return r.refresh(ctx, time.Now())
}

// read returns the frames of splits that have the same leader. If that broker fails, it reads through a server.
func (r *router) read(ctx context.Context, server *client.Client, request streams.Read) (frames []byte, err error) {
	at := r.current(ctx)
	for tries := 1; ; tries++ {
		leader := at.leader(request.Splits[0].Partition)
		if slices.ContainsFunc(request.Splits, func(s streams.Split) bool { return at.leader(s.Partition) != leader }) {
			return nil, errMoved
		}
		if leader == (streams.Shard{}) {
			break
		}
		send := func(c *client.Client) (err error) {
			frames, err = c.ReadFromLeader(ctx, leader.Number, r.stream, request)
			return err
		}
		if at.Relayed {
			err = send(server)
		} else {
			err = r.session.toBroker(ctx, r.log, leader, send)
		}
		if err == nil || ctx.Err() != nil {
			return frames, cmp.Or(ctx.Err(), err)
		}
		if tries == leaderTries || !hasCode(err, api.CodeUnavailable) {
			r.suspect(at)
			break
		}
		at = r.afterRefusal(ctx, tries)
	}
	return server.ReadBatches(ctx, r.stream, request)
}

// suspect looks for the successor of a leader that has failed.
func (r *router) suspect(at *placement) {
	if time.Since(at.asked) > failedLeadersAge {
		r.refreshLater()
	}
}
