package codec

import (
	"fmt"
	"reflect"
	"strings"
)

// TypeError reports why a type cannot be encoded, which part of it is the cause, and how to fix it.
type TypeError struct {
	Type   reflect.Type // the type that was being compiled
	Path   string       // the field path to the part; empty for the type itself
	Part   reflect.Type // the part's type
	Reason string       // what is wrong with it and what to do
	// Unexported indicates that the part is rejected because it is a field that is not exported.
	Unexported bool
}

// Error names the type, the path and the reason.
func (e *TypeError) Error() string {
	if e.Path == "" {
		return fmt.Sprintf("flow/codec: type %s: %s", e.Type, e.Reason)
	}
	return fmt.Sprintf("flow/codec: type %s: field %s: %s %s", e.Type, e.Path, e.Part, e.Reason)
}

// DecodeError reports where the input does not match the type.
type DecodeError struct {
	Offset int    // offset of the first byte of the mismatched value
	Path   string // path of the field, element or key within the decoded type; may be empty
	Want   string // the expected type
	Found  string // the value that was found
}

// Error names offset, path, and what was expected and found.
func (e *DecodeError) Error() string {
	var b strings.Builder
	fmt.Fprintf(&b, "flow/codec: byte %d", e.Offset)
	if e.Path != "" {
		b.WriteString(", ")
		b.WriteString(strings.TrimPrefix(e.Path, "."))
	}
	fmt.Fprintf(&b, ": want %s, found %s", e.Want, e.Found)
	return b.String()
}

// EncodeError is the value with which Append panics when user data cannot be encoded: a custom marshaler returned an
// error or did not write exactly one msgpack value, pointers form a cycle, or a length exceeds the msgpack limit.
// Append panics because this is as rare, and as fatal for the record, as a panic in a user function, and is reported in
// the same way, whereas an error result would slow down every call. [Codec.TryAppend] returns it as an error.
type EncodeError struct {
	Type   string // the type that could not be encoded; empty if unknown
	Reason string
	Err    error // the marshaler's error, or nil
}

// Error names the type and the reason.
func (e *EncodeError) Error() string {
	s := "flow/codec: a value cannot be encoded: "
	if e.Type != "" {
		s = "flow/codec: a value of type " + e.Type + " cannot be encoded: "
	}
	s += e.Reason
	if e.Err != nil {
		s += ": " + e.Err.Error()
	}
	return s
}

// Unwrap returns the marshaler's error.
func (e *EncodeError) Unwrap() error { return e.Err }
