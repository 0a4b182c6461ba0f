//go:build integration

package iceberg

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirflow/weir/connector"
)

// TestAdministration runs the operations of the guide's table with pyiceberg and DuckDB, on Iceberg's REST catalog.
func TestAdministration(t *testing.T) {
	python, catalog := os.Getenv("WEIR_LAKE"), os.Getenv("WEIR_CATALOG")
	if python == "" || catalog == "" {
		t.Fatal("WEIR_LAKE and WEIR_CATALOG must be set; make integration sets them")
	}
	cmd := exec.CommandContext(t.Context(), python, "-W", "ignore", "testdata/owner.py", catalog)
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	no(t, err)
	out, err := cmd.StdoutPipe()
	no(t, err)
	no(t, cmd.Start())
	defer func() {
		no(t, in.Close())
		no(t, cmd.Wait())
	}()
	answers, namespace := bufio.NewReader(out), fmt.Sprint("admin", time.Now().UnixNano())
	for i, c := range append(sinkCases, sourceCases...) {
		t.Run(c.name, func(t *testing.T) {
			c.run(t, &owner{t: t, in: in, out: answers, catalog: catalog, name: fmt.Sprintf("%s.t%d", namespace, i)})
		})
	}
}

type adminCase struct {
	name string
	run  func(t *testing.T, o *owner)
}

// owner operates on one table through testdata/owner.py.
type owner struct {
	t             *testing.T
	in            io.Writer
	out           *bufio.Reader
	catalog, name string
}

func (o *owner) try(code string) (string, error) {
	if err := json.NewEncoder(o.in).Encode([]string{o.name, code}); err != nil {
		return "", err
	}
	line, err := o.out.ReadBytes('\n')
	if err != nil {
		return "", err
	}
	var answer [2]string
	if err := json.Unmarshal(line, &answer); err != nil {
		return "", err
	}
	if answer[1] != "" {
		return "", fmt.Errorf("%s: %s", code, answer[1])
	}
	return answer[0], nil
}

// do runs Python code, and returns the value of its last expression.
func (o *owner) do(format string, args ...any) string {
	o.t.Helper()
	result, err := o.try(fmt.Sprintf(format, args...))
	no(o.t, err)
	return result
}

func (o *owner) want(code, want string) {
	o.t.Helper()
	if got := o.do("%s", code); got != want {
		o.t.Errorf("%s is %s, want %s", code, got, want)
	}
}

func (o *owner) define(columns string, options ...string) *connector.Definition {
	return define(map[string]string{"catalog": o.catalog, "table": o.name}, columns, options...)
}

// wantRows compares the rows that Weir and the given readers return.
func (o *owner) wantRows(want string, readers ...string) {
	o.t.Helper()
	if got, err := selectAll(o.t, o.define("")); err != nil || got != want {
		o.t.Errorf("Weir reads %s (%v), want %s", got, err, want)
	}
	for _, reader := range readers {
		o.want("by_"+reader+"(t)", want)
	}
}

// interceptCommits returns the URL of a proxy for the catalog, and a function that schedules code to run after the
// sink has sent its next commit but before the catalog receives it.
func (o *owner) interceptCommits() (proxy string, beforeCommit func(code string)) {
	target, err := url.Parse(o.catalog)
	no(o.t, err)
	var next atomic.Pointer[string]
	forward := httputil.NewSingleHostReverseProxy(target)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		if err == nil && strings.Contains(string(body), "add-snapshot") {
			if code := next.Swap(nil); code != nil {
				_, err = o.try(*code)
			}
		}
		if err != nil {
			o.t.Error(err)
		}
		forward.ServeHTTP(w, r)
	}))
	o.t.Cleanup(server.Close)
	return server.URL, func(code string) { next.Store(&code) }
}
