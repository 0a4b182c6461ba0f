//go:build !invariants

package invariants

// Enabled says that this is an invariants build.
const Enabled = false

// Bytes mangles b up to its capacity. The owner of a buffer calls it when he
// takes the buffer back and before he fills it again.
func Bytes(b []byte) {}

// Values sets every value of s, up to its capacity, to poison. For types with
// pointers the zero value is the poison to take.
func Values[T any](s []T, poison T) {}
