package physical

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
)

const (
	formatName = "weir-sql-plan"
	// FormatVersion is the version that [Encode] writes, and the latest that [Decode] reads.
	FormatVersion = 1
	// MaxEncodedSize is the maximum size of an encoded plan, in bytes.
	MaxEncodedSize = 64 << 20
)

// ErrNewerFormat is returned by [Decode], for use with [errors.Is], if a later release has written the plan.
var ErrNewerFormat = errors.New("the SQL plan was written by a newer release of Weir")

// envelope is the outermost message of a stored plan: see docs/format/sql.md.
type envelope struct {
	Format   string          `json:"format"`
	Version  int             `json:"version"`
	Checksum string          `json:"checksum"`
	Plan     json.RawMessage `json:"plan"`
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checksum(data []byte) string { return fmt.Sprintf("%08x", crc32.Checksum(data, castagnoli)) }

// Encode returns the stored form of a plan. It is deterministic, and contains no table options.
func Encode(p *Plan) ([]byte, error) {
	c := &coder{}
	body := appendJSON(nil, planMessage(c, p, nil))
	if c.err != nil {
		return nil, fmt.Errorf("encoding the SQL plan: %w", c.err)
	}
	data := fmt.Appendf(nil, `{"format":%q,"version":%d,"checksum":%q,"plan":%s}`, formatName, FormatVersion, checksum(body), body)
	if len(data) > MaxEncodedSize {
		return nil, fmt.Errorf("the SQL plan has %d bytes, and the limit is %d: split the statement into several jobs",
			len(data), MaxEncodedSize)
	}
	return data, nil
}

// Decode reads a stored plan. The result can be explained and compared; [Plan.Resolve] prepares it for running.
func Decode(data []byte) (*Plan, error) {
	p, err := decode(data)
	if err != nil && !errors.Is(err, ErrNewerFormat) {
		return nil, fmt.Errorf("the stored SQL plan is invalid: %w", err)
	}
	return p, err
}

func decode(data []byte) (*Plan, error) {
	if len(data) > MaxEncodedSize {
		return nil, fmt.Errorf("it has %d bytes, and the limit is %d", len(data), MaxEncodedSize)
	}
	// The version is read first, because a later version may have another envelope.
	var header struct {
		Format  string `json:"format"`
		Version int    `json:"version"`
	}
	switch err := json.Unmarshal(data, &header); {
	case err != nil:
		return nil, err
	case header.Format != formatName:
		return nil, fmt.Errorf("its format is %.40q, not %q", header.Format, formatName)
	case header.Version > FormatVersion:
		return nil, fmt.Errorf("%w: it has format version %d, and this release reads up to version %d; upgrade Weir on this host",
			ErrNewerFormat, header.Version, FormatVersion)
	case header.Version < 1:
		return nil, fmt.Errorf("format version %d is unknown", header.Version)
	}
	var e envelope
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	if err := d.Decode(&e); err != nil {
		return nil, err
	}
	var body bytes.Buffer
	if err := json.Compact(&body, e.Plan); err != nil {
		return nil, err
	}
	if checksum(body.Bytes()) != e.Checksum {
		return nil, errors.New("its checksum does not match")
	}
	return decodeBody(body.Bytes())
}

// decodeBody reads the plan message of a stored plan.
func decodeBody(body []byte) (*Plan, error) {
	var stored any
	d := json.NewDecoder(bytes.NewReader(body))
	d.UseNumber()
	if err := d.Decode(&stored); err != nil {
		return nil, err
	}
	p, c := &Plan{}, &coder{decoding: true}
	planMessage(c, p, stored)
	if c.err != nil {
		return nil, c.err
	}
	return p, nil
}
