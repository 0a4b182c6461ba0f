package run

import (
	"flag"
	"strings"
	"testing"
	"time"
)

// TestCheckpointTimeoutFlag checks that the flag sets the option, unless the program has a flag of that name already.
func TestCheckpointTimeoutFlag(t *testing.T) {
	for _, own := range []bool{false, true} {
		fs, f, want := flag.NewFlagSet("job", flag.ContinueOnError), &Flags{}, time.Minute
		if own {
			fs.String("checkpoint-timeout", "", "the program's")
			want = 0
		}
		if err := f.Register(fs, nil); err != nil {
			t.Fatal(err)
		}
		if err := fs.Parse([]string{"--checkpoint-timeout", "1m"}); err != nil || f.Options.CheckpointTimeout != want {
			t.Errorf("own flag %v: the timeout is %s: %v", own, f.Options.CheckpointTimeout, err)
		}
		var help strings.Builder
		usage(&help, "job", "job", fs)
		if strings.Count(help.String(), "--checkpoint-timeout") != 1 {
			t.Errorf("own flag %v: %s", own, &help)
		}
	}
}
