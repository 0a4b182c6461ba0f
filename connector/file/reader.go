package file

import (
	"errors"
	"fmt"

	"github.com/weirflow/weir/operator"
)

// cursor reads one split of one format.
type cursor[T any] interface {
	// read appends at most max records. It may append none and not be done: after
	// bad records, or within a very long one. It does not look at more than some
	// hundred kilobytes.
	read(into *operator.Records[T], max int) (done bool, err error)
	// position is the place after the last record read returned.
	position() position
	// where is that of the last record, for people.
	where() string
	close() error
}

// opener makes a cursor that goes on at d.At. It owns in from then on, also if it
// fails.
type opener[T any] func(in *input, d splitData, env *environment) (cursor[T], error)

// environment is what cursors need besides their split.
type environment struct {
	set *settings
	ctx *operator.ReaderContext
	// quotes says that records are CSV, where a quoted field may hold line ends.
	quotes bool
	json   bool // they are JSON Lines
	// returned counts the rows of all splits, for a scan with a limit, and lastPlace orders the latest of them.
	returned  int64
	lastPlace string
	// documents also accepts JSON arrays and values that span lines.
	documents bool
	// warned reports that the reader has logged a column that the schema lacks.
	warned bool
	// lends allows the cursors of a table to return lent chunks. Those of row formats then share vectors.
	lends        bool
	vectors      *rowVectors
	restrictions []restriction
}

// bad hands over a bad record. raw may be of any length.
func (e *environment) bad(where string, raw []byte, reason string) error {
	return e.ctx.Bad(operator.BadRecord{
		Operator: e.ctx.Name,
		Where:    where,
		Raw:      append([]byte(nil), raw[:min(len(raw), operator.MaxBadRaw)]...),
		Reason:   reason,
		Time:     noTime,
	})
}

// reader reads splits one after the other. All formats share it.
type reader[T any] struct {
	env    environment
	open   opener[T]
	splits []*held[T]
	last   *held[T] // the split of the last Read, for Where
	unit   string   // what a position's Line counts
}

// held is a split of a reader.
type held[T any] struct {
	id     string
	data   splitData
	in     *input
	cur    cursor[T] // nil until it is read
	paused bool
	read   int64 // of in.read, what was reported

	records  int64 // that were returned
	compared bool  // with the fields of T
	from     int64 // the position's Line before the last Read
	got      int   // records of the last Read
}

// Add takes one more split.
func (r *reader[T]) Add(s operator.Split) error {
	d, err := decodeSplit(s)
	if err != nil {
		return err
	}
	r.splits = append(r.splits, &held[T]{id: s.ID, data: d})
	return nil
}

// Read reads on in the first split that is not paused.
func (r *reader[T]) Read(into *operator.Records[T], max int) (operator.Status, error) {
	for i, h := range r.splits {
		if h.paused {
			continue
		}
		r.last = h
		into.Split = h.id
		before := h.data.At.Read
		done, err := r.step(h, into, max)
		if err != nil {
			if h.data.Named && errors.Is(err, ErrVanished) {
				err = missingDataFile(h.data.Path)
			}
			return operator.More, err
		}
		if done {
			into.Done = true
			into.Progress = h.data.Work - before
			r.splits = append(r.splits[:i], r.splits[i+1:]...)
		}
		return operator.More, nil
	}
	return operator.WaitForWake, nil
}

// step opens the split if need be, and reads once.
func (r *reader[T]) step(h *held[T], into *operator.Records[T], max int) (done bool, err error) {
	if h.cur == nil {
		h.data.trusted = r.env.set.ignoreChanged
		h.in, err = openInput(r.env.set.fs, &h.data)
		if errors.Is(err, ErrVanished) && h.data.trusted {
			r.env.ctx.Log.Warn("a file that was listed no longer exists; the job continues without it",
				"source", r.env.ctx.Name, "file", h.data.Path, "bytes that were not read", h.data.Size-h.data.At.Read)
			return true, nil
		}
		if err != nil {
			return false, err
		}
		h.cur, err = r.open(h.in, h.data, &r.env)
	}
	if err == nil {
		before := h.data.At.Read
		done, err = h.readCursor(&r.env, into, max)
		if h.data.At.Read < before { // a decoder's read-ahead differs from run to run
			h.data.At.Read = before
		}
		into.Progress = h.data.At.Read - before
	}
	into.Bytes = h.in.read - h.read
	h.read = h.in.read
	if errors.Is(err, errCorrupt) || errors.Is(err, errCutOff) {
		// Before the file is blamed: is it still the one that was found?
		if cerr := h.in.check(h.data.At.Offset); cerr != nil {
			return false, cerr
		}
	}
	if errors.Is(err, errCorrupt) {
		return false, broken(r.Where(), err)
	}
	if errors.Is(err, errCutOff) {
		var rest []byte
		if c, ok := h.cur.(interface{ rest() []byte }); ok {
			rest = c.rest()
		}
		if err = r.env.bad(r.Where(), rest, err.Error()); err != nil {
			return false, err
		}
		done = true
	}
	if err != nil || !done {
		return false, err
	}
	if err := h.in.check(h.data.At.Offset); err != nil {
		return false, err
	}
	return true, h.close()
}

// readCursor reads once from the open cursor and records its position. After the first records it reports the fields of T
// that the file lacks.
func (h *held[T]) readCursor(env *environment, into *operator.Records[T], max int) (done bool, err error) {
	h.from = h.cur.position().Line
	done, err = h.cur.read(into, max)
	h.data.At = h.cur.position()
	h.got = len(into.Values)
	h.records += int64(h.got)
	if !h.compared && h.records > 0 && (done || h.records >= sampled) && err == nil {
		h.compared = true
		if c, ok := h.cur.(wants); ok && !env.unmatched(c, &h.data, h.records) {
			env.compare(c, &h.data, h.records, done)
		}
	}
	return done, err
}

func (h *held[T]) close() error {
	var err error
	if h.cur != nil {
		err = h.cur.close()
		h.cur = nil
	}
	if h.in != nil {
		err = errors.Join(err, h.in.Close())
		h.in = nil
	}
	if err != nil {
		return external(true, fmt.Errorf("file: closing %s: %w", h.data.Path, err))
	}
	return nil
}

// noFile is the place before the first record.
const noFile = "no file yet"

// Where is the place of the last record.
func (r *reader[T]) Where() string {
	if r.last == nil {
		return noFile
	}
	return r.last.where()
}

func (h *held[T]) where() string {
	if h.cur != nil {
		return h.cur.where()
	}
	return h.data.Path
}

// Place is where record i of the last Read is. That is known where each line was a record, or lines are counted as such.
func (r *reader[T]) Place(i int) string {
	if h := r.last; h != nil {
		return h.data.place(r.unit, h.from, h.got, i)
	}
	return ""
}

// place is where record i is of the got ones that were read last, behind line from.
func (d *splitData) place(unit string, from int64, got, i int) string {
	if got == 0 {
		return ""
	}
	first, last := from+1, d.At.Line
	if i >= 0 && last-from == int64(got) {
		first += int64(i)
		last = first
	}
	part := ""
	if d.Start > 0 {
		part = fmt.Sprintf(" of the split that begins at %d", d.Start)
	}
	switch {
	case first < last:
		return fmt.Sprintf("%s: %ss %d to %d%s", d.Path, unit, first, last, part)
	case part == "" && unit == "line":
		return fmt.Sprintf("%s:%d", d.Path, first)
	}
	return fmt.Sprintf("%s: %s %d%s", d.Path, unit, first, part)
}

// Snapshot is the splits it holds, with their positions.
func (r *reader[T]) Snapshot() ([]operator.Split, error) {
	splits := make([]operator.Split, 0, len(r.splits))
	for _, h := range r.splits {
		s, err := h.data.split(h.id)
		if err != nil {
			return nil, err
		}
		splits = append(splits, s)
	}
	return splits, nil
}

// Pause stops and resumes a split.
func (r *reader[T]) Pause(split string, paused bool) {
	for _, h := range r.splits {
		if h.id == split {
			h.paused = paused
			if !paused {
				r.env.ctx.Wake()
			}
		}
	}
}

// Queued reports whether a split waits for others: a reader has several after a restart.
func (r *reader[T]) Queued(split string) bool { return r.last == nil || r.last.id != split }

// Close closes the open files.
func (r *reader[T]) Close() error {
	var err error
	for _, h := range r.splits {
		err = errors.Join(err, h.close())
	}
	r.splits = nil
	return errors.Join(err, leave(r.env.set.fs))
}
