package coder

import "github.com/weirflow/weir/beam/urn"

// Kind is the kind of value that a coder encodes.
type Kind uint8

// The kinds of Beam's standard coders, and Opaque for all others.
const (
	Opaque Kind = iota
	BytesKind
	String
	KV
	Bool
	VarintKind
	Double
	Iterable
	TimerKind
	IntervalWindow
	LengthPrefix
	GlobalWindow
	WindowedValue
	ParamWindowedValue
	StateBackedIterable
	CustomWindow
	Row
	ShardedKey
	Nullable
	// field is a built-in component, such as a row's field, that has no coder id.
	field
)

// standard lists the coders that the runner can parse, with their component counts.
var standard = map[string]struct {
	kind  Kind
	parts int
}{
	urn.CoderBytes:               {BytesKind, 0},
	urn.CoderString:              {String, 0},
	urn.CoderKV:                  {KV, 2},
	urn.CoderBool:                {Bool, 0},
	urn.CoderVarint:              {VarintKind, 0},
	urn.CoderDouble:              {Double, 0},
	urn.CoderIterable:            {Iterable, 1},
	urn.CoderTimer:               {TimerKind, 2},
	urn.CoderIntervalWindow:      {IntervalWindow, 0},
	urn.CoderLengthPrefix:        {LengthPrefix, 1},
	urn.CoderGlobalWindow:        {GlobalWindow, 0},
	urn.CoderWindowedValue:       {WindowedValue, 2},
	urn.CoderParamWindowedValue:  {ParamWindowedValue, 2},
	urn.CoderStateBackedIterable: {StateBackedIterable, 1},
	urn.CoderCustomWindow:        {CustomWindow, 1},
	urn.CoderRow:                 {Row, 0},
	urn.CoderShardedKey:          {ShardedKey, 1},
	urn.CoderNullable:            {Nullable, 1},
}

// IsWindow reports whether k is a window coder.
func (k Kind) IsWindow() bool {
	return k == GlobalWindow || k == IntervalWindow || k == CustomWindow
}

// op is the layout of an element, which determines how its end is found.
type op uint8

const (
	opOpaque      op = iota
	opFixed          // size bytes
	opBool           // a byte that is 0 or 1
	opVarint         // a varint
	opBytes          // length-prefixed bytes
	opSequence       // all parts, concatenated
	opIterable       // a count, then that many of part 0
	opStateBacked    // like opIterable, or chunks that end in a continuation token
	opMap            // a count, then that many pairs of part 0 and part 1
	opNullable       // a null marker, then part 0 unless null
	opRow            // the parts are the fields, in encoding order
	opTimer          // part 0 is the key, part 1 the window
	opWindowed       // part 0 is the value, part 1 the window
)
