// Package keyhash builds the functions that hash keys to a [flow.Hash].
//
// State is stored by key group, and a key's hash determines its key group. The hash of a value is therefore part of the
// storage format: it is the same in every process, on every platform and in every release, which golden tests verify.
//
// The hash depends on the value, not on the type: a number has the same hash in all integer types, and a named type has
// the hash of its underlying type. Two keys that are equal by == have equal hashes.
//
//   - Integers and bool: a bijective 64-bit mixer, so that distinct integers never collide.
//   - Floats: their bits as a float64. Both zeros are one key and all NaNs are one key, also for [Type.Equal].
//   - Strings and byte arrays: XXH3-64 of the bytes.
//   - Structs and other arrays: the hashes of their parts, combined in order, regardless of nesting. Blank fields are
//     ignored, as they are by ==.
//
// Types whose values have no meaning in another process (pointers, channels and interfaces) are rejected with an error
// that names the field. So is time.Time, because == compares more than its instant.
//
// Both halves of a hash are uniformly distributed: key groups use the high 32 bits, and hash tables use the low bits.
//
// The returned functions are pure and may be called from any goroutine.
package keyhash
