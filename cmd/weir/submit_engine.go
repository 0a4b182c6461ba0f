package main

import (
	"flag"
	"strconv"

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
	engine := flag.NewFlagSet("", flag.ContinueOnError)
	if err := new(run.Flags).Register(engine, nil); err != nil {
		return err
	}
	if err := engine.Set(intervalFlag, value); err != nil {
		return err
	}
	s.env = append(s.env, run.EnvName(intervalFlag)+"="+value, run.EnvName(olderIntervalFlag)+"="+value)
	return nil
}
