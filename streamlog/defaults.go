package streamlog

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
)

// storedDefaults has the cluster-wide defaults that clients have set, by the names of the settings.
const storedDefaults Namespace = "defaults of streams"

// Defaults are the cluster-wide values of the settings that a stream does not set. The maps are immutable.
type Defaults struct {
	// Configured comes from [Options.Defaults]. Stored comes from [Log.ChangeDefaults], and takes precedence.
	Configured, Stored Config
}

// Inherited returns the defaults that apply to a stream with some settings, or nil if there are none.
func (d Defaults) Inherited(own Config) Config {
	all := d.under(nil)
	for name := range own {
		delete(all, name)
	}
	if len(all) == 0 {
		return nil
	}
	return all
}

// under returns the settings of a stream together with those that it inherits.
func (d Defaults) under(own Config) Config {
	all := Config{}
	maps.Copy(all, d.Configured)
	maps.Copy(all, d.Stored)
	maps.Copy(all, own)
	return all
}

// ValidateDefaults is like Validate, and also rejects the settings that only a single stream can have.
func (c Config) ValidateDefaults() error {
	for _, name := range slices.Sorted(maps.Keys(c)) {
		if s, ok := settingNamed(Settings, name); ok && s.Broker == "" {
			return fmt.Errorf("%w: %s has no cluster-wide default; set it for each stream", ErrInvalidConfig, name)
		}
	}
	return c.Validate()
}

// Defaults returns the cluster-wide defaults.
func (l *Log) Defaults() (d Defaults) {
	l.inspect(func(s *state) { d = s.defaults })
	return d
}

// ChangeDefaults atomically sets and removes stored defaults. They also apply to the streams that exist. With dryRun it only
// validates the request.
func (l *Log) ChangeDefaults(ctx context.Context, set Config, reset []string, dryRun bool) error {
	if err := cmp.Or(set.ValidateDefaults(), l.checkPromises(nil, set)); err != nil || dryRun {
		return err
	}
	put := map[string][]byte{}
	for _, name := range reset {
		put[name] = nil
	}
	for name, value := range set {
		put[name] = []byte(value)
	}
	if l.o.Shard != Root {
		_, err := l.forwardValues(ctx, valuesChange{storedDefaults, put}, "")
		return err
	}
	return l.execute(ctx, func(*state) (*command, error) { return &command{Values: &valuesChange{storedDefaults, put}}, nil })
}

// applyDefaults recomputes the policies after the defaults have changed.
func (s *state) applyDefaults() {
	s.defaults.Stored = Config{}
	for name, value := range s.values[storedDefaults] {
		s.defaults.Stored[name] = string(value)
	}
	for _, st := range s.streams {
		s.define(st.definition)
	}
}

// configureDefaults sets the defaults that are not stored.
func (s *state) configureDefaults(c Config) {
	if len(c) > 0 {
		s.defaults.Configured = c
		s.applyDefaults()
	}
}
