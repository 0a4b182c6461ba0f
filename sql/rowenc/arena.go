package rowenc

// Arena copies bytes into strings, many of which share one allocation.
type Arena struct{ block []byte }

// Copy returns b as a string.
func (a *Arena) Copy(b []byte) string { return a.Clone(Lent(b)) }

// Clone returns a copy of b.
func (a *Arena) Clone(b string) string {
	if cap(a.block)-len(a.block) < len(b) {
		a.block = make([]byte, 0, max(len(b), min(2*cap(a.block)+512, 64<<10)))
	}
	start := len(a.block)
	a.block = append(a.block, b...)
	return Lent(a.block[start:])
}
