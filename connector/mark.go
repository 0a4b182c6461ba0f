package connector

import (
	"errors"
	"fmt"

	"github.com/weirflow/weir/connector/internal/claim"
)

// ErrReplaced is wrapped by a commit error when another run of the same job has started to write to the sink and has
// fenced this run.
var ErrReplaced = claim.ErrReplaced

// ErrUnknown is wrapped by a commit error when the commit marker is missing from the target, so that it is unknown
// whether the rows of the checkpoint were written.
var ErrUnknown = claim.ErrUnknown

// mark is a claim's, as the text that targets keep.
type mark claim.Mark

const markForm = "attempt %d epoch %d run %s"

func (m mark) String() string { return fmt.Sprintf(markForm, m.Attempt, m.Epoch, m.Run) }

// parseMark reads a mark; "" is none.
func parseMark(name, text string) (m mark, there bool, err error) {
	if text == "" {
		return m, false, nil
	}
	if _, err := fmt.Sscanf(text, markForm, &m.Attempt, &m.Epoch, &m.Run); err != nil {
		return m, false, fmt.Errorf("the commit marker %q has the value %q, which this sink did not write: %w", name, text, err)
	}
	return m, true, nil
}

// decide says whether an epoch was written; see [claim.Claim].
func decide(c *claim.Claim, o claim.Origin, now mark, there bool, at mark) (bool, error) {
	done, err := c.Written(o, claim.Mark(now), there, claim.Mark(at))
	switch {
	case errors.Is(err, ErrReplaced):
		err = fmt.Errorf("%w: according to the commit marker %q in the target (%v; this is attempt %d); only one instance of a job may run at a time, so give the other instance a different name", err, o, now, c.Attempt)
	case errors.Is(err, ErrUnknown):
		err = fmt.Errorf("%w: the target had the commit marker %q when checkpoint %d was written. Check whether the rows of that checkpoint are in the target, and set the marker to %q if they are, or to %q if they are not",
			err, o, at.Epoch, mark{at.Attempt, at.Epoch, "-"}, mark{at.Attempt, at.Epoch - 1, "-"})
	}
	return done, err
}
