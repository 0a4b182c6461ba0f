package run

import (
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	sizes "github.com/weirflow/weir/internal/base/size"
)

// Flags holds the settings that a user passes on the command line or in the environment. [Main] adds them to the
// program's own flags; programs with their own command line can call [Flags.Register].
type Flags struct {
	// Options holds the engine's settings. Every field with a plain value has a flag, except Credit.
	Options Options
	// MaxParallelism overrides the pipeline's maximum parallelism; 0 leaves it unchanged.
	MaxParallelism int
	// JSON prints a report to standard output as one JSON object, and disables progress output.
	JSON bool
	// Quiet disables progress output and the summary.
	Quiet bool
	// LogLevel is the minimum level of the engine's log. If it is nil, the level is warn, or error if Quiet or JSON is
	// set.
	LogLevel *slog.Level
}

// setting is one flag of the engine. It is the flag.Value of itself.
type setting struct {
	name   string
	alias  string // an older name, which works too, as a flag and in the environment
	usage  string // with the value's name in back quotes
	def    string // the default, for people
	toggle bool
	// yields says that a program may define a flag of this name itself, as it could before the engine had the setting.
	yields bool
	value  string // as it was last set
	set    func(string) error
}

func (s *setting) String() string {
	if s == nil {
		return ""
	}
	return s.value
}

func (s *setting) Set(v string) error {
	if err := s.set(v); err != nil {
		return err
	}
	s.value = v
	return nil
}

// IsBoolFlag lets package flag take a switch without a value.
func (s *setting) IsBoolFlag() bool { return s.toggle }

// describe is the usage text with the default and the variable that sets it.
func (s *setting) describe() string {
	def := s.def
	if s.value != "" {
		def = s.value + " from the environment"
	}
	if def != "" {
		def = "default " + def + "; "
	}
	if s.alias != "" {
		def += "alias " + dashed(s.alias) + "; "
	}
	return fmt.Sprintf("%s (%s%s)", s.usage, def, EnvName(s.name))
}

// fromEnv sets s from its environment variable or, if that is empty, from the variable of its alias.
func (s *setting) fromEnv(lookup func(string) (string, bool)) error {
	name := EnvName(s.name)
	v, ok := lookup(name)
	if (!ok || v == "") && s.alias != "" {
		name = EnvName(s.alias)
		v, ok = lookup(name)
	}
	if !ok || v == "" {
		return nil
	}
	if err := s.Set(v); err != nil {
		return fmt.Errorf("environment variable %s=%q: %w", name, v, err)
	}
	return nil
}

// settings are in the order in which they are best read.
func (f *Flags) settings() []*setting {
	cpus := fmt.Sprintf("%d, the number of CPUs", runtime.GOMAXPROCS(0))
	return []*setting{
		{name: "parallelism", usage: "run `N` subtasks of each operator that does not set its own parallelism", def: cpus, set: whole(&f.Options.Parallelism)},
		{name: "max-parallelism", usage: "use `N` key groups, which limits the parallelism for the lifetime of the job's state",
			set: whole(&f.MaxParallelism)},
		{name: "no-chaining", usage: "disable operator chaining: slower, but shows the cost of each operator",
			toggle: true, set: truth(&f.Options.NoChaining)},
		{name: "mode", usage: "execution `MODE`: streaming (all tasks run concurrently), batch (stage by stage, for bounded input; emits only final results) or auto (batch if all input is bounded)",
			def: "streaming", set: oneOf(&f.Options.Mode, ModeStreaming, ModeBatch, ModeAuto)},
		{name: "batch-size", usage: "send a batch downstream after `N` records", def: "1024", set: whole(&f.Options.BatchSize)},
		{name: "checkpoint-interval", alias: "epoch", usage: "commit sink output and, with --state, take a checkpoint every `DURATION`",
			def: "1s", set: duration(&f.Options.Epoch)},
		{name: "checkpoint-timeout", usage: "abort a checkpoint that takes longer than `DURATION`; with --state, also restart the job", def: "10m",
			yields: true, set: duration(&f.Options.CheckpointTimeout)},
		{name: "state", usage: "store checkpoints in `DIR` or at a URL; the job then restarts after failures, and resumes when it is started again",
			set: text(&f.Options.State)},
		{name: "job", usage: "`NAME` of the job in --state", def: "the pipeline's name", set: text(&f.Options.Job)},
		{name: "from", usage: "start from the savepoint at `DIR` or URL, if the job has no checkpoint of its own", set: text(&f.Options.From)},
		{name: "fresh", usage: "discard the job's checkpoints and start with empty state", toggle: true, set: truth(&f.Options.Fresh)},
		{name: "replace-results", usage: "with --fresh, remove the job's earlier output files as soon as there are new ones", toggle: true,
			set: truth(&f.Options.ReplaceResults)},
		{name: "allow-dropped-state", usage: "restore even if the checkpoint has state that no operator of the program uses; that state is dropped", toggle: true,
			set: truth(&f.Options.AllowDroppedState)},
		{name: "retain", usage: "retain the latest `N` checkpoints", def: "3", set: whole(&f.Options.Retain)},
		{name: "backend", usage: "state `BACKEND`: lsm (on disk, with a cache) or memory", def: "lsm with --state", set: oneOf(&f.Options.Backend, BackendLSM, BackendMemory)},
		{name: "memory", usage: "limit the process to `SIZE` of memory, such as 512MiB", def: "1GiB for the state cache, no limit for the process", set: memory(&f.Options.Memory)},
		{name: "on-stop", usage: "`ACTION` on Ctrl-C: drain (stop the sources and process the remaining records), checkpoint (take a checkpoint and stop, to resume later) or savepoint",
			def: "checkpoint with --state, otherwise drain", set: oneOf(&f.Options.OnStop, StopDrain, StopCheckpoint, StopSavepoint)},
		{name: "savepoint", usage: "`DIR` or URL for the savepoint of --on-stop savepoint", set: text(&f.Options.Savepoint)},
		{name: "restart", usage: "allow at most N restarts within TIME after failures, written `N/TIME`, or none", def: "20/10m with --state, otherwise none", set: f.setRestart},
		{name: "align-timeout", usage: "switch to an unaligned checkpoint if barrier alignment takes longer than `DURATION`", def: "never", set: duration(&f.Options.AlignTimeout)},
		{name: "audit", usage: "`ACTION` if records are lost or duplicated between operators: stop, warn or off; hashes is like stop, and also compares contents",
			def: "stop", set: oneOf(&f.Options.Audit, AuditStop, AuditHashes, AuditWarn, AuditOff)},
		{name: "metrics", usage: "serve the job's metrics at `HOST:PORT`, for Prometheus (path /metrics) and weir ui --address", def: "nowhere", set: text(&f.Options.Metrics)},
		{name: "o", usage: "output `FORMAT`: text (progress and a summary) or json (no progress, and a final report on standard output)",
			def: "text", set: f.setFormat},
		{name: "quiet", usage: "show errors only", toggle: true, set: truth(&f.Quiet)},
		{name: "log-level", usage: "minimum `LEVEL` of the engine's log: debug, info, warn or error", def: "warn", set: f.setLevel},
	}
}

// EnvName returns the environment variable that sets the default of an engine flag: WEIR_ followed by the flag's name
// in upper case, or WEIR_FORMAT for -o.
func EnvName(name string) string {
	if name == "o" {
		return "WEIR_FORMAT"
	}
	return "WEIR_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
}

// Register adds the engine's flags to fs, with defaults from the environment. lookup is os.LookupEnv, or nil to ignore
// the environment. Register returns an error if an environment variable has an invalid value, or if fs already has a
// flag with the name of an engine flag.
func (f *Flags) Register(fs *flag.FlagSet, lookup func(string) (string, bool)) error {
	var errs []error
	for _, s := range f.settings() {
		if s.alias != "" {
			// A program may define a flag with the newer name itself; the engine then uses only the older one.
			if fs.Lookup(s.name) != nil {
				s.name, s.alias = s.alias, ""
			} else if fs.Lookup(s.alias) != nil {
				s.alias = ""
			}
		}
		if fs.Lookup(s.name) != nil && s.yields {
			continue
		}
		if fs.Lookup(s.name) != nil {
			errs = append(errs, fmt.Errorf("the program's flag %s has the same name as an engine flag: rename it", dashed(s.name)))
			continue
		}
		if lookup != nil {
			if err := s.fromEnv(lookup); err != nil {
				errs = append(errs, err)
			}
		}
		fs.Var(s, s.name, s.describe())
		if s.alias != "" {
			fs.Var(s, s.alias, "alias of "+dashed(s.name))
		}
	}
	return errors.Join(errs...)
}

func whole(to *int) func(string) error {
	return func(v string) error {
		n, err := strconv.Atoi(v)
		if err != nil || n < 1 {
			return errors.New("it must be a whole number of at least 1")
		}
		*to = n
		return nil
	}
}

func text(to *string) func(string) error {
	return func(v string) error {
		if v == "" {
			return errors.New("it must not be empty")
		}
		*to = v
		return nil
	}
}

func oneOf[S ~string](to *S, values ...S) func(string) error {
	return func(v string) error {
		if !slices.Contains(values, S(v)) {
			var names []string
			for _, s := range values {
				names = append(names, string(s))
			}
			return fmt.Errorf("it must be %s or %s", strings.Join(names[:len(names)-1], ", "), names[len(names)-1])
		}
		*to = S(v)
		return nil
	}
}

func memory(to *int64) func(string) error {
	return func(v string) error {
		n, err := ParseSize(v)
		if err != nil || n < leastMemory {
			return errors.New("it must be a size of at least 64MB, such as 512MiB or 2GiB")
		}
		*to = n
		return nil
	}
}

// ParseSize parses a number of bytes with a unit and an optional B. The units k, M, G and T are powers of 1000; Ki, Mi,
// Gi and Ti are powers of 1024.
func ParseSize(v string) (int64, error) { return sizes.Parse(v, sizes.Decimal) }

func (f *Flags) setRestart(v string) (err error) {
	f.Options.Restart, err = parseRestart(v)
	return err
}

func truth(to *bool) func(string) error {
	return func(v string) error {
		b, err := strconv.ParseBool(v)
		if err != nil {
			return errors.New("it must be true or false")
		}
		*to = b
		return nil
	}
}

func duration(to *time.Duration) func(string) error {
	return func(v string) error {
		d, err := time.ParseDuration(v)
		if err != nil || d <= 0 {
			return errors.New("it must be a positive duration with a unit, such as 500ms or 10s")
		}
		*to = d
		return nil
	}
}

func (f *Flags) setFormat(v string) error {
	if v != "text" && v != "json" {
		return errors.New("it must be text or json")
	}
	f.JSON = v == "json"
	return nil
}

func (f *Flags) setLevel(v string) error {
	levels := map[string]slog.Level{"debug": slog.LevelDebug, "info": slog.LevelInfo, "warn": slog.LevelWarn, "error": slog.LevelError}
	l, ok := levels[v]
	if !ok {
		return errors.New("it must be debug, info, warn or error")
	}
	f.LogLevel = &l
	return nil
}

// level is the log's, with the default.
func (f *Flags) level() slog.Level {
	switch {
	case f.LogLevel != nil:
		return *f.LogLevel
	case f.Quiet || f.JSON:
		return slog.LevelError
	}
	return slog.LevelWarn
}

// dashed is a flag as people write it: one dash for a letter, two for a word.
func dashed(name string) string {
	if len(name) == 1 {
		return "-" + name
	}
	return "--" + name
}
