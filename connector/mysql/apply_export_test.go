package mysql

import "testing"

// FewKeys makes a sink apply a checkpoint in many passes.
func FewKeys(t *testing.T) {
	old := maxKeys
	maxKeys = 4
	t.Cleanup(func() { maxKeys = old })
}
