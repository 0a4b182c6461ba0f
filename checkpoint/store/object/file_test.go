package object

import (
	"context"
	"testing"
)

// zeroBucket has objects whose bytes are zero.
type zeroBucket struct{ Bucket }

func (zeroBucket) Read(context.Context, string, string, []byte, int64) error { return nil }

// TestSkippedPiecesAreDropped reads as a scan does that needs only the headers of a column's pages.
func TestSkippedPiecesAreDropped(t *testing.T) {
	const size = 2 * mostHeld
	f := OpenFile(t.Context(), zeroBucket{}, Info{Size: size})
	defer f.Close()
	f.Expect(Range{To: size})
	for at := int64(0); at < size; at += 1 << 20 {
		if _, err := f.ReadAt(make([]byte, 100), at); err != nil || f.held > 3*mostPiece {
			t.Fatalf("at byte %d the file holds %d bytes: %v", at, f.held, err)
		}
	}
}
