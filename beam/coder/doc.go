// Package coder parses Beam's standard encodings in place, and only as far as a runner needs to.
//
// An element on the data channel is a header (timestamp, windows, pane) followed by an encoded value. The runner finds
// element boundaries, reads headers and timers, and splits a KV into key and value. It never decodes values.
//
// [Compile] builds an immutable [Coder] from a pipeline's components. A coder with an unknown URN is opaque: only its
// SDK can find the end of an element. [Wire] therefore derives two coders from each pipeline coder. The SDK coder wraps
// each opaque component in a length prefix, and the runner coder has length-prefixed bytes in the same places. Both
// describe the same bytes.
//
// In the nested context more data may follow an element, so its encoding is self-delimiting. In the outer context the
// element extends to the end of the input. The two differ only in the length prefix of an element's last bytes or
// string component. Everything on the wire uses the nested context.
//
// Invariants:
//
//  1. No input causes a panic. Malformed input returns an error that wraps [ErrMalformed].
//  2. Parsing does not allocate. Returned slices alias the input.
//  3. Parsing is linear in the element's length: Compile limits a coder's depth and component count, and zero-length
//     elements are not iterated over.
//
// A Coder is safe for concurrent use. A Wire is not.
//
// The encodings follow Beam's standard_coders.yaml, which is in testdata.
package coder
