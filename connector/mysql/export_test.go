package mysql

import "testing"

// SmallParts has small tables read in several parts.
func SmallParts(t *testing.T) {
	partBytes = 16 << 10
	t.Cleanup(func() { partBytes = 8 << 20 })
}

// Step is called between the steps of a sink's transaction.
func Step(fn func(step string) error) Option {
	return option(func(s *sink) { s.testing.step = fn })
}

// SmallXABuffer makes sources read all but the smallest XA transactions from the server again.
func SmallXABuffer(t *testing.T) {
	size := xaBufferBytes
	xaBufferBytes = 1 << 10
	t.Cleanup(func() { xaBufferBytes = size })
}
