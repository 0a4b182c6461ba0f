package executor

import (
	"fmt"
	"net"

	"github.com/weirflow/weir/api"
)

// checkAddresses rejects addresses that cannot be dialled.
func checkAddresses(r api.ExecutorReady) error {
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
