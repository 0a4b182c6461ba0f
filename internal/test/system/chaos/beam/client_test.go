//go:build integration

package beam

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	jobpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/jobmanagement_v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// sdk is how a language's pipeline is started, and how its workers are.
type sdk struct {
	name    string
	program []string // the client, without its flags
	worker  string   // a command
	flags   func(server, worker, wishes string, parallelism int) []string
}

// submission is a program that submits the pipeline, and waits for its end.
type submission struct {
	context.Context // ends when it has failed
	ended           chan struct{}
	end             context.CancelCauseFunc
}

// submit starts one, for a job that begins from a savepoint or, with "", from nothing.
func (r *run) submit(ctx context.Context, input []string, savepoint string, parallelism int) (*submission, error) {
	args := slices.Concat(r.program[1:], r.flags(r.gateway.Beam, r.worker, r.wishes(), parallelism),
		[]string{"--input=" + strings.Join(input, ","), "--output=" + r.out(), "--pause=100"})
	if r.Batch {
		args = append(args, "--mode=batch")
	}
	if r.Large > 0 {
		args = append(args, fmt.Sprint("--large=", r.Large))
	}
	if savepoint != "" {
		args = append(args, "--savepoint="+savepoint)
	}
	said, err := os.OpenFile(r.clientLog(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	defer said.Close()
	c := &submission{ended: make(chan struct{})}
	c.Context, c.end = context.WithCancelCause(ctx)
	cmd := exec.CommandContext(c, r.program[0], args...)
	cmd.Stdout, cmd.Stderr = said, said
	if err := cmd.Start(); err != nil {
		c.end(nil)
		return nil, err
	}
	go func() {
		defer close(c.ended)
		err := cmd.Wait()
		r.say("the client has ended: %v", err)
		// Whose server is killed can't wait for it.
		if err != nil && !r.lostGateway() {
			c.end(fmt.Errorf("the client has ended: %w", err))
		}
	}()
	return c, nil
}

// close ends it.
func (c *submission) close() {
	c.end(nil)
	<-c.ended
}

// within is how long a client may take to hear that its job has ended.
const within = 30 * time.Second

// ends waits for its end by itself.
func (c *submission) ends() error {
	select {
	case <-c.ended:
		return nil
	case <-time.After(within):
		return errors.New("the job has ended, and its client does not notice")
	}
}

// wait waits for the end of the n-th job as a client does, at a server that may be restarted meanwhile,
// and returns its committed counters by namespace and name.
func (r *run) wait(ctx context.Context, n int) (map[string]int64, error) {
	conn, err := grpc.NewClient(r.gateway.Beam, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	jobs := jobpb.NewJobServiceClient(conn)
	told := ""
	for {
		got, err := outcome(ctx, jobs, n)
		if err == nil || errors.Is(err, errEnded) {
			return got, err
		}
		if err.Error() != told {
			told = err.Error()
			r.say("waiting: %v", err)
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			return nil, errors.Join(err, ctx.Err())
		}
	}
}

var errEnded = errors.New("the job has not finished")

func outcome(ctx context.Context, jobs jobpb.JobServiceClient, n int) (map[string]int64, error) {
	l, err := jobs.GetJobs(ctx, &jobpb.GetJobsRequest{})
	if err != nil {
		return nil, err
	}
	if len(l.GetJobInfo()) != n {
		return nil, errors.New("the server does not know of the job")
	}
	id := l.GetJobInfo()[n-1].GetJobId()
	states, err := jobs.GetStateStream(ctx, &jobpb.GetJobStateRequest{JobId: id})
	if err != nil {
		return nil, err
	}
	var last jobpb.JobState_Enum
	for {
		s, err := states.Recv()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
		last = s.GetState()
	}
	// One that was stopped with a savepoint is cancelled, by Beam's words.
	if last != jobpb.JobState_DONE && last != jobpb.JobState_CANCELLED {
		return nil, fmt.Errorf("%w: it is %s", errEnded, last)
	}
	m, err := jobs.GetJobMetrics(ctx, &jobpb.GetJobMetricsRequest{JobId: id})
	if err != nil {
		return nil, err
	}
	got := map[string]int64{}
	for _, i := range m.GetMetrics().GetCommitted() {
		if i.GetUrn() == "beam:metric:user:sum_int64:v1" {
			v, _ := binary.Uvarint(i.GetPayload())
			got[i.GetLabels()["NAMESPACE"]+" "+i.GetLabels()["NAME"]] += int64(v)
		}
	}
	return got, nil
}
