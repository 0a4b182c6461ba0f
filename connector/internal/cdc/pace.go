package cdc

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"time"
)

const (
	// A table that cannot be queried is tried again after retryWait, and reported after each unreadyReport.
	retryWait, unreadyReport = 250 * time.Millisecond, 30 * time.Second
	// A chunk has firstChunkRows until the size of the rows is known, and then about chunkBytes.
	firstChunkRows = 4096
	chunkBytes     = 16 << 20
	maxChunkRows   = 256 << 10
)

// Pace decides when the next chunk of a table is read, and its size, for all adapters. It is not stored.
type Pace struct {
	// Retry is the time of the next attempt. Pause is the last one of a blocked table, which the adapter resets after a load.
	Retry time.Time
	Pause time.Duration

	unready time.Time // from which the table could not be queried, or at which that was last reported
	rows    int
}

// Limit returns the number of rows of the next chunk. configured is 0 unless the user has chosen it.
func (p *Pace) Limit(configured int) int { return cmp.Or(configured, p.rows, firstChunkRows) }

// Measure records the size of a full chunk.
func (p *Pace) Measure(rows, bytes int) {
	p.rows = min(max(chunkBytes/(bytes/rows+1), 1), maxChunkRows)
}

// Block delays the next attempt by a pause that doubles up to a limit.
func (p *Pace) Block(limit time.Duration) {
	p.Pause = min(max(2*p.Pause, retryWait), limit)
	p.Retry = time.Now().Add(p.Pause)
}

// Postpone receives the result of beginning a chunk. If that is an [Unready], it schedules another attempt, and returns how long
// the table has waited since it was last reported.
func (p *Pace) Postpone(err error, table string, log *slog.Logger) (waited time.Duration, postponed bool) {
	why, unready := errors.AsType[Unready](err)
	if !unready {
		p.unready = time.Time{}
		return 0, false
	}
	now := time.Now()
	p.Retry = now.Add(retryWait)
	p.unready = cmp.Or(p.unready, now)
	waited = now.Sub(p.unready)
	if waited > unreadyReport {
		p.unready = now
		log.Warn(fmt.Sprintf("the snapshot of table %s is waiting, because %s", table, why))
	}
	return waited, true
}
