package logical

import "maps"

// Properties describes the stream of rows that a node produces.
type Properties struct {
	// Unbounded reports that the stream has no end.
	Unbounded bool
	// Retracting reports that the stream may retract rows that it has emitted.
	Retracting bool
	watermarks watermarkColumns
}

// watermarkColumns maps the index of each column that the watermark applies to, to its description.
type watermarkColumns map[int]watermarkColumn

// watermarkColumn describes a time column whose values follow the watermark.
type watermarkColumn struct {
	// lag is the number of microseconds by which the watermark must have passed a value before rows with it are late.
	lag int64
	// closes reports that an operator may finalise a key of this column when the watermark passes it. That holds for
	// the bounds of a window, which drops late rows by definition, and for a column that is never late and never NULL.
	closes bool
}

// WatermarkLag returns the number of microseconds by which the watermark must have passed a value of a column before
// rows with that value are late. ok is false if the watermark does not apply to the column. Every column of a bounded
// stream qualifies, because its watermark advances only at the end of the input.
func (p Properties) WatermarkLag(column int) (lag int64, ok bool) {
	if !p.Unbounded {
		return 0, true
	}
	w, ok := p.watermarks[column]
	return w.lag, ok
}

// watermarkOf describes an expression that is a watermark column plus or minus a constant interval.
func (p Properties) watermarkOf(e Expr) (w watermarkColumn, ok bool) {
	column, offset, ok := ColumnOffset(e)
	if !ok {
		return w, false
	}
	w, ok = p.watermarks[column]
	w.lag -= offset
	return w, ok
}

// copyWatermarks returns the watermark columns in a map that the caller may modify.
func (p Properties) copyWatermarks() watermarkColumns {
	columns := watermarkColumns{}
	maps.Copy(columns, p.watermarks)
	return columns
}

// unionProperties returns the properties of the union of several streams.
func unionProperties(inputs []Properties) Properties {
	var out Properties
	for _, in := range inputs {
		out.Retracting = out.Retracting || in.Retracting
		switch {
		case !in.Unbounded:
		case out.watermarks == nil:
			out.watermarks = in.copyWatermarks()
		default:
			for column, w := range out.watermarks {
				if other, ok := in.watermarks[column]; ok {
					out.watermarks[column] = w.merge(other)
				} else {
					delete(out.watermarks, column)
				}
			}
		}
	}
	return out
}

// merge describes a column that has the values of both w and other.
func (w watermarkColumn) merge(other watermarkColumn) watermarkColumn {
	return watermarkColumn{lag: max(w.lag, other.lag), closes: w.closes && other.closes}
}
