//go:build integration

package spark

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/weirflow/weir/internal/test/program"
)

// engines has the Spark session and the command weir. Their tables are below dir.
type engines struct {
	t           *testing.T
	dir, binary string
	requests    *json.Encoder
	responses   *json.Decoder
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func start(t *testing.T) engines {
	jars := os.Getenv("WEIR_SPARK")
	if jars == "" {
		t.Fatal("WEIR_SPARK is not set; make integration sets it")
	}
	e := engines{t: t, dir: t.TempDir(), binary: program.Path(t, "cmd/weir")}
	var log bytes.Buffer
	cmd := exec.Command("../../../../scripts/spark/sql", "run", jars, e.dir)
	cmd.Stderr = &log
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	must(t, errors.Join(inErr, outErr, cmd.Start()))
	t.Cleanup(func() {
		if err := errors.Join(in.Close(), cmd.Wait()); err != nil {
			t.Errorf("Spark: %v\n%s", err, &log)
		}
	})
	e.requests, e.responses = json.NewEncoder(in), json.NewDecoder(out)
	return e
}

// call sends a request of scripts/spark/Session.java, and returns the rows of its result.
func (e engines) call(request map[string]any) []string {
	e.t.Helper()
	var response struct {
		Rows  []string
		Error string
	}
	must(e.t, e.requests.Encode(request))
	must(e.t, e.responses.Decode(&response))
	if response.Error != "" {
		e.t.Fatalf("Spark fails at %v: %s", request, regexp.MustCompile(`\n\t+at .*`).ReplaceAllString(response.Error, ""))
	}
	return e.canonical(response.Rows)
}

// spark runs statements, and returns the rows of the last one.
func (e engines) spark(statements ...string) (rows []string) {
	e.t.Helper()
	for _, sql := range statements {
		rows = e.call(map[string]any{"sql": sql})
	}
	return rows
}

// weir runs a script, and returns the rows that it prints.
func (e engines) weir(script string) []string {
	e.t.Helper()
	ctx, cancel := context.WithTimeout(e.t.Context(), time.Minute)
	defer cancel()
	var log bytes.Buffer
	cmd := exec.CommandContext(ctx, e.binary, "sql", "--parallelism", "2", "-o", "json", "-e", script)
	cmd.Stderr = &log
	out, err := cmd.Output()
	if err != nil {
		e.t.Fatalf("Weir fails at %s: %v\n%s%s", script, err, &log, out)
	}
	return e.canonical(slices.Collect(strings.Lines(string(out))))
}

// define returns the statement that defines a table as t. columns and options may be empty.
func define(connector, path, columns, options string) string {
	return fmt.Sprintf("CREATE TABLE t %s WITH (connector = '%s', path = '%s'%s);", columns, connector, path, options)
}

// same compares the rows of the two engines, of which there must be n.
func (e engines) same(n int, spark, weir []string) {
	e.t.Helper()
	if diff := cmp.Diff(spark, weir); diff != "" || len(spark) != n {
		e.t.Errorf("Spark reads %d rows, and Weir %d; want %d (-Spark +Weir):\n%.1500s", len(spark), len(weir), n, diff)
	}
}

// want compares rows with JSON objects.
func (e engines) want(got []string, rows ...string) {
	e.t.Helper()
	if diff := cmp.Diff(e.canonical(rows), got); diff != "" {
		e.t.Errorf("(-want +got):\n%s", diff)
	}
}

// has checks that a table has a file, and so uses the feature that the test is about.
func (e engines) has(path, pattern string) {
	e.t.Helper()
	if files, _ := filepath.Glob(filepath.Join(path, pattern)); len(files) == 0 {
		e.t.Errorf("%s has no file %s", path, pattern)
	}
}

// canonical sorts rows of JSON, and removes the differences in how the engines print NULL, numbers and timestamps.
func (e engines) canonical(rows []string) (all []string) {
	e.t.Helper()
	for _, row := range rows {
		d := json.NewDecoder(strings.NewReader(row))
		d.UseNumber()
		var v any
		must(e.t, d.Decode(&v))
		all = append(all, fmt.Sprint(normalise(v)))
	}
	slices.Sort(all)
	return all
}

func normalise(v any) any {
	switch v := v.(type) {
	case map[string]any:
		maps.DeleteFunc(v, func(_ string, member any) bool { return member == nil })
		for name, member := range v {
			v[name] = normalise(member)
		}
	case []any:
		for i := range v {
			v[i] = normalise(v[i])
		}
	case json.Number:
		if x, ok := new(big.Rat).SetString(string(v)); ok {
			return x.RatString()
		}
	case string:
		for _, zone := range []string{"", "Z07", "Z07:00"} {
			if at, err := time.Parse("2006-01-02T15:04:05"+zone, strings.Replace(v, " ", "T", 1)); err == nil {
				return at.UTC().Format(time.RFC3339Nano)
			}
		}
	}
	return v
}
