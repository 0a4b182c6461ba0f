package stage

import (
	"encoding/binary"
	"errors"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
)

// stateKey is an encoded user key with its hash.
type stateKey struct {
	hash flow.Hash
	key  string
}

// bags stores sequences of encoded values by key and name. A bag is stored in pages, so that a growing bag is not
// rewritten completely at each checkpoint. The first page is inline in the bag's own entry, so that a small bag costs
// one lookup.
type bags struct {
	first *state.Cells[string, string, bag]
	pages *state.Cells[string, bagPage, []byte]
}

// bag is the stored head entry of a bag.
type bag struct {
	// Pages is the number of pages, and Fill the number of bytes in the last one.
	Pages uint32 `msgpack:"n"`
	Fill  int32  `msgpack:"f"`
	// Page is the first page.
	Page []byte `msgpack:"v"`
}

// bagPage identifies a further page of a bag. Numbers start at 1.
type bagPage struct {
	Name string `msgpack:"w"`
	No   uint32 `msgpack:"n"`
}

func (b *bags) open(s state.Store, d state.Descriptor) (err error) {
	if b.first, err = state.NewCells[string, string, bag](s, d); err != nil {
		return err
	}
	d.Name += " pages"
	b.pages, err = state.NewCells[string, bagPage, []byte](s, d)
	return err
}

// bagChange is a bundle's uncommitted change to a bag. Each piece of added holds whole values, and is only ever
// appended to.
type bagChange struct {
	cleared bool
	added   [][]byte
	bytes   int
}

// add appends values. It takes ownership of data.
func (c *bagChange) add(data []byte) {
	c.bytes += len(data)
	if n := len(c.added) - 1; n >= 0 && len(c.added[n])+len(data) <= pageBytes {
		c.added[n] = append(c.added[n], data...)
		return
	}
	c.added = append(c.added, data[:len(data):len(data)])
}

func (c *bagChange) clear() {
	clear(c.added)
	c.cleared = true
	c.added = c.added[:0]
	c.bytes = 0
}

func (c *bagChange) reset() {
	c.clear()
	c.cleared = false
}

var errToken = errors.New("the continuation token was not issued by this runner")

// read returns the bag's values from a continuation token on, with the uncommitted change c applied, and the next
// token, which is nil at the end. c may be nil. A token is a page number; the pieces of c are numbered after the stored
// pages.
func (b *bags) read(o stateKey, name string, c *bagChange, token []byte) (data, next []byte, err error) {
	at := uint64(0)
	if len(token) > 0 {
		n := 0
		if at, n = binary.Uvarint(token); n != len(token) {
			return nil, nil, errToken
		}
	}
	pages := uint64(0)
	if c == nil || !c.cleared {
		if v := b.first.Find(o.hash, o.key, name); v != nil {
			pages = uint64(v.Pages)
			if at == 0 {
				// Copy the page: another goroutine sends it, and it may change meanwhile.
				data = append(data, v.Page...)
				at = 1
			}
		}
		for ; at < pages; at++ {
			if len(data) >= responseBytes {
				return data, binary.AppendUvarint(nil, at), nil
			}
			if p := b.pages.Find(o.hash, o.key, bagPage{name, uint32(at)}); p != nil {
				data = append(data, *p...)
			}
		}
	}
	if c == nil || at-pages >= uint64(len(c.added)) {
		return data, nil, nil
	}
	for i, piece := range c.added[at-pages:] {
		if len(data) >= responseBytes {
			return data, binary.AppendUvarint(nil, at+uint64(i)), nil
		}
		if data == nil {
			data = piece[:len(piece):len(piece)]
		} else {
			data = append(data, piece...)
		}
	}
	return data, nil, nil
}

// write applies a bundle's change, and reports whether the bag was empty before and is empty after. With keepTokens
// each piece becomes a page of its own, so that continuation tokens already issued stay valid.
func (b *bags) write(o stateKey, name string, c *bagChange, keepTokens bool) (was, is bool) {
	v := b.first.Find(o.hash, o.key, name)
	was = v == nil
	if c.cleared && !was {
		b.drop(o, name, v.Pages)
	}
	if len(c.added) == 0 {
		if c.cleared && !was {
			b.first.Delete(o.hash, o.key, name)
		}
		return was, was || c.cleared
	}
	v, _ = b.first.Ref(o.hash, o.key, name)
	if c.cleared {
		v.Pages = 0
		v.Fill = 0
		v.Page = v.Page[:0]
	}
	for _, piece := range c.added {
		if v.Pages == 0 || keepTokens || int(v.Fill)+len(piece) > pageBytes {
			v.Pages++
			v.Fill = 0
		}
		v.Fill += int32(len(piece))
		if v.Pages == 1 {
			v.Page = append(v.Page, piece...)
			continue
		}
		p, _ := b.pages.Ref(o.hash, o.key, bagPage{name, v.Pages - 1})
		*p = append(*p, piece...)
	}
	return was, false
}

// drop removes the pages after the first.
func (b *bags) drop(o stateKey, name string, pages uint32) {
	for no := uint32(1); no < pages; no++ {
		b.pages.Delete(o.hash, o.key, bagPage{name, no})
	}
}

// clear removes a bag.
func (b *bags) clear(o stateKey, name string) {
	if v := b.first.Find(o.hash, o.key, name); v != nil {
		b.drop(o, name, v.Pages)
		b.first.Delete(o.hash, o.key, name)
	}
}
