package exec

import (
	"strings"
	"testing"

	"github.com/weirflow/weir/sql/internal/rowenc"
)

// TestDivisionDamaged: rows that the disk gives back changed are an error, and no other rows.
func TestDivisionDamaged(t *testing.T) {
	var d division
	defer d.close()
	row := rowenc.Encoded{Key: "k", Row: strings.Repeat("r", pieceBytes)}
	if err := d.add(0, &row); err != nil {
		t.Fatal(err)
	}
	written := d.of[0].pieces[0]
	if b, err := d.read(written); err != nil || !strings.HasSuffix(string(b), row.Row) {
		t.Fatalf("%d bytes are read, %v", len(b), err)
	}
	if _, err := d.file.WriteAt([]byte("x"), 100); err != nil {
		t.Fatal(err)
	}
	if _, err := d.read(written); err == nil || !strings.Contains(err.Error(), "other bytes") {
		t.Errorf("a changed byte gives %v", err)
	}
}
