package replica

import (
	"fmt"
	"testing"
	"time"

	"github.com/weirflow/weir/table"
)

// The source would parse a date that is not ordinary, although the sink does so too.
func TestOrdinaryDates(t *testing.T) {
	for month := range 13 {
		for day := range 32 {
			text := fmt.Sprintf("2026-%02d-%02d", month, day)
			if _, err := time.Parse(time.DateOnly, text); isOrdinary(table.Date.Of(), text) != (err == nil) {
				t.Errorf("%s is misjudged; parsing it gives the error %v", text, err)
			}
		}
	}
}
