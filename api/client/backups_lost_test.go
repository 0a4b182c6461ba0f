package client

import (
	"errors"
	"io"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
)

func TestBackupNamesLostConnection(t *testing.T) {
	for _, cause := range []error{io.ErrUnexpectedEOF, syscall.ECONNRESET} {
		_, err := io.ReadAll(backupBody{iotest.ErrReader(cause)})
		if !errors.Is(err, cause) || !strings.Contains(err.Error(), "take the backup again") {
			t.Errorf("%v: got %v", cause, err)
		}
	}
}
