package coder

// Skip returns the length of the first element of b in the nested context.
func (c *Coder) Skip(b []byte) (int, error) {
	if c.size >= 0 && c.op == opFixed {
		if len(b) < c.size {
			return 0, errShort
		}
		return c.size, nil
	}
	switch c.op {
	case opBytes:
		return skipBytes(b)
	case opVarint:
		_, n, err := Varint(b)
		return n, err
	case opBool:
		return skipMark(b, errBool)
	case opSequence:
		return c.skipSequence(b)
	case opIterable:
		return c.skipIterable(b, false)
	case opStateBacked:
		return c.skipIterable(b, true)
	case opMap:
		return c.skipMap(b)
	case opNullable:
		return c.skipNullable(b)
	case opRow:
		return c.skipRow(b)
	case opTimer:
		var t Timer
		return c.ReadTimer(b, &t)
	case opWindowed:
		var h Header
		n, err := c.parts[1].header(b, &h)
		if err != nil {
			return 0, err
		}
		v, err := c.parts[0].Skip(b[n:])
		if err != nil {
			return 0, err
		}
		return n + v, nil
	}
	return 0, errOpaque
}

// Whole checks that b is exactly one element in the outer context, where a trailing bytes or string component has no
// length prefix.
func (c *Coder) Whole(b []byte) error {
	switch c.kind {
	case BytesKind, String:
		return nil
	case KV:
		n, err := c.parts[0].Skip(b)
		if err != nil {
			return err
		}
		return c.parts[1].Whole(b[n:])
	case WindowedValue:
		var h Header
		n, err := c.ReadHeader(b, &h)
		if err != nil {
			return err
		}
		return c.parts[0].Whole(b[n:])
	case ParamWindowedValue:
		return c.parts[0].Whole(b)
	case Nullable:
		if n, err := skipMark(b, errNull); err != nil || b[0] == 1 {
			if err != nil {
				return err
			}
			return c.parts[0].Whole(b[n:])
		}
	}
	n, err := c.Skip(b)
	if err == nil && n != len(b) {
		return errTrailing
	}
	return err
}

// Split returns the key, the value and the total length of the KV at the start of b.
func (c *Coder) Split(b []byte) (key, value []byte, n int, err error) {
	if c.kind != KV {
		return nil, nil, 0, errWrongKind
	}
	k, err := c.parts[0].Skip(b)
	if err != nil {
		return nil, nil, 0, err
	}
	v, err := c.parts[1].Skip(b[k:])
	if err != nil {
		return nil, nil, 0, err
	}
	return b[:k:k], b[k : k+v : k+v], k + v, nil
}

// skipMark skips a byte that must be 0 or 1.
func skipMark(b []byte, otherwise error) (int, error) {
	switch {
	case len(b) == 0:
		return 0, errShort
	case b[0] > 1:
		return 0, otherwise
	}
	return 1, nil
}

func (c *Coder) skipSequence(b []byte) (n int, err error) {
	if c.size >= 0 {
		if len(b) < c.size {
			return 0, errShort
		}
		return c.size, nil
	}
	parts := c.parts
	if c.kind == ParamWindowedValue {
		parts = parts[:1]
	}
	for _, p := range parts {
		l, err := p.Skip(b[n:])
		if err != nil {
			return 0, err
		}
		n += l
	}
	return n, nil
}

// skipMany returns the length of the given number of elements. Fixed-length elements are not examined; all others take
// at least one byte each, which bounds the loop.
func (c *Coder) skipMany(b []byte, total uint64) (n int, err error) {
	if c.size == 0 {
		return 0, nil
	}
	if total > uint64(len(b)) {
		return 0, errLong
	}
	if c.size > 0 && c.op != opBool {
		if total > uint64(len(b)/c.size) {
			return 0, errLong
		}
		return int(total) * c.size, nil
	}
	for range total {
		l, err := c.Skip(b[n:])
		if err != nil {
			return 0, err
		}
		n += l
	}
	return n, nil
}

// skipIterable skips a plain or state-backed iterable. Only the latter may end in a continuation token.
func (c *Coder) skipIterable(b []byte, backed bool) (int, error) {
	total, err := count(b)
	if err != nil {
		return 0, err
	}
	if total != unknownCount {
		n, err := c.parts[0].skipMany(b[4:], uint64(total))
		if err != nil {
			return 0, err
		}
		return 4 + n, nil
	}
	for n := 4; ; {
		chunk, l, err := Varint(b[n:])
		if err != nil {
			return 0, err
		}
		n += l
		switch {
		case chunk == 0:
			return n, nil
		case chunk == unknownCount && backed:
			l, err := skipBytes(b[n:])
			if err != nil {
				return 0, err
			}
			return n + l, nil
		case chunk < 0:
			return 0, errCount
		}
		l, err = c.parts[0].skipMany(b[n:], uint64(chunk))
		if err != nil {
			return 0, err
		}
		n += l
	}
}

func (c *Coder) skipMap(b []byte) (int, error) {
	total, err := count(b)
	if err != nil {
		return 0, err
	}
	if total == unknownCount {
		return 0, errCount
	}
	key, value := c.parts[0], c.parts[1]
	if key.size == 0 && value.size == 0 {
		return 4, nil
	}
	n := 4
	for range total {
		k, err := key.Skip(b[n:])
		if err != nil {
			return 0, err
		}
		v, err := value.Skip(b[n+k:])
		if err != nil {
			return 0, err
		}
		n += k + v
	}
	return n, nil
}

func (c *Coder) skipNullable(b []byte) (int, error) {
	n, err := skipMark(b, errNull)
	if err != nil || b[0] == 0 {
		return n, err
	}
	v, err := c.parts[0].Skip(b[1:])
	if err != nil {
		return 0, err
	}
	return 1 + v, nil
}

// skipRow skips the field count, the null bitmap and the non-null fields. A row written with an older schema may have
// fewer fields; a row with more fields is an error.
func (c *Coder) skipRow(b []byte) (int, error) {
	total, n, err := Varint(b)
	if err != nil {
		return 0, err
	}
	if total < 0 || total > int64(len(c.parts)) {
		return 0, errRow
	}
	nulls, l, err := Bytes(b[n:])
	if err != nil {
		return 0, err
	}
	n += l
	if c.ambiguous && len(nulls) > 0 {
		return 0, errAmbiguousNulls
	}
	for i, f := range c.parts {
		if i >= int(total) {
			break
		}
		if i/8 < len(nulls) && nulls[i/8]&(1<<(i%8)) != 0 {
			continue
		}
		l, err := f.Skip(b[n:])
		if err != nil {
			return 0, err
		}
		n += l
	}
	return n, nil
}
