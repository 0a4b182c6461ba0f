package session

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/blackhole"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// TestVariables checks that a local job reads a password from the environment, and that a job for a cluster only names it.
func TestVariables(t *testing.T) {
	login := ""
	d := connector.Driver{Name: "locked", Write: func(d *connector.Definition) (operator.Sink[connector.Message], error) {
		login = d.Option("login")
		return blackhole.New[connector.Message](), nil
	}}
	const text = "CREATE TABLE out (n int) WITH (connector = 'locked', login = 'ada:${TEST_SQL_PASSWORD}'); INSERT INTO out SELECT 1"
	o := Options{Parallelism: 1, Drivers: []connector.Driver{d}}
	job, err := (&Session{Options: o}).DescribeJob(text)
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(job.Variables, []string{"TEST_SQL_PASSWORD"}) || login != "" {
		t.Errorf("the job has the secrets %v, and its table %q", job.Variables, login)
	}
	if err := run(t.Context(), t, text, &Session{Options: o}); err == nil || !strings.Contains(err.Error(), "names the variable TEST_SQL_PASSWORD, which is not set") {
		t.Errorf("without the variable: %v", err)
	}
	t.Setenv("TEST_SQL_PASSWORD", "lovelace")
	if err := run(t.Context(), t, text, &Session{Options: o}); err != nil || login != "ada:lovelace" {
		t.Errorf("it got %q, and %v", login, err)
	}
}

func TestMaskKeepsRemedies(t *testing.T) {
	var s substituted
	s.add("hunter2-secret")
	err := s.maskError(flow.CodeSourceChanged.Wrap(errors.New("user hunter2-secret is gone"),
		flow.StartFresh.Remedy().Prefix("create hunter2-secret, and ")))
	e := flow.Explain(err)
	if e.Code != flow.CodeSourceChanged || strings.Contains(e.Message(), "--fresh") || len(e.Remedies()) != 1 ||
		strings.Contains(fmt.Sprintf("%v %#v", err, e), "hunter2") {
		t.Errorf("got %#v", e)
	}
}
