package coder

// Nests reports whether Nest supports c: an opaque component must come last.
func (c *Coder) Nests() bool {
	switch {
	case c.opaque == "" || c.opaque == c.id:
		return true
	case c.kind == KV:
		return c.parts[0].opaque == "" && c.parts[1].Nests()
	}
	return c.kind == Nullable && c.parts[0].Nests()
}

// Nest converts the element b from the outer context, which TestStream events use, to the nested context of the wire,
// and appends it to dst. c is the pipeline's original coder, not the runner coder.
func (c *Coder) Nest(dst, b []byte) ([]byte, error) {
	switch {
	case c.kind == BytesKind || c.kind == String || c.opaque == c.id && c.opaque != "":
		return AppendBytes(dst, b), nil
	case c.kind == KV && c.parts[0].opaque == "":
		n, err := c.parts[0].Skip(b)
		if err != nil {
			return nil, err
		}
		return c.parts[1].Nest(append(dst, b[:n]...), b[n:])
	case c.kind == Nullable:
		n, err := skipMark(b, errNull)
		if err != nil || b[0] == 0 && len(b) == 1 {
			return append(dst, b...), err
		}
		if b[0] == 0 {
			return nil, errTrailing
		}
		return c.parts[0].Nest(append(dst, b[:n]...), b[n:])
	case c.opaque != "":
		return nil, errOpaque
	}
	n, err := c.Skip(b)
	if err == nil && n != len(b) {
		err = errTrailing
	}
	if err != nil {
		return nil, err
	}
	return append(dst, b...), nil
}
