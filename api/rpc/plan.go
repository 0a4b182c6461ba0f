package rpc

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weirflow/weir/api"
)

const planMethod = "Plan"

var planStream = grpc.StreamDesc{StreamName: planMethod, ServerStreams: true, ClientStreams: true}

// planTimeout bounds the transfer of a plan, which may be as large as MaxMessage.
const planTimeout = 30 * time.Second

// FetchPlan returns the coordinator's [ServerOptions.Plan]. The hello needs no fingerprint. Errors are those of [Dial].
func FetchPlan(ctx context.Context, addr string, conf *tls.Config, h api.Hello, opt Options) ([]byte, error) {
	opt.EnsureDefaults()
	conn, err := connectCoordinator(addr, conf, opt)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, planTimeout)
	defer cancel()
	plan, err := fetchPlan(ctx, conn, &h)
	switch {
	case status.Code(err) == codes.Unimplemented:
		return nil, fmt.Errorf("%w: the coordinator at %s runs an older release, which does not send its plan: finish the rolling upgrade",
			ErrRefused, addr)
	case err != nil:
		return nil, fmt.Errorf("fetching the plan from the coordinator at %s: %w", addr, refused(err))
	}
	return plan, nil
}

func fetchPlan(ctx context.Context, conn *grpc.ClientConn, h *api.Hello) (plan []byte, err error) {
	stream, err := conn.NewStream(ctx, &planStream, "/"+service+"/"+planMethod)
	if err != nil {
		return nil, err
	}
	hello, err := up.encode(h)
	if err != nil {
		return nil, err
	}
	if err := stream.SendMsg(&hello); err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	err = stream.RecvMsg(&plan)
	return plan, err
}

// sendPlan answers one FetchPlan.
func (s *Server) sendPlan(stream grpc.ServerStream) error {
	e, err := s.hello(stream)
	if err != nil {
		return refusal(err)
	}
	e.Hello.Fingerprint = s.opt.Identity.Fingerprint // The executor has no graph yet.
	if err := s.opt.Identity.Admit(&e.Hello); err != nil {
		return refusal(err)
	}
	return stream.SendMsg(&s.opt.Plan)
}
