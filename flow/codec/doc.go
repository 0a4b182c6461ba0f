// Package codec serializes values of Go types to msgpack and back. This is the wire format between tasks and the
// storage format of state; docs/format/msgpack.md specifies it.
//
// A [Codec] is compiled once per type, by [For]. Compilation walks the type by reflection and produces a tree of nodes,
// each with an operation and an offset in the value. Encoding and decoding then walk that tree over raw memory, with
// one switch per field and no reflection, interface values or allocation.
//
// Terms:
//
//   - array form: a struct encoded as an array of its fields in declaration order. It is compact, but the reader must
//     know the fields. [Codec.Append] writes it.
//   - named form: a struct encoded as a map from field name to value, which any reader can read. [Codec.AppendNamed]
//     writes it. Decoding accepts both forms, even mixed.
//   - schema: a description of a type as data ([Schema]), sent once per connection and stored once per snapshot.
//     [Codec.Reading] returns a codec that reads, by field name, array-form data written by another version of the
//     type.
//
// Invariants:
//
//  1. A type with a part that cannot be serialized is rejected when it is compiled, with an error that names the type
//     and the field path. No part of a value is omitted unless a struct tag says so.
//  2. An encoded value decodes to an equal value, with three exceptions that the format page lists: a time.Time keeps
//     its instant but loses its location and monotonic reading, pointers to the same value become pointers to copies,
//     and omitempty in named form turns an empty slice into a nil slice.
//  3. Decoding arbitrary bytes never panics, never reads out of bounds, and never allocates more than a type-dependent
//     multiple of the input length.
//  4. A decoded value shares no memory with its input, or with the value that it overwrote.
//
// A Codec is immutable and safe for concurrent use.
package codec
