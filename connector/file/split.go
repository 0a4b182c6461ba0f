package file

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/vmihailenco/msgpack/v5"
	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/operator"
)

// part of a file, and how far it has been read. It is stored in checkpoints as
// operator.Split.Data, a msgpack map; docs/format/file.md describes it.
type splitData struct {
	Path string `msgpack:"path"`
	// Start and End bound the split. They count bytes, but row groups in Parquet
	// files and stripes in ORC files. A record belongs to the split in which it begins.
	Start int64 `msgpack:"start"`
	End   int64 `msgpack:"end"`
	// Size and ModTime (Unix nanoseconds) are the file's when it was found.
	Size    int64 `msgpack:"size"`
	ModTime int64 `msgpack:"mtime"`
	// Work is operator.Split.Size, as it was when the split was found.
	Work int64 `msgpack:"work"`
	// Sample is the checksum of parts of the file, see sampleOf; 0 if it was not looked at.
	Sample uint64 `msgpack:"sample,omitempty"`
	// Version is what tells an object of a bucket from others that get its name.
	Version string `msgpack:"version,omitempty"`
	// Named says that a table's log names the file; Values are those that all its rows have: see Find.
	Named  bool            `msgpack:"named,omitempty"`
	Values partitionValues `msgpack:"values,omitempty"`
	// Note is the finder's own: see Find.
	Note []byte `msgpack:"note,omitempty"`
	// File is what a followed file is known by; its Size and ModTime are those of the last look.
	File *identity `msgpack:"file,omitempty"`
	// At is where to go on; At.Started is false in a split nobody has read of.
	At position `msgpack:"at"`

	follows bool // the file grows: what it was when it was found does not matter
	trusted bool // by IgnoreChanged: a file of the same size is the same
}

// partitionValues are encoded in the order of their names, so that equal splits have equal data.
type partitionValues map[string]*string

// EncodeMsgpack implements msgpack.CustomEncoder.
func (v partitionValues) EncodeMsgpack(e *msgpack.Encoder) error {
	err := e.EncodeMapLen(len(v))
	for _, name := range slices.Sorted(maps.Keys(v)) {
		err = cmp.Or(err, e.EncodeString(name), e.Encode(v[name]))
	}
	return err
}

// position is the place after the last record that was returned.
type position struct {
	Started bool `msgpack:"started,omitempty"`
	// Offset counts bytes of the file, uncompressed bytes if it is compressed: the
	// beginning of the next line, or of the current Avro block. Parquet and ORC have none.
	Offset int64 `msgpack:"offset,omitempty"`
	// Row is the number of records of the current Avro block that were returned, or rows of a Parquet
	// or ORC split that were read.
	Row int64 `msgpack:"row,omitempty"`
	// Lost says that an Avro block has to be searched for from Offset on.
	Lost bool `msgpack:"lost,omitempty"`
	// Refused says that the next line is longer than MaxRecord and was handed over as bad.
	Refused bool `msgpack:"refused,omitempty"`
	// Line counts the lines (in Avro: records) of the split so far, for messages.
	Line int64 `msgpack:"line,omitempty"`
	// Read is the part of Work that is done.
	Read int64 `msgpack:"read,omitempty"`
}

// rowPosition returns the position after some of the rows of a Parquet or ORC split.
func rowPosition(d *splitData, row, total int64) position {
	p := position{Started: true, Row: row, Line: row, Read: d.Work}
	if total > 0 {
		p.Read = int64(float64(d.Work) * (float64(row) / float64(total)))
	}
	return p
}

// whole reports whether the split is the whole file.
func (d *splitData) whole() bool { return d.Start == 0 && d.End == d.Size }

// split makes the engine's form.
func (d *splitData) split(id string) (operator.Split, error) {
	b, err := msgpack.Marshal(d)
	if err != nil {
		return operator.Split{}, fmt.Errorf("file: encoding the split %q: %w", id, err)
	}
	return operator.Split{ID: id, Data: b, Size: d.Work}, nil
}

// decodeSplit reads what split wrote. Data comes from a checkpoint, so nothing in
// it is believed.
func decodeSplit(s operator.Split) (splitData, error) {
	var d splitData
	if err := unpack.Unmarshal(s.Data, &d); err != nil {
		return d, fmt.Errorf("file: the saved position of split %q cannot be read: %w", s.ID, err)
	}
	switch {
	case d.Path == "":
		return d, fmt.Errorf("file: the saved position of split %q names no file", s.ID)
	case d.Start < 0 || d.End < d.Start || d.Size < 0 || d.Work < 0 || d.At.Offset < 0 || d.At.Row < 0 || d.At.Line < 0:
		return d, fmt.Errorf("file: the saved position of split %q is invalid: bytes %d to %d of %d, at %+v",
			s.ID, d.Start, d.End, d.Size, d.At)
	}
	return d, nil
}
