//go:build invariants

package invariants

// Enabled says that this is an invariants build.
const Enabled = true

// mangled is the byte that mangled memory is filled with. As text it is not
// valid UTF-8, as msgpack it is an array of 32 bits' length, as a varint it does
// not end: each reader trips over it.
const mangled = 0xdd

// Bytes mangles b up to its capacity. The owner of a buffer calls it when he
// takes the buffer back and before he fills it again.
func Bytes(b []byte) {
	b = b[:cap(b)]
	for i := range b {
		b[i] = mangled
	}
}

// Values sets every value of s, up to its capacity, to poison. For types with
// pointers the zero value is the poison to take.
func Values[T any](s []T, poison T) {
	s = s[:cap(s)]
	for i := range s {
		s[i] = poison
	}
}
