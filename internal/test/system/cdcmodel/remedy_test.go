//go:build integration

package cdcmodel

import (
	"errors"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// remedy is what the message of a stopped job tells a SQL user to do, before starting the job again.
type remedy struct {
	statements []string
	fresh      bool
}

var (
	// subjects are what a message may name as the cause.
	subjects = regexp.MustCompile(`accounts|slot|publication|binlog`)
	// suggestedSQL matches a statement that follows "run", up to the punctuation or conjunction that ends it.
	suggestedSQL = regexp.MustCompile(`(?m)\b[rR]un ((?:ALTER|DROP|CREATE|SELECT|SET) (?:'[^']*'|[^'])*?)` +
		`(?:[,;]? (?:and|or|then) |[.,;] [A-Z]?[a-z]|\.?$)`)
)

// parseRemedy returns the first remedy that a message offers. It fails if the message is not a clear stop.
func parseRemedy(message string) (remedy, error) {
	r := remedy{fresh: strings.Contains(message, "--fresh")}
	if m := suggestedSQL.FindStringSubmatch(message); m != nil {
		r.statements = strings.Split(m[1], "; ")
	}
	switch {
	case strings.Contains(message, "panic") || strings.Contains(message, "goroutine "):
		return r, errors.New("it is a crash")
	case !subjects.MatchString(message):
		return r, errors.New("it names neither the table nor the log")
	case !r.fresh && r.statements == nil:
		return r, errors.New("it offers neither a statement nor a flag as a remedy")
	}
	return r, nil
}

func TestParseRemedy(t *testing.T) {
	const alter = `ALTER TABLE "public"."accounts" REPLICA IDENTITY FULL`
	const publish = "ALTER PUBLICATION accounts SET (publish = 'insert, update')"
	for message, want := range map[string]*remedy{
		"accounts was truncated: restart the job with --fresh":      {fresh: true},
		"run " + alter + ", and restart the job with --fresh":       {[]string{alter}, true},
		"run " + alter + "; " + alter + ". The job has not started": {[]string{alter, alter}, false},
		"run " + publish + ", or do not":                            {[]string{publish}, false},
		"accounts was truncated: restart the job from scratch":      nil,
		"unexpected EOF; try --fresh":                               nil,
	} {
		got, err := parseRemedy(message)
		if (err != nil) != (want == nil) || want != nil && (got.fresh != want.fresh || !slices.Equal(got.statements, want.statements)) {
			t.Errorf("%s: got %+v, %v; want %+v", message, got, err, want)
		}
	}
}
