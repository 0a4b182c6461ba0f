package coder

// Each calls f for each encoded element of the iterable at the start of b, and returns the iterable's length in bytes.
// It rejects state-backed iterables.
func (c *Coder) Each(b []byte, f func(element []byte) error) (n int, err error) {
	if c.kind != Iterable {
		return 0, errWrongKind
	}
	total, err := count(b)
	if err != nil {
		return 0, err
	}
	n = 4
	one := func() error {
		l, err := c.parts[0].Skip(b[n:])
		if err != nil {
			return err
		}
		n += l
		return f(b[n-l : n : n])
	}
	if total != unknownCount {
		if err := repeat(total, len(b), one); err != nil {
			return 0, err
		}
		return n, nil
	}
	for {
		chunk, l, err := Varint(b[n:])
		n += l
		switch {
		case err != nil:
			return 0, err
		case chunk == 0:
			return n, nil
		case chunk < 0:
			return 0, errCount
		}
		if err := repeat(int(min(chunk, int64(len(b))+1)), len(b), one); err != nil {
			return 0, err
		}
	}
}

// repeat calls one the given number of times. The limit keeps a huge count of zero-length elements from looping.
func repeat(total, limit int, one func() error) error {
	if total > limit {
		return errLong
	}
	for range total {
		if err := one(); err != nil {
			return err
		}
	}
	return nil
}
