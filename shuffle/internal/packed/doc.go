// Package packed encodes a batch column by column, for another process of the same program. The format is specified in
// docs/format/wire.md, and is never stored.
//
// The columns are the leaves of the record's codec, so a batch decodes to the same values as through msgpack: omitted
// fields are zero, and custom encodings are called. Numbers, event times and the lengths of strings are bit-packed
// against their minimum (frame of reference). All other leaves remain msgpack.
//
// Key hashes are random, and often larger than the packed records. The encoder omits them if it finds a column that hashes
// to exactly these values. The decoder could call the job's key function instead, but that would run user code outside
// its task, and would give a wrong hash for a key that depends on an omitted field.
package packed
