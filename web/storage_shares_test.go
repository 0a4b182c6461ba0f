package web_test

import (
	"context"
	"net/http"
	"testing"

	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/web/token"
)

type chargedKey struct{}

// chargingStreams records the token to which a reset is charged.
type chargingStreams struct {
	acceptingStreams
	charged any
}

func (*chargingStreams) ChargeTo(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, chargedKey{}, name)
}

func (s *chargingStreams) ResetGroup(ctx context.Context, _, _ string, _ streams.Positions) (streams.Group, error) {
	s.charged = ctx.Value(chargedKey{})
	return streams.Group{}, nil
}

func TestStreamRequestsAreChargedToTheirToken(t *testing.T) {
	storage := new(chargingStreams)
	w := grantedBench(t, storage, "group:g", "consume:s").ask(token.Read, "POST", "/v1/consumer-group/reset?group=g&stream=s", "{}")
	if w.Code != http.StatusOK || storage.charged != "app" {
		t.Errorf("the request was charged to %v: %d %s", storage.charged, w.Code, w.Body)
	}
}
