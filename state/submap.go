package state

import (
	"reflect"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/layout"
)

// submap is the map of one key: its entries in a row, so that walking them is
// fast and its order depends on nothing but the calls made; and an index as soon
// as there are too many to look through.
type submap struct {
	entries layout.Slice
	index   *table // the number of each by its key
}

// indexed is the number of entries from which a map has an index, and below half
// of which it loses it.
const indexed = 16

// pairs is what all maps of a state have in common: the types of their entries, each a value
// with its key.
type pairs struct {
	*shape
	index *shape
	value *layout.Type
}

func pairsOf(u, v reflect.Type) (*pairs, error) {
	none := reflect.TypeFor[struct{}]()
	entry, err := shapeOf(u, none, v)
	if err != nil {
		return nil, err
	}
	index, err := shapeOf(u, none, reflect.TypeFor[int32]())
	if err != nil {
		return nil, err
	}
	return &pairs{shape: entry, index: index.lending(), value: layout.Of(v)}, nil
}

// entry is where key and value of entry i of a map are. The whole is at its key.
func (p *pairs) entry(s *submap, i int) (u, v unsafe.Pointer) {
	u = p.At(s.entries.Data, i)
	return u, p.valueOf(u)
}

func (p *pairs) hash(u unsafe.Pointer) flow.Hash { return p.key.Hash(u) }

// append adds an entry that is not there. The key gets strings of its own where they may be
// parts of something larger.
func (p *pairs) append(s *submap, u, v unsafe.Pointer, owned bool) {
	p.Grow(&s.entries, 1)
	s.entries.Len++
	last := s.entries.Len - 1
	key, value := p.entry(s, last)
	p.key.Layout().Set(key, u)
	p.value.Set(value, v)
	if !owned {
		ownStrings(key, p.strings)
	}
	if s.index != nil {
		p.number(s, last)
	} else if s.entries.Len >= indexed {
		s.index = &table{}
		s.index.init(p.index, true)
		for i := range s.entries.Len {
			p.number(s, i)
		}
	}
}

// number enters entry i into the index.
func (p *pairs) number(s *submap, i int) {
	u, _ := p.entry(s, i)
	at, _ := s.index.ref(p.hash(u), u, nil)
	*(*int32)(at) = int32(i)
}

// remove takes out entry i; the last one takes its place.
func (p *pairs) remove(s *submap, i int) {
	last := s.entries.Len - 1
	u, _ := p.entry(s, i)
	if s.index != nil {
		s.index.remove(p.hash(u), u, nil)
	}
	end := p.At(s.entries.Data, last)
	if i != last {
		p.Set(u, end)
		if s.index != nil {
			p.number(s, i)
		}
	}
	p.Clear(end, 1)
	s.entries.Len = last
	if last < indexed/2 {
		s.index = nil
	}
	if c := s.entries.Cap; c > indexed && last < c/4 {
		data := p.Make(c / 2)
		p.Copy(data, s.entries.Data, last)
		s.entries.Data = data
		s.entries.Cap = c / 2
	}
}

func (p *pairs) find(s *submap, u unsafe.Pointer) int {
	if s.index != nil {
		if at := s.index.get(p.hash(u), u, nil); at != nil {
			return int(*(*int32)(at))
		}
		return -1
	}
	for i := range s.entries.Len {
		if p.holds(p.At(s.entries.Data, i), u, nil) {
			return i
		}
	}
	return -1
}

func (p *pairs) bytes(s *submap) int64 {
	n := int64(s.entries.Cap) * int64(p.Size)
	if s.index != nil {
		n += s.index.bytes
	}
	return n
}
