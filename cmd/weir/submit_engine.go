package main

import (
	"flag"
	"strconv"
	"time"

	"github.com/weirflow/weir/sdk/run"
)

// droppedState is the engine's flag that its messages advise: it may stand among those of submit too.
const droppedState = "allow-dropped-state"

// engineFlag hands a switch of the engine on to the program, as weir run does, by its environment.
func (s *submission) engineFlag(name string) func(string) error {
	return func(value string) error {
		on, err := strconv.ParseBool(value)
		s.env = append(s.env, run.EnvName(name)+"="+strconv.FormatBool(on))
		return err
	}
}

// setInterval passes the checkpoint interval to the program in its environment, under both names, because the
// program may have been built with an older release.
func (s *submission) setInterval(value string) error {
	if _, err := parseInterval(value); err != nil {
		return err
	}
	s.env = append(s.env, run.EnvName(intervalFlag)+"="+value, run.EnvName(olderIntervalFlag)+"="+value)
	return nil
}

const intervalUsage = "commit sink output and, with --state, take a checkpoint every `DURATION` (default 1s)"

// parseInterval parses a checkpoint interval as the engine's own flag does.
func parseInterval(value string) (time.Duration, error) {
	var flags run.Flags
	engine := flag.NewFlagSet("", flag.ContinueOnError)
	if err := flags.Register(engine, nil); err != nil {
		return 0, err
	}
	err := engine.Set(intervalFlag, value)
	return flags.Options.Epoch, err
}
