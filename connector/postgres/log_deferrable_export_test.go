package postgres

import "testing"

// HoldFewRows makes a source emit the rows of a deferrable key early.
func HoldFewRows(t *testing.T) {
	old := maxHeldBytes
	maxHeldBytes = 4 << 10
	t.Cleanup(func() { maxHeldBytes = old })
}
