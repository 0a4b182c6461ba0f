package executor

import (
	"fmt"
	"net"

	"github.com/weirflow/weir/api"
)

// addresses refuses what nobody can dial.
func addresses(r api.ExecutorReady) error {
	for _, a := range []string{r.Data, r.Control} {
		if a == "" {
			continue
		}
		if _, _, err := net.SplitHostPort(a); err != nil || len(a) > maxAddress {
			return fmt.Errorf("%.80q is not a valid address", a)
		}
	}
	return nil
}
