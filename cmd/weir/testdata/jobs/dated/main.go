// Command dated is a batch job for the scripts that test schedules: it prints three lines with its scheduled time.
package main

import (
	"flag"
	"fmt"
	"time"

	"github.com/weirflow/weir/connector/console"
	"github.com/weirflow/weir/connector/datagen"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
)

func main() {
	prefix := flag.String("prefix", `""`, "begin each line with this Go `STRING`")
	run.Main("dated", func(p *sdk.Pipeline) error {
		at, err := run.ScheduledTime()
		if err != nil {
			return err
		}
		var begin string
		if _, err := fmt.Sscanf(*prefix, "%q", &begin); err != nil {
			return err
		}
		line := func(i int64) string { return fmt.Sprintf("%s%d for %s", begin, i, at.Format(time.RFC3339)) }
		sdk.Write(sdk.Read(p, datagen.New(line, datagen.Count(3)), sdk.Name("lines")), console.Print[string](nil, nil), sdk.Name("print"))
		return nil
	})
}
