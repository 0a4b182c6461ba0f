package session

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/compile"
	"github.com/weirflow/weir/sql/physical"
)

// errRoundTrip marks a plan that does not survive being stored.
var errRoundTrip = errors.New("round trip")

// roundTrip returns a plan that has been encoded, decoded and resolved.
func roundTrip(ctx context.Context, n *Session, p *physical.Plan) (*physical.Plan, error) {
	data, err := physical.Encode(p)
	if err != nil {
		return nil, errors.Join(errRoundTrip, err)
	}
	decoded, err := physical.Decode(data)
	if err != nil {
		return nil, errors.Join(errRoundTrip, err)
	}
	if got, want := decoded.Explain(), p.Explain(); got != want {
		return nil, fmt.Errorf("%w: the decoded plan is\n%swant\n%s", errRoundTrip, got, want)
	}
	if again, err := physical.Encode(decoded); err != nil || !bytes.Equal(again, data) {
		return nil, fmt.Errorf("%w: the second encoding is\n%s (%v), want\n%s", errRoundTrip, again, err, data)
	}
	if err := compile.Resolve(ctx, n, decoded); err != nil {
		return nil, errors.Join(errRoundTrip, err)
	}
	return decoded, nil
}

// TestStoredPlansRun runs every query of the golden suites from its decoded plan, as a batch and as a stream.
func TestStoredPlansRun(t *testing.T) {
	t.Chdir("testdata")
	stored := 0
	newSession := func(streaming bool) *Session {
		s := &Session{Options: Options{Parallelism: 1}}
		s.testing.endless = streaming
		s.testing.compiled = func(ctx context.Context, n *Session, p *physical.Plan) (*physical.Plan, error) {
			stored++
			return roundTrip(ctx, n, p)
		}
		return s
	}
	ordered := regexp.MustCompile(`order by[^)]*$`)
	blocks(t, "queries.sql", func(t *testing.T, query string, want []string) {
		got, err := newSession(false).ask(t, query)
		if !ordered.MatchString(query) {
			slices.Sort(got)
		}
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%s\n%v %s", query, err, difference(got, want))
		}
		// Some queries are not valid over streams. TestStreams checks the results of the others.
		if _, err := newSession(true).ask(t, query); errors.Is(err, errRoundTrip) {
			t.Errorf("as a stream: %s\n%v", query, err)
		}
	})
	blocks(t, "postgres.sql", func(t *testing.T, query string, want []string) {
		got, err := newSession(false).ask(t, query)
		if err != nil {
			got = []string{err.Error()}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s\n%s", query, difference(got, want))
		}
	})
	if stored < 150 {
		t.Errorf("only %d plans were stored", stored)
	}
}

// A stored plan refers to tables by name, and contains none of their options.
func TestStoredPlanHasNoOptions(t *testing.T) {
	t.Setenv("PLAN_SECRET", "from-the-environment")
	definition, driver := streamed(t, "orders", "SELECT * FROM 'testdata/orders.jsonl'", "", 1)
	read := driver.Read
	driver.Read = func(d *connector.Definition) (operator.Source[connector.Message], error) {
		d.Options("")
		return read(d)
	}
	var data []byte
	s := &Session{Options: Options{Drivers: []connector.Driver{driver}}}
	s.testing.compiled = func(_ context.Context, _ *Session, p *physical.Plan) (_ *physical.Plan, err error) {
		data, err = physical.Encode(p)
		return p, err
	}
	definition = strings.Replace(definition, "WITH (", "WITH (password = 'in-the-text', token = '${PLAN_SECRET}', ", 1)
	if _, err := s.ask(t, definition+"EXPLAIN SELECT person, count(*) FROM orders GROUP BY person"); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(definition, "in-the-text") || !bytes.Contains(data, []byte("orders")) {
		t.Fatalf("the table is defined as %s, and the plan is %s", definition, data)
	}
	for _, secret := range []string{"in-the-text", "from-the-environment", "PLAN_SECRET", "password"} {
		if bytes.Contains(data, []byte(secret)) {
			t.Errorf("the plan contains %q: %s", secret, data)
		}
	}
}
