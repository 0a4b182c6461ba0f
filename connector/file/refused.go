package file

import (
	"errors"
	"fmt"

	"github.com/weirflow/weir/flow"
)

// refused is the error of a file that is sound and cannot be read, or not by this source: it is in another format,
// or packed or encoded in a way that is not known here. No policy for bad records passes over it: it would be one bad
// record, and all that the file holds would be missing.
func refused(path, format string, args ...any) error {
	return &flow.Failure{Domain: flow.DomainUser, Message: "file: " + path + " " + fmt.Sprintf(format, args...)}
}

// broken is the error of a file of which no more can be read from where on.
func broken(where string, err error) error {
	if _, ok := errors.AsType[*flow.Failure](err); ok {
		return err
	}
	return &flow.Failure{Domain: flow.DomainUser, Cause: flow.CodeBadRecord.Wrap(
		fmt.Errorf("file: %s: %w; the rest of the file cannot be read", where, err), flow.StartFresh.Remedy().Prefix("repair it and ").
			Suffix(", or move it away and set %s to resume from a checkpoint without it", ignoreChangedOption))}
}
