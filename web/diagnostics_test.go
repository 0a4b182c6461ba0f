package web

import (
	"testing"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/web/token"
)

// TestAbortReasonIsRedacted checks that the role read does not see why a checkpoint was aborted, which can quote a key.
func TestAbortReasonIsRedacted(t *testing.T) {
	const reason = `task book/0: encoding the value of key "CARD-4111"`
	h := api.CheckpointHistory{Items: []api.CheckpointStats{{Status: api.CheckpointAborted, Reason: reason}}}
	for role, want := range map[token.Role]string{token.Read: withheld, token.Data: reason} {
		c := &call{}
		c.who.Role = role
		if got := c.redact(h).(api.CheckpointHistory).Items[0].Reason; got != want {
			t.Errorf("the role %s sees %q", role, got)
		}
	}
}
