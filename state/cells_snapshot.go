package state

import (
	"errors"
	"unsafe"

	"github.com/weirflow/weir/flow"
)

// errTwice says that a snapshot, or several together, hold an entry twice.
var errTwice = errors.New("duplicate entry")

// Schema is the shape of the entries.
func (c *cells) Schema() Schema { return c.f.schema() }

// Freeze gives access to all entries by key group. It also gives back memory not
// needed since the last call.
func (c *cells) Freeze(maxParallelism int, r flow.KeyGroupRange) (Frozen, error) {
	c.t.trim()
	g, err := byGroup(c.f.desc, c.t.n, maxParallelism, r, c.t.each)
	if err != nil {
		return nil, err
	}
	return &frozenCells{f: &c.f, g: g}, nil
}

type frozenCells struct {
	f          *format
	g          *groups[unsafe.Pointer]
	key, value []byte
}

func (z *frozenCells) Each(g flow.KeyGroup, f func(key, value []byte) error) (err error) {
	defer caught(z.f.desc, &err)
	for _, e := range z.g.of(g) {
		z.key = z.f.appendKey(z.key[:0], e, z.f.shape.nameOf(e))
		z.value = z.f.value.Append(z.value[:0], z.f.shape.valueOf(e))
		if err := f(z.key, z.value); err != nil {
			return err
		}
	}
	return nil
}

// Loader takes entries that were written with another schema, or the same. It passes over
// what has expired.
func (c *cells) Loader(maxParallelism int, written Schema) (Loader, error) {
	return c.loader(maxParallelism, written, nil)
}

func (c *cells) loader(maxParallelism int, written Schema, loaded func(v unsafe.Pointer)) (Loader, error) {
	f, err := c.f.reading(written)
	if err != nil {
		return nil, err
	}
	return sparse{&cellsLoader{c: c, f: f, max: maxParallelism, entry: f.shape.Make(1), loaded: loaded}}, nil
}

type cellsLoader struct {
	c   *cells
	f   format
	max int
	// entry is where one is decoded.
	entry unsafe.Pointer
	// loaded is told of each value, where it is set.
	loaded func(v unsafe.Pointer)
}

func (l *cellsLoader) Load(g flow.KeyGroup, key, value []byte) error {
	k, n, read := l.entry, l.f.shape.nameOf(l.entry), l.f.shape.valueOf(l.entry)
	h, err := l.f.decodeKey(key, g, l.max, k, n)
	if err != nil {
		return err
	}
	if err := l.f.decodeValue(value, read); err != nil {
		return err
	}
	v, fresh := l.c.t.ref(h, k, n)
	if !fresh {
		return l.f.twice()
	}
	l.f.value.Layout().Set(v, read)
	if l.loaded != nil {
		l.loaded(v)
	}
	return nil
}

func (l *cellsLoader) Done() {}
