package stage

import (
	"fmt"

	"github.com/weirflow/weir/beam/coder"
)

// responseBytes is the target size of a state response for a side input, user state or a large group. SDKs require
// whole elements in each response.
const responseBytes = 256 << 10

// sideContent is the materialized content of a side input, by encoded window.
type sideContent struct {
	name string
	// values is the KV coder if the side input is read as a multimap, and otherwise nil. whole says that it is read as
	// an iterable.
	values  *coder.Coder
	whole   bool
	windows map[string]*windowContent
}

// windowContent is the content of one window of a side input.
type windowContent struct {
	all pages
	// byKey has the values by encoded key, and keys lists those keys.
	byKey map[string]*pages
	keys  pages
	// pane is the index of the pane that the content comes from.
	pane int64
}

// pages holds concatenated encoded values, divided into state responses.
type pages struct{ all [][]byte }

// add appends a value. It does not preallocate pages, because there may be many keys.
func (p *pages) add(value []byte) {
	n := len(p.all)
	if n == 0 || len(p.all[n-1])+len(value) > responseBytes && len(p.all[n-1]) > 0 {
		p.all = append(p.all, append([]byte(nil), value...))
		return
	}
	p.all[n-1] = append(p.all[n-1], value...)
}

// page returns the page for a continuation token, and the next token.
func (p *pages) page(token []byte) (data, next []byte, err error) {
	n, err := pageOf(token, len(p.all))
	if err != nil || n == len(p.all) {
		return nil, nil, err
	}
	return p.all[n], pageToken(n+1, len(p.all)), nil
}

// pageOf decodes a continuation token as a page number, and checks it against the number of pages.
func pageOf(token []byte, pageCount int) (int, error) {
	if len(token) == 0 {
		return 0, nil
	}
	v, l, err := coder.Varint(token)
	if err != nil || l != len(token) || v < 0 || v > int64(pageCount) {
		return 0, fmt.Errorf("the continuation token %x was not issued by this runner", token)
	}
	return int(v), nil
}

// pageToken is the inverse of pageOf. It returns nil after the last page.
func pageToken(n, pageCount int) []byte {
	if n >= pageCount {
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

// in returns the content of a window, which may be empty.
func (s *sideContent) in(window []byte) *windowContent {
	if c := s.windows[string(window)]; c != nil {
		return c
	}
	return new(windowContent)
}

// of returns the values of a key.
func (c *windowContent) of(key []byte) *pages {
	if p := c.byKey[string(key)]; p != nil {
		return p
	}
	return new(pages)
}
