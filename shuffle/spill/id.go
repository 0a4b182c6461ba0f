package spill

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"github.com/weirflow/weir/flow"
)

// ID names an output.
type ID struct {
	Job      flow.JobID   `msgpack:"job"`
	Exchange flow.EdgeID  `msgpack:"exchange"`
	Producer int          `msgpack:"producer"` // subtask
	Attempt  flow.Attempt `msgpack:"attempt"`
}

// String is for logs and errors.
func (id ID) String() string {
	return fmt.Sprintf("job %s, exchange %s, producer %d, attempt %d", id.Job, id.Exchange, id.Producer, id.Attempt)
}

// line is what the attempts of one producer have in common.
func (id ID) line() ID { id.Attempt = 0; return id }

// check refuses what cannot be stored.
func (id ID) check() error {
	if id.Job == "" || id.Exchange.To == "" || id.Producer < 0 || id.Attempt == 0 {
		return fmt.Errorf("shuffle/spill: %s: an output needs a job, an exchange, a producer of at least 0 and an attempt of at least 1", id)
	}
	return nil
}

const suffix = ".spill"

// folder is the name of the directory of the output's job.
func (id ID) folder() string { return short(escape(string(id.Job)), mostName) }

// file is the name of the output's file in it.
func (id ID) file() string {
	rest := fmt.Sprintf("@%d@%d@%d@%d%s", id.Exchange.Port, id.Exchange.Index, id.Producer, id.Attempt, suffix)
	return short(escape(string(id.Exchange.To)), mostName-len(rest)) + rest
}

// mostName is how many bytes a file's name has at most, without what stands behind it while it is written: Linux allows
// 255 (NAME_MAX in limits.h).
const mostName = 240

// short is an escaped name, or where it has more than most bytes its beginning and a sum of it. No escaped name has a "~".
func short(name string, most int) string {
	if len(name) <= most {
		return name
	}
	sum := sha256.Sum256([]byte(name))
	return name[:60] + "~" + hex.EncodeToString(sum[:16])
}

// escape makes a file name of a name that others have chosen: nothing in it can
// lead out of the directory.
func escape(name string) string {
	var b strings.Builder
	for _, c := range []byte(name) {
		switch {
		case '0' <= c && c <= '9', 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', c == '-', c == '_':
			b.WriteByte(c)
		default:
			b.WriteByte('%')
			b.WriteString(strconv.FormatUint(uint64(c)+0x100, 16)[1:])
		}
	}
	return b.String()
}

// Range is the half-open range of sub-partitions [First, End).
type Range struct {
	First int `msgpack:"first"`
	End   int `msgpack:"end"`
}

// Len is the number of sub-partitions.
func (r Range) Len() int { return r.End - r.First }

// String is "[first,end)".
func (r Range) String() string { return fmt.Sprintf("[%d,%d)", r.First, r.End) }
