package flow_test

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"syscall"
	"testing"

	"github.com/weirflow/weir/flow"
)

var resnapshot = flow.Remedy{Action: flow.StartFresh, After: " to take a new snapshot"}

func ExampleCode_Wrap() {
	err := flow.CodePositionLost.Wrap(errors.New("the log no longer has offset 7"), resnapshot)
	err = flow.During("discovering splits", fmt.Errorf("orders: %w", err))

	fmt.Println(err)
	e := flow.Explain(err)
	fmt.Println(e.Code, "|", e.Message(), "|", e.Remedies()[0].Action)
	// Output:
	// discovering splits: orders: the log no longer has offset 7; restart the job with --fresh to take a new snapshot
	// position_lost | orders: the log no longer has offset 7 | start_fresh
}

func TestExplainThroughWrappers(t *testing.T) {
	lost := flow.CodePositionLost.Wrap(io.EOF, resnapshot)
	located := &flow.Failure{Task: flow.TaskID{Chain: "c"}, Operator: "op", Cause: lost}
	for _, c := range []struct {
		err     error
		message string
	}{
		{lost, "EOF"},
		{fmt.Errorf("a: %w (b)", lost), "a: EOF (b)"},
		{fmt.Errorf("%w: %w", io.ErrClosedPipe, lost), "io: read/write on closed pipe: EOF"},
		{errors.Join(lost, errors.New("b")), "EOF\nb"},
		{flow.During("step", lost), "EOF"},
		{located, "EOF"},
		{located.WithContext("step: ", "; at record 1"), "EOF"},
		{&flow.Failure{Message: "a: " + located.Text(), Cause: located}, "a: EOF"},
		{flow.FailureOf(lost), "EOF"},
		{flow.FailureOf(fmt.Errorf("a: %w (b)", located.WithContext("step: ", ""))), "a: EOF (b)"},
	} {
		e := flow.Explain(c.err)
		if e.Code != flow.CodePositionLost || e.Message() != c.message || !slices.Equal(e.Remedies(), []flow.Remedy{resnapshot}) ||
			e.String() != c.err.Error() || !errors.Is(c.err, io.EOF) {
			t.Errorf("%v: got %#v", c.err, e)
		}
	}
}

func TestCodeOf(t *testing.T) {
	full := fmt.Errorf("saving: %w", &os.PathError{Op: "write", Path: "f", Err: syscall.ENOSPC})
	for err, want := range map[error]flow.Code{
		nil:                                 "",
		io.EOF:                              "",
		full:                                flow.CodeDiskFull,
		flow.FailureOf(full):                flow.CodeDiskFull,
		flow.Advise(full, resnapshot):       flow.CodeDiskFull,
		flow.CodeTargetRejected.Wrap(full):  flow.CodeTargetRejected,
		flow.CodeTargetRejected.Wrap(nil):   "",
		errors.New(syscall.ENOSPC.Error()):  "",
		errors.New(string(flow.StartFresh)): "",
	} {
		if got := flow.CodeOf(err); got != want {
			t.Errorf("%v: got %q, want %q", err, got, want)
		}
	}
}

// Names and values that read like a remedy or like context stay in the message, and add nothing.
func TestExplainIgnoresTextOfUsers(t *testing.T) {
	for _, name := range []string{"--fresh", "; " + resnapshot.String(), "discovering splits: ", "no space left on device", "%w %s"} {
		plain := fmt.Errorf("table %s is gone", name)
		if e := flow.Explain(flow.FailureOf(plain)); e.Code != "" || e.Remedies() != nil || e.Message() != plain.Error() {
			t.Errorf("%q: got %#v", name, e)
		}
		e := flow.Explain(fmt.Errorf("%s: %w: %s", name, flow.Advise(plain, resnapshot), name))
		if e.Code != "" || len(e.Remedies()) != 1 || e.Message() != fmt.Sprintf("%s: %v: %s", name, plain, name) {
			t.Errorf("%q: got %#v", name, e)
		}
	}
}

// A wrapper that hides a part of its cause must not have it revealed.
func TestExplainKeepsHiddenTextHidden(t *testing.T) {
	cause := flow.CodeSourceChanged.Wrap(errors.New("secret"), flow.Remedy{Before: "change secret, and ", Action: flow.StartFresh})
	e := flow.Explain(&flow.Failure{Message: "***", Cause: cause})
	if e.Code != flow.CodeSourceChanged || e.String() != "***" || !slices.Equal(e.Remedies(), []flow.Remedy{{Action: flow.StartFresh}}) {
		t.Errorf("got %#v", e)
	}
}
