package operator

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/weirflow/weir/flow"
)

// BadRecord is a record that could not be read or processed. It is the record type of a dead-letter output.
type BadRecord struct {
	// Operator is the name of the operator that rejected the record.
	Operator string
	// Where is the record's position, such as file and line, or topic and offset.
	Where string
	// Raw is a prefix of the record, at most MaxBadRaw bytes.
	Raw []byte
	// Reason describes why the record was rejected.
	Reason string
	// Time is its event time, or flow.MinTime.
	Time flow.Time
}

// MaxBadRaw is the maximum number of bytes of a bad record that are retained.
const MaxBadRaw = 4096

// BadMode determines how bad records are handled.
type BadMode uint8

const (
	// BadFail fails the job on the first bad record. It is the default.
	BadFail BadMode = iota
	// BadSkip counts and drops bad records.
	BadSkip
	// BadDeadLetter counts bad records and sends them to the dead-letter output.
	BadDeadLetter
)

// BadPolicy is an operator's policy for bad records. The zero value fails the job on the first one.
type BadPolicy struct {
	Mode BadMode
	// MaxCount fails the job when one subtask has more than this number of bad records. 0 means no limit.
	MaxCount int64
	// MaxShare fails the job when more than this fraction of a subtask's records are bad, after its first 1,000
	// records. 0 means no limit.
	MaxShare float64
	// Remedy replaces the advice in the error of BadFail, for users who do not set the policy in Go.
	Remedy string
}

// Validate returns an error if a limit is out of range.
func (p BadPolicy) Validate() error {
	if p.MaxCount < 0 {
		return fmt.Errorf("the limit is %d bad records; it cannot be negative", p.MaxCount)
	}
	if !(p.MaxShare >= 0 && p.MaxShare <= 1) {
		return fmt.Errorf("the share of bad records is limited to %v; it must be between 0 and 1", p.MaxShare)
	}
	return nil
}

// ErrBadRecord is wrapped by the error of a record that the policy does not
// tolerate.
var ErrBadRecord = errors.New("bad record")

// errAnyBad is wrapped where the policy tolerates no record at all.
var errAnyBad = fmt.Errorf("%w", ErrBadRecord)

// minShareSample is the number of records before MaxShare counts: one bad record
// among the first ten is no reason to stop.
const minShareSample = 1000

// Check applies the policy to rec, given the number of bad records so far, including rec, and the number of records
// seen. A nil result means that rec is skipped or sent to the dead-letter output.
func (p BadPolicy) Check(rec BadRecord, bad, seen int64) error {
	switch {
	case p.Mode == BadFail:
		remedy := cmp.Or(p.Remedy, fmt.Sprintf("to continue past such records, choose skip or dead-letter for %q", rec.Operator))
		return fmt.Errorf("%w: %s: %s; it begins %q (%s)", errAnyBad, rec.Where, rec.Reason, Excerpt(string(rec.Raw), 120), remedy)
	case p.MaxCount > 0 && bad > p.MaxCount:
		return fmt.Errorf("%w: %s: %s; the limit of %d bad records of %q is exceeded",
			ErrBadRecord, rec.Where, rec.Reason, p.MaxCount, rec.Operator)
	case p.MaxShare > 0 && seen >= minShareSample && float64(bad) > p.MaxShare*float64(seen):
		return fmt.Errorf("%w: %s: %s; %d of %d records of %q are bad, the limit is %.3g %%",
			ErrBadRecord, rec.Where, rec.Reason, bad, seen, rec.Operator, 100*p.MaxShare)
	}
	return nil
}
