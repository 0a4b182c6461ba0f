package postgres

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pglogrepl"
)

// walStream is a replication connection. A goroutine confirms the job's position to the server.
type walStream struct {
	*source
	*feed
	committed atomic.Uint64 // an LSN
	log       *slog.Logger
	told      time.Time // of the last warning about retained WAL
	writes    sync.Mutex
	work      sync.WaitGroup
	end       context.CancelFunc
	// standbyWarning is the last result of [standbyWarning].
	standbyWarning string
}

// checkSameServer returns an error if a connection has reached another server than the watcher's.
func (w *watcher) checkSameServer(ctx context.Context, other *feed) error {
	server, err := other.do(ctx, serverStart)
	if err == nil && !slices.Equal(server, []string{w.server}) {
		err = errOtherServer
	}
	if err != nil {
		return w.source.failure("connecting", err)
	}
	return nil
}

// startReplication makes the server send the transactions that commit after an LSN.
func (f *walStream) startReplication(ctx context.Context, lsn uint64, binary bool) error {
	err := f.start(ctx, fmt.Sprintf("START_REPLICATION SLOT %s LOGICAL %s (proto_version '1', publication_names '%s', binary '%t')",
		f.slot, pglogrepl.LSN(lsn), strings.ReplaceAll(quoted([]string{f.publication}), "'", "''"), binary))
	if err != nil {
		return err
	}
	f.wal.streaming.Store(true)
	f.committed.CompareAndSwap(0, lsn)
	beat, end := context.WithCancel(context.WithoutCancel(ctx))
	f.end = end
	f.work.Go(func() { f.beat(beat) })
	return nil
}

func (f *walStream) stopReplication() error {
	f.end()
	_ = f.Conn().SetDeadline(time.Unix(1, 0)) // It interrupts a write.
	f.work.Wait()
	return f.close()
}

// status is the interval of the status updates. The server ends a connection that is silent for a minute (wal_sender_timeout).
const status = 10 * time.Second

// beat sends status updates, also while nobody reads.
func (f *walStream) beat(ctx context.Context) {
	tick := time.NewTicker(status)
	defer tick.Stop()
	looked := time.Now()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		// The server replies with the end of its WAL, which becomes the position if it has sent no changes.
		if err := f.confirm(true); err != nil {
			return // Next fails too
		}
		if time.Since(looked) >= slotCheckInterval {
			looked = time.Now()
			f.warnRetention(ctx)
		}
	}
}

func (f *walStream) confirm(ask bool) error {
	f.writes.Lock()
	defer f.writes.Unlock()
	at := pglogrepl.LSN(f.committed.Load())
	return pglogrepl.SendStandbyStatusUpdate(context.Background(), f.PgConn, pglogrepl.StandbyStatusUpdate{WALWritePosition: at, ReplyRequested: ask})
}

// warnRetention logs a warning if the slot retains much WAL, or is not safe for a failover.
func (f *walStream) warnRetention(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, connectWait)
	defer cancel()
	conn, err := f.connect(ctx, "source")
	if err != nil {
		return
	}
	defer hangUp(conn)
	found, err := f.lookSlot(ctx, conn)
	if err != nil {
		return
	}
	if text := found.warning(f.slot, pglogrepl.LSN(f.committed.Load())); text != "" && time.Since(f.told) > 10*slotCheckInterval {
		f.told = time.Now()
		f.log.Warn("postgres: " + text)
	}
	_ = f.warnOfStandbys(ctx, conn, &found) // The next check tries again.
}
