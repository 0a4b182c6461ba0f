package mysql

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/go-mysql-org/go-mysql/replication"

	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
)

// xaBufferBytes bounds the memory for the row events of undecided XA transactions. Tests lower it.
var xaBufferBytes = 32 << 20

// maxPreparedXA bounds the number of prepared XA transactions in a position.
const maxPreparedXA = 4096

// preparedXA locates a prepared XA transaction that changed a captured table.
type preparedXA struct {
	XID string `msgpack:"xid"`
	// GTID, File and Offset are the position immediately before the transaction's changes.
	GTID   string `msgpack:"gtid,omitempty"`
	File   string `msgpack:"file,omitempty"`
	Offset uint64 `msgpack:"offset,omitempty"`
}

// xaTransaction holds the changes of an XA transaction.
type xaTransaction struct {
	preparedXA
	captured bool // It changed a captured table.
	events   []rowsEvent
	bytes    int // counted in xaState.bytes
	// incomplete is true if the events must be read from the server again.
	incomplete bool
}

type rowsEvent struct {
	relation *relation
	kind     replication.EventType
	body     []byte
}

// xaState defers the changes of XA transactions until they commit.
//
// The binlog has the rows of an XA transaction at its XA PREPARE, and the decision later, as a separate transaction.
// MySQL logs XA COMMIT ONE PHASE in the same way, with a flag after the rows. The decoder buffers the row events, and
// emits them as the changes of the transaction that commits them. The position records only where each prepared
// transaction is. If its events did not fit the buffer, or the job has restarted, a second connection reads them again.
type xaState struct {
	current    *xaTransaction            // whose events are arriving
	buffered   map[string]*xaTransaction // prepared, by XID
	committing *xaTransaction            // whose changes are being emitted
	bytes      int
	// rereading is the transaction whose events the decoder collects, if it belongs to the second connection.
	rereading *xaTransaction
}

func (x *xaState) release(t *xaTransaction) {
	x.bytes -= t.bytes
	t.bytes = 0
}

func (d *decoder) beginXA() {
	d.open = true
	d.xa.current = &xaTransaction{}
}

// bufferXA keeps a row event of the current XA transaction.
func (d *decoder) bufferXA(e rowsEvent) {
	t := d.xa.current
	if t == nil {
		return // The second connection skips other transactions.
	}
	if !t.captured {
		at := d.now()
		t.captured = true
		t.GTID = at.GTID
		t.File = at.File
		t.Offset = at.Offset
	}
	const overhead = 64
	switch size := len(e.body) + overhead; {
	case d.xa.rereading != nil:
		t = d.xa.rereading
	case t.incomplete || d.xa.bytes+size > xaBufferBytes:
		d.xa.release(t)
		t.events = nil
		t.incomplete = true
		return
	default:
		t.bytes += size
		d.xa.bytes += size
	}
	e.body = bytes.Clone(e.body)
	t.events = append(t.events, e)
}

// prepareXA handles the event that ends the changes of an XA transaction.
func (d *decoder) prepareXA(onePhase bool) error {
	t := d.xa.current
	d.xa.current = nil
	switch {
	case t == nil:
	case d.xa.rereading != nil && t.XID == d.xa.rereading.XID: // Its tables may no longer be followed.
		d.xa.rereading.incomplete = false
	case !t.captured:
	case d.xa.rereading != nil:
		return d.gap("the binlog no longer has the XA transaction " + d.xa.rereading.XID + " at its position")
	case onePhase:
		d.xa.committing = t
		return nil
	case len(d.Prepared) >= maxPreparedXA:
		return flow.CodeSourceChanged.Wrap(userFailure("more than %d XA transactions that changed the captured tables are prepared at "+
			"the same time", maxPreparedXA),
			dbrow.Resnapshot.Prefix("commit or roll back those that XA RECOVER lists, and "))
	default:
		d.Prepared = append(slices.Clip(d.Prepared), t.preparedXA)
		if d.xa.buffered == nil {
			d.xa.buffered = map[string]*xaTransaction{}
		}
		d.xa.buffered[t.XID] = t
	}
	return d.commit()
}

// completeXA handles XA COMMIT and XA ROLLBACK. A transaction that the position does not list changed no captured
// table: the snapshot waits for prepared transactions that did.
func (d *decoder) completeXA(xid string, commit bool) error {
	i := slices.IndexFunc(d.Prepared, func(p preparedXA) bool { return p.XID == xid })
	if i < 0 {
		return d.commit()
	}
	t := d.xa.buffered[xid]
	if t == nil {
		t = &xaTransaction{preparedXA: d.Prepared[i], incomplete: true}
	}
	if !commit {
		return d.finishXA(t)
	}
	d.xa.committing = t
	return nil
}

// finishXA forgets a transaction, and advances the position past its decision.
func (d *decoder) finishXA(t *xaTransaction) error {
	d.xa.release(t)
	d.xa.committing = nil
	delete(d.xa.buffered, t.XID)
	d.Prepared = slices.DeleteFunc(slices.Clone(d.Prepared), func(p preparedXA) bool { return p.XID == t.XID })
	return d.commit()
}

// emitXA decodes the next event of the committing transaction, and returns a positive size.
func (d *decoder) emitXA() (size int, err error) {
	t := d.xa.committing
	if len(t.events) == 0 {
		return 1, d.finishXA(t)
	}
	e := t.events[0]
	t.events[0], t.events = rowsEvent{}, t.events[1:]
	return len(e.body), d.decodeRows(e.relation, e.kind, e.body)
}

// rereadXA reads the next row event of the committing transaction from the server, unless it is in memory.
func (l *binlogReader) rereadXA(ctx context.Context) error {
	t := l.xa.committing
	if t == nil || !t.incomplete || len(t.events) > 0 {
		return nil
	}
	if l.second == nil {
		if err := l.openSecond(ctx, t); err != nil {
			return err
		}
	}
	second := l.second
	defer second.Watch(ctx)()
	for t.incomplete && len(t.events) == 0 {
		n, err := second.inner()
		if n == 0 && err == nil {
			err = second.nextEvent()
		}
		if err != nil {
			return err
		}
		if t.incomplete && second.xa.current == nil && second.Reached() {
			return second.gap("the binlog no longer has the XA transaction " + t.XID)
		}
	}
	_ = l.feed.SetReadDeadline(time.Now().Add(silence))
	if t.incomplete {
		return nil
	}
	l.second = nil
	return second.Close()
}

func (l *binlogReader) openSecond(ctx context.Context, t *xaTransaction) error {
	c, err := l.connect(ctx)
	if err != nil {
		return err
	}
	second := &binlogReader{feed: newFeed(c), bytes: new(int)}
	if second.mark, err = c.position(ctx, &l.about); err == nil {
		second.decoder, err = newDecoder(l.source, place{GTID: t.GTID, File: t.File, Offset: t.Offset})
	}
	if err == nil {
		second.xa.rereading = t
		second.followed = l.followed
		err = second.feed.dump(ctx, &second.reached)
	}
	if err != nil {
		return errors.Join(err, c.Close())
	}
	l.second = second
	return nil
}
