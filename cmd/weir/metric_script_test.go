package main

import (
	"errors"
	"os"
	"strconv"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/weirflow/weir/internal/test/kit/scrape"
)

// awaitMetric waits until a Prometheus metric of the script's agent has a value: metric VALUE NAME [LABEL="VALUE"...].
func awaitMetric(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf(`usage: metric VALUE NAME [LABEL="VALUE"...]`)
	}
	want, err := strconv.ParseFloat(args[0], 64)
	ts.Check(err)
	late := time.After(time.Minute)
	for {
		got, err := scrape.Sum(ts.Getenv("WEIR_ADDRESS"), args[1], args[2:]...)
		if err == nil && got == want {
			return
		}
		select {
		case <-late:
			ts.Fatalf("%s is %v, not %v: %v", args[1:], got, want, err)
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// appendFile appends one file to another: append FROM TO.
func appendFile(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: append FROM TO")
	}
	f, err := os.OpenFile(ts.MkAbs(args[1]), os.O_WRONLY|os.O_APPEND, 0)
	ts.Check(err)
	_, err = f.WriteString(ts.ReadFile(args[0]))
	ts.Check(errors.Join(err, f.Close()))
}
