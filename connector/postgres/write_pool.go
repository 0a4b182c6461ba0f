package postgres

import (
	"context"
	"sync"

	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/flow"
)

// poolSize is the number of connections that the writers of a job may have to one database, in one process.
const poolSize = 4

// writerPool lends connections to writers, which need one to inspect their table and to validate values. Without it, a job
// with many sinks would exceed the server's max_connections when it starts.
type writerPool struct {
	key poolKey
	// slots has an element for each connection that is not in use. It is nil if that is not open.
	slots chan *pgx.Conn
	users int // guarded by pools
}

type poolKey struct {
	job flow.JobID
	url string
}

var pools = struct {
	sync.Mutex
	open map[poolKey]*writerPool
}{open: map[poolKey]*writerPool{}}

// joinPool returns the pool of a job's writers. The caller must leave it.
func joinPool(job flow.JobID, url string) *writerPool {
	pools.Lock()
	defer pools.Unlock()
	key := poolKey{job, url}
	p := pools.open[key]
	if p == nil {
		p = &writerPool{key: key, slots: make(chan *pgx.Conn, poolSize)}
		for range poolSize {
			p.slots <- nil
		}
		pools.open[key] = p
	}
	p.users++
	return p
}

// leave closes the connections if no other writer uses the pool.
func (p *writerPool) leave() {
	pools.Lock()
	p.users--
	last := p.users == 0
	if last {
		delete(pools.open, p.key)
	}
	pools.Unlock()
	for last && len(p.slots) > 0 {
		hangUp(<-p.slots)
	}
}

// use calls fn with a slot, in which fn may open, replace or close a connection.
func (p *writerPool) use(ctx context.Context, fn func(slot **pgx.Conn) error) error {
	select {
	case conn := <-p.slots:
		defer func() { p.slots <- conn }()
		return fn(&conn)
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
