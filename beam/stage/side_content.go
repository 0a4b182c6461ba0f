package stage

import (
	"fmt"

	"github.com/weirflow/weir/beam/coder"
)

// answerBytes is about how much of a side input, a state or a large group a worker gets at once.
// SDKs want whole elements in each answer.
const answerBytes = 256 << 10

// sideContent is what there is of one side input, by the encoded windows in which workers ask for it.
type sideContent struct {
	name string
	// values is the coder of pairs where somebody reads by key, nil otherwise; whole says
	// that somebody reads all elements.
	values  *coder.Coder
	whole   bool
	windows map[string]*windowContent
}

// windowContent is what there is of a window.
type windowContent struct {
	all pages
	// byKey has the values by the encoded keys, of which keys is the list.
	byKey map[string]*pages
	keys  pages
	// pane is the number of the firing that it is of.
	pane int64
}

// pages are encoded values, one behind the other, in pieces as they are given to workers.
type pages struct{ all [][]byte }

// add appends a value. It makes no small piece larger than it need be: there may be many keys.
func (p *pages) add(value []byte) {
	n := len(p.all)
	if n == 0 || len(p.all[n-1])+len(value) > answerBytes && len(p.all[n-1]) > 0 {
		p.all = append(p.all, append([]byte(nil), value...))
		return
	}
	p.all[n-1] = append(p.all[n-1], value...)
}

// page is the piece that a token asks for, and the token of the next one.
func (p *pages) page(token []byte) (data, next []byte, err error) {
	n, err := pageOf(token, len(p.all))
	if err != nil || n == len(p.all) {
		return nil, nil, err
	}
	return p.all[n], pageToken(n+1, len(p.all)), nil
}

// pageOf is the number of the page that a token asks for, of so many.
func pageOf(token []byte, many int) (int, error) {
	if len(token) == 0 {
		return 0, nil
	}
	v, l, err := coder.Varint(token)
	if err != nil || l != len(token) || v < 0 || v > int64(many) {
		return 0, fmt.Errorf("the continuation token %x was not issued by this runner", token)
	}
	return int(v), nil
}

// pageToken is the other way; there is none behind the last page.
func pageToken(n, many int) []byte {
	if n >= many {
		return nil
	}
	return coder.AppendVarint(nil, int64(n))
}

// add puts an encoded value into a window.
func (s *sideContent) add(window string, value []byte) error {
	c := s.windows[window]
	if c == nil {
		c = &windowContent{byKey: map[string]*pages{}}
		s.windows[window] = c
	}
	if s.whole {
		c.all.add(value)
	}
	if s.values == nil {
		return nil
	}
	key, v, _, err := s.values.Split(value)
	if err != nil {
		return fmt.Errorf("side input %q: key of an element: %w", s.name, err)
	}
	p := c.byKey[string(key)]
	if p == nil {
		p = new(pages)
		c.byKey[string(key)] = p
		c.keys.add(key)
	}
	p.add(v)
	return nil
}

// in is what there is of a window, which may be nothing.
func (s *sideContent) in(window []byte) *windowContent {
	if c := s.windows[string(window)]; c != nil {
		return c
	}
	return new(windowContent)
}

// of are the values of a key.
func (c *windowContent) of(key []byte) *pages {
	if p := c.byKey[string(key)]; p != nil {
		return p
	}
	return new(pages)
}
