package sim

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/weirflow/weir/api"
)

// invalidArgument makes the job's program exit when it has read its configuration.
const invalidArgument = "--invalid"

var errRejected = errors.New("the submission was rejected")

// submitFirst submits a version that cannot run, and then the job.
func (w *world) submitFirst() error {
	invalid := w.spec()
	invalid.Args = []string{invalidArgument}
	if err := w.submit(invalid); !errors.Is(err, errRejected) {
		return errors.Join(errors.New("an invalid program was not rejected"), err)
	}
	for _, c := range w.childrenOf(nil) {
		w.wrong("%s outlives a rejected submission", c.name)
	}
	return w.submit(w.spec())
}

// submit uses the leader's HTTP API, which validates the program and prestarts the executors.
func (w *world) submit(spec api.JobSpec) error {
	leader := slices.IndexFunc(w.hosts, (*host).leads)
	if leader < 0 {
		return errors.New("no server leads")
	}
	ip := w.hosts[leader].ip
	user := w.net.NewProcess(ip, "a user")
	defer user.Kill(false)
	spec.Submitted = 0
	body, err := json.Marshal(&spec)
	if err != nil {
		return err
	}
	client := http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(ctx context.Context, _, addr string) (net.Conn, error) { return user.Dial(ctx, addr) },
	}}
	response, err := client.Post("http://"+ip+":7470/v1/jobs", "application/json", bytes.NewReader(body))
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err = io.ReadAll(response.Body)
	switch {
	case response.StatusCode == http.StatusConflict:
		return fmt.Errorf("%w: %s", errRejected, body)
	case response.StatusCode >= http.StatusMultipleChoices:
		return fmt.Errorf("%s: %s", response.Status, body)
	}
	return err
}
