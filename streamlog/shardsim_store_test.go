package streamlog

import (
	"bytes"
	"context"
	"io/fs"
	"maps"
	"math"
	"slices"
	"sync"

	"github.com/weirflow/weir/streamlog/journal"
)

// simDisk has the files of one shard. It stands for the replicated store or the bucket, which have simulations of their own:
// an entry is stored whole or not at all, and only by the latest owner. No other shard can reach the files or the objects.
type simDisk struct {
	sync.Mutex
	files  map[string]*simFile
	bucket *memBucket
	epoch  int
	// cursor is the number of the latest order in the journal, or 0 if none has been seen.
	cursor uint64
}

type simFile struct {
	disk *simDisk
	data []byte
}

func (f *simFile) ReadAt(p []byte, position int64) (int, error) {
	f.disk.Lock()
	defer f.disk.Unlock()
	return bytes.NewReader(f.data).ReadAt(p, position)
}

func (*simFile) Close() error { return nil }

// fence ends the current owner's epoch, and returns the next.
func (d *simDisk) fence() int {
	d.Lock()
	defer d.Unlock()
	d.epoch++
	return d.epoch
}

// simStore is one owner's access to a disk.
type simStore struct {
	*simShard
	epoch int
}

// owning calls f with the lock of the disk, unless the owner has been replaced.
func (s *simStore) owning(f func()) error {
	s.disk.Lock()
	defer s.disk.Unlock()
	if s.disk.epoch != s.epoch {
		return journal.ErrFenced
	}
	f()
	return nil
}

func (s *simStore) Confirm(context.Context) error { return s.owning(func() {}) }

func (*simStore) Free() int64 { return math.MaxInt64 / 2 }

func (s *simStore) List() (names []string, _ error) {
	err := s.owning(func() { names = slices.Sorted(maps.Keys(s.disk.files)) })
	return names, err
}

func (s *simStore) Remove(name string) error { return s.owning(func() { delete(s.disk.files, name) }) }

func (s *simStore) Open(name string) (journal.Handle, error) {
	s.disk.Lock()
	defer s.disk.Unlock()
	switch f := s.disk.files[name]; {
	case f != nil:
		return f, nil
	case s.disk.epoch != s.epoch:
		return nil, journal.ErrUnreachable
	}
	return nil, fs.ErrNotExist
}

func (s *simStore) Create(name string, _ journal.Durability) journal.Appender {
	return &simAppender{store: s, name: name, file: &simFile{disk: s.disk}}
}

func (s *simStore) Resume(name string, apply func(int64, []byte) error) (journal.Appender, error) {
	s.disk.Lock()
	defer s.disk.Unlock()
	a := &simAppender{store: s, name: name, file: s.disk.files[name]}
	part := journal.Part{Data: bytes.NewReader(a.file.data), End: int64(len(a.file.data))}
	var err error
	a.size, err = part.Walk(0, part.End-journal.HeaderSize, func(position int64, _, metadata []byte) error { return apply(position, metadata) })
	a.file.data = a.file.data[:a.size] // A restored file has an end marker.
	return a, err
}

type simAppender struct {
	store *simStore
	name  string
	file  *simFile
	size  int64
}

func (a *simAppender) Size() int64  { return a.size }
func (*simAppender) MarkEnd() error { return nil }
func (*simAppender) Close() error   { return nil }

func (a *simAppender) Append(e *journal.Entry) error {
	if e.Size() == 0 {
		return nil
	}
	s := a.store
	w := s.world
	commands := commandsOf(e.Metadata)
	elapse(w.latency(s.dice))
	for _, c := range commands {
		w.reach(stepOf(c), false, s.number)
	}
	err := s.owning(func() {
		a.file.data = append(a.file.data, e.Encode(a.size)...)
		a.size = int64(len(a.file.data))
		s.disk.files[a.name] = a.file
		for _, c := range commands {
			s.checkCursor(c)
		}
	})
	if err != nil {
		return err
	}
	for _, c := range commands {
		w.reach(stepOf(c), true, s.number)
	}
	w.checkLeaders()
	if s.dice.chance(4) {
		elapse(w.latency(s.dice))
	}
	if s.dice.chance(2) { // Otherwise, an owner that has just been replaced still acknowledges the entry.
		return s.owning(func() {})
	}
	return nil
}

// checkCursor checks that the owners of a shard together store each order once, in sequence.
func (s *simStore) checkCursor(encoded []byte) {
	if stepOf(encoded) != "cursor" {
		return
	}
	c, _, _ := cutCommand(encoded)
	if s.disk.cursor != 0 && c.Cursor != s.disk.cursor+1 {
		s.world.violation("shard %d has applied order %d after order %d", s.number, c.Cursor, s.disk.cursor)
	}
	s.disk.cursor = c.Cursor
}

func commandsOf(operations []byte) (all [][]byte) {
	for len(operations) > 0 {
		size := appendOpSize
		if operations[0] == kindCommand {
			size = 5 + int(le.Uint32(operations[1:]))
			all = append(all, operations[:size])
		}
		operations = operations[size:]
	}
	return all
}

// stepOf names an encoded command by its key and the first key of its value, such as staging/decide. Decoding it would
// take as long as applying it.
func stepOf(encoded []byte) string {
	outer, rest := firstKey(encoded[5:])
	inner, rest := firstKey(rest)
	if string(outer) == "move" && string(inner) == "number" { // The number takes one byte, and the step follows it.
		inner, _ = firstKey(append([]byte{0x81}, rest[1:]...))
	}
	if inner != nil {
		return string(outer) + "/" + string(inner)
	}
	return string(outer)
}

// firstKey returns nil unless b begins with a small msgpack map whose first key is a short string.
func firstKey(b []byte) (key, rest []byte) {
	if len(b) < 2 || b[0]&0xf0 != 0x80 || b[1]&0xe0 != 0xa0 {
		return nil, nil
	}
	end := 2 + b[1]&0x1f
	return b[2:end], b[end:]
}
