package state

// Transient is a Store that can report that its snapshots will never be restored. In that case, state that the task
// itself no longer needs can be discarded.
type Transient interface {
	Transient() bool
}

// IsTransient reports whether the snapshots of s will never be restored.
func IsTransient(s Store) bool {
	t, ok := s.(Transient)
	return ok && t.Transient()
}
