package txsink

import (
	"errors"
	"fmt"

	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/flow"
)

const markForm = "attempt %d epoch %d run %s"

// FormatMark returns a commit marker as the text that most targets store.
func FormatMark(m claim.Mark) string { return fmt.Sprintf(markForm, m.Attempt, m.Epoch, m.Run) }

// ParseMark parses the result of [FormatMark]. A missing marker is "".
func ParseMark(o claim.Origin, text string) (m claim.Mark, exists bool, err error) {
	if text == "" {
		return m, false, nil
	}
	if _, err := fmt.Sscanf(text, markForm, &m.Attempt, &m.Epoch, &m.Run); err != nil {
		return m, false, fmt.Errorf("the commit marker %q has the value %q, which this sink did not write: %w", o, text, err)
	}
	return m, true, nil
}

// MarkerError reports that the marker Now does not let an attempt write the checkpoint At.
type MarkerError struct {
	// Err is [claim.ErrReplaced] or [claim.ErrUnknown].
	Err     error
	Origin  claim.Origin
	Exists  bool
	Now, At claim.Mark
	Attempt flow.Attempt
}

func (e *MarkerError) Unwrap() error { return e.Err }

func (e *MarkerError) Error() string {
	if errors.Is(e.Err, claim.ErrReplaced) {
		return fmt.Sprintf("%v: according to the commit marker %q in the target (%s; this is attempt %d); only one instance of a job may "+
			"run at a time, so give the other instance a different name", e.Err, e.Origin, FormatMark(e.Now), e.Attempt)
	}
	return fmt.Sprintf("%v: the target had the commit marker %q when checkpoint %d was written. Check whether the rows of that checkpoint "+
		"are in the target, and set the marker to %q if they are, or to %q if they are not", e.Err, e.Origin, e.At.Epoch,
		fmt.Sprintf(markForm, e.At.Attempt, e.At.Epoch, "-"), fmt.Sprintf(markForm, e.At.Attempt, e.At.Epoch-1, "-"))
}
