package database

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"time"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/storage"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/rowenc"
)

// The timeline is what time travel needs besides the change logs: the time of each epoch, and the definitions that each has replaced.
// Commits also delete the entries that have left the window, so an idle database does nothing for it.
//
// When the clock steps back, it shows some times twice. Those are marked as repeated, and only checkpoint numbers reach their epochs.
// Commit times that never decrease would be simpler, but would silently attribute the later commits to the wrong times.

const (
	// windowParameter is the option of a database that sets [metadata.Object.Window].
	windowParameter = "time_travel_window"
	defaultWindow   = time.Hour
	// trimInterval is the least time between two deletions from the timeline.
	trimInterval = time.Minute
	// clockResolution is how far the time of an epoch may be ahead of the clock, so that it differs from that of the previous one.
	clockResolution = time.Millisecond
	// clockDrift is how far the clock may fall behind the elapsed time, or behind that of another server, without having stepped.
	clockDrift = time.Second
)

// windowOf returns how far back a database can be read, and how long it keeps dropped objects.
func windowOf(c *metadata.Catalog) time.Duration {
	if public := c.Get(metadata.Public); public != nil && public.Window != nil {
		return *public.Window
	}
	return defaultWindow
}

// alterDatabase runs ALTER DATABASE … SET and RESET.
func (r *resolver) alterDatabase(s *parse.Alter) error {
	if name := s.Name[len(s.Name)-1]; name != r.d.name {
		return errorAt(s.Place, "0A000", "only the options of the current database can be changed").Instead("connect to %s", name)
	} else if !r.d.keepsHistory() {
		return errNoHistory
	}
	var window *time.Duration
	for _, option := range s.Options {
		switch {
		case option.Key != windowParameter:
			return errorAt(option.Place, "22023", "the only option of a database is %s", windowParameter)
		case s.Action == "reset":
		case option.Value == "0":
			window = new(time.Duration)
		default:
			value, err := durationOption(option)
			if err != nil {
				return err
			}
			window = &value
		}
	}
	return r.edit(update(metadata.Public, func(_ *metadata.Catalog, public *metadata.Object) error {
		public.Window = window
		return nil
	}))
}

// wallClock returns a reading of the clock in microseconds since 1970.
func (d *database) wallClock(t time.Time) int64 {
	if offset := d.server.o.testing.clockOffset; offset != nil {
		t = t.Add(time.Duration(offset.Load()))
	}
	return t.UnixMicro()
}

// moment is the value of a [timeKey]. It applies until the time of the next one.
type moment struct {
	epoch uint64
	// repeatedUntil is the last time that the clock has shown before it stepped back, or 0.
	repeatedUntil int64
}

func (m moment) encode() []byte {
	return binary.AppendVarint(binary.AppendUvarint(nil, m.epoch), m.repeatedUntil)
}

// timeKey sorts later times first. New keys are then next to the statistics, and a flush overlaps no file with older ones.
func timeKey(micros int64) []byte {
	return binary.BigEndian.AppendUint64([]byte{timeKeys}, ^uint64(max(micros, 0)))
}

func definitionsKey(epoch uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{definitionKeys}, epoch)
}

// momentAt returns the entry that applies to a time, and its own time. That is 0 if the timeline begins later.
func (s *snapshot) momentAt(micros int64) (m moment, since int64, _ error) {
	c, err := s.openRecords(keyRange{timeKey(micros), []byte{timeKeys + 1}})
	if err != nil {
		return m, 0, err
	} else if !c.Valid() {
		return m, 0, c.Close()
	}
	value, err := c.ValueAndErr()
	if err == nil {
		rest := rowenc.Lent(value)
		m.epoch = rowenc.Uvarint(&rest)
		m.repeatedUntil = rowenc.Varint(&rest)
		since = int64(^binary.BigEndian.Uint64(c.Key()[1:]))
	}
	return m, since, errors.Join(err, c.Close())
}

// horizon returns the first epoch whose catalog is known. Without a timeline, that is the snapshot's own.
func (s *snapshot) horizon() (epoch uint64, begun bool, _ error) {
	value, found, err := s.reader()([]byte{timeKeys})
	if !found {
		return s.epoch, false, err
	}
	return binary.BigEndian.Uint64(value), true, err
}

func setHorizon(b *storage.Batch, epoch uint64) {
	b.Set([]byte{timeKeys}, binary.BigEndian.AppendUint64(nil, epoch))
}

// catalogAt returns the catalog of an epoch from the horizon on.
func (s *snapshot) catalogAt(epoch uint64) (*metadata.Catalog, error) {
	earlier := map[metadata.ID]*metadata.Object{}
	err := s.eachIn(keyRange{definitionsKey(epoch + 1), []byte{definitionKeys + 1}}, func(key, value []byte) error {
		id := metadata.ID(binary.BigEndian.Uint32(key[len(key)-4:]))
		if _, known := earlier[id]; known {
			return nil
		}
		var o *metadata.Object
		err := json.Unmarshal(value, &o)
		earlier[id] = o
		return err
	})
	if err != nil || len(earlier) == 0 {
		return s.catalog, err
	}
	return s.catalog.With(earlier), nil
}

// earliestClock returns the earliest time that the clock can have shown since the snapshot was taken.
func (s *snapshot) earliestClock(now time.Time) int64 {
	return s.d.wallClock(now) - now.Sub(s.taken).Microseconds()
}

// timelineEnd saves a commit from reading the timeline.
type timelineEnd struct {
	repeatedUntil, trimmedAt int64
}

// writeTimeline sets the time of the epoch, and adds it to the timeline.
func (e *epoch) writeTimeline(b *storage.Batch) error {
	now := time.Now()
	e.committed = e.d.wallClock(now)
	if !e.d.keepsHistory() {
		return nil
	} else if err := e.openTimeline(b); err != nil {
		return err
	}
	end := e.timeline
	previous := e.base.committed.UnixMicro()
	window := windowOf(e.catalog).Microseconds()
	from := e.base.earliestClock(now)
	if e.committed < previous-clockResolution.Microseconds() || from < previous-clockDrift.Microseconds() {
		end.repeatedUntil = min(max(end.repeatedUntil, previous), e.committed+window)
		end.trimmedAt = e.committed
		b.DeleteRange([]byte{timeKeys, 0}, timeKey(from))
		b.Set(timeKey(from), moment{e.base.epoch, end.repeatedUntil}.encode())
	} else {
		e.committed = max(e.committed, previous+1)
	}
	if end.repeatedUntil < e.committed {
		end.repeatedUntil = 0
	}
	b.Set(timeKey(e.committed), moment{e.number, end.repeatedUntil}.encode())
	if e.committed-end.trimmedAt >= trimInterval.Microseconds() {
		end.trimmedAt = e.committed
		if err := e.trimTimeline(b, e.committed-window); err != nil {
			return err
		}
	}
	return e.writeEarlierDefinitions(b)
}

// openTimeline sets e.timeline. A new timeline begins with the previous epoch.
func (e *epoch) openTimeline(b *storage.Batch) error {
	if e.base.timeline != nil {
		e.timeline = new(*e.base.timeline)
		return nil
	}
	_, begun, err := e.base.horizon()
	if err != nil {
		return err
	} else if !begun {
		setHorizon(b, e.base.epoch)
		b.Set(timeKey(max(e.base.committed.UnixMicro(), 1)), moment{epoch: e.base.epoch}.encode())
	}
	last, _, err := e.base.momentAt(e.base.committed.UnixMicro())
	e.timeline = &timelineEnd{repeatedUntil: last.repeatedUntil}
	return err
}

// trimTimeline deletes what only the times before a cutoff need.
func (e *epoch) trimTimeline(b *storage.Batch, cutoff int64) error {
	first, since, err := e.base.momentAt(cutoff)
	if err != nil {
		return err
	}
	horizon, _, err := e.base.horizon()
	if err == nil && first.epoch > horizon {
		b.DeleteRange(timeKey(since-1), []byte{timeKeys + 1})
		b.DeleteRange(definitionsKey(horizon+1), definitionsKey(first.epoch+1))
		setHorizon(b, first.epoch)
	}
	return err
}

// writeEarlierDefinitions stores the objects that the epoch creates, changes or drops as they were, without their credentials.
func (e *epoch) writeEarlierDefinitions(b *storage.Batch) error {
	if e.catalog == e.base.catalog {
		return nil
	}
	key := func(o *metadata.Object) []byte {
		return binary.BigEndian.AppendUint32(definitionsKey(e.number), uint32(o.ID))
	}
	for _, o := range e.catalog.Objects() {
		if e.base.catalog.Get(o.ID) == nil {
			b.Set(key(o), []byte("null"))
		}
	}
	for _, o := range e.base.catalog.Objects() {
		if e.catalog.Get(o.ID) == o {
			continue
		}
		was := metadata.Object{ID: o.ID, Kind: o.Kind, Schema: o.Schema, Name: o.Name, Version: o.Version}
		was.Definition = ""
		was.Decodings = nil
		encoded, err := json.Marshal(&was)
		if err != nil {
			return err
		}
		b.Set(key(o), encoded)
	}
	return nil
}
