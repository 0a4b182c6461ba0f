package run

import (
	"flag"
	"strings"
	"testing"
	"time"
)

// TestCheckpointIntervalNames sets the interval by both names, as flags and in the environment.
func TestCheckpointIntervalNames(t *testing.T) {
	for _, c := range []struct {
		own, args string // own is a flag that the program defines
		env       map[string]string
		want      time.Duration
	}{
		{args: "--checkpoint-interval 2s", want: 2 * time.Second},
		{args: "--epoch 3s", want: 3 * time.Second},
		{env: map[string]string{"WEIR_EPOCH": "4s"}, want: 4 * time.Second},
		{env: map[string]string{"WEIR_EPOCH": "4s", "WEIR_CHECKPOINT_INTERVAL": "5s"}, want: 5 * time.Second},
		{env: map[string]string{"WEIR_CHECKPOINT_INTERVAL": "5s"}, args: "--epoch 6s", want: 6 * time.Second},
		{own: "checkpoint-interval", args: "--epoch 7s --checkpoint-interval often", want: 7 * time.Second},
		{own: "epoch", args: "--checkpoint-interval 8s --epoch 1970", want: 8 * time.Second},
	} {
		var f Flags
		fs := flag.NewFlagSet("", flag.ContinueOnError)
		if c.own != "" {
			fs.String(c.own, "", "the program's own")
		}
		if err := f.Register(fs, func(k string) (string, bool) { v, ok := c.env[k]; return v, ok }); err != nil {
			t.Fatalf("%+v: %v", c, err)
		}
		if err := fs.Parse(strings.Fields(c.args)); err != nil || f.Options.Epoch != c.want {
			t.Errorf("%+v: the interval is %v, error %v", c, f.Options.Epoch, err)
		}
		listed := "\n  --checkpoint-interval DURATION"
		if c.own == "checkpoint-interval" {
			listed = "\n  --epoch DURATION"
		}
		var help strings.Builder
		usage(&help, "p", "j", fs)
		if !strings.Contains(help.String(), listed) {
			t.Errorf("%+v: the help does not list %q:\n%s", c, listed, &help)
		}
	}
}
