package session

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/internal/base/lazyregexp"
	"github.com/weirflow/weir/sql/bind"
	"github.com/weirflow/weir/sql/parse"
)

// setting is an option that SET changes. The keys are those of Flink, or else of PostgreSQL.
type setting struct {
	key, alias string
	// ofQuery indicates that the setting affects how a query is compiled, rather than how its job runs.
	ofQuery bool
	// set("") restores the default.
	get func(o *Options) string
	set func(o *Options, value string) error
}

var settings = []setting{
	{key: "execution.checkpointing.dir", alias: "state.checkpoints.dir",
		get: func(o *Options) string { return o.State },
		set: func(o *Options, v string) error { o.State = v; return nil }},
	{key: "execution.checkpointing.interval", get: getInterval, set: setInterval},
	fixedSetting("execution.checkpointing.mode", "EXACTLY_ONCE"),
	{key: "execution.runtime-mode",
		get: func(o *Options) string { return o.runtimeMode },
		set: setRuntimeMode},
	{key: "execution.state-recovery.path", alias: "execution.savepoint.path",
		get: func(o *Options) string { return o.From },
		set: func(o *Options, v string) error { o.From = v; return nil }},
	{key: "parallelism.default", get: getParallelism, set: setParallelism},
	{key: "pipeline.name",
		get: func(o *Options) string { return o.Job },
		set: func(o *Options, v string) error { o.Job = v; return CheckJobName(v) }},
	{key: "table.exec.state.ttl", ofQuery: true, get: getStateTTL, set: setStateTTL},
	{key: "table.local-time-zone", alias: "timezone", ofQuery: true,
		get: func(o *Options) string { return cmp.Or(o.timeZone, "UTC") }, set: setTimeZone},
	{key: "datestyle", alias: "DateStyle", ofQuery: true, get: getDateStyle, set: setDateStyle},
}

// fixedSetting is a setting that has only one supported value.
func fixedSetting(key, value string) setting {
	return setting{key: key, get: func(*Options) string { return value }, set: func(_ *Options, v string) error {
		if v != "" && !strings.EqualFold(v, value) {
			return fmt.Errorf("the only supported value is '%s'", value)
		}
		return nil
	}}
}

func getInterval(o *Options) string {
	if o.CheckpointInterval == 0 {
		return ""
	}
	return o.CheckpointInterval.String()
}

func setInterval(o *Options, v string) (err error) {
	o.CheckpointInterval = 0
	if v == "" {
		return nil
	}
	if strings.Trim(v, "0123456789") == "" {
		v += " ms" // Flink's default unit
	}
	o.CheckpointInterval, err = connector.ParseDuration(v)
	if err != nil || o.CheckpointInterval <= 0 {
		return errors.New("it must be a positive duration, such as '10 s' or '1 min'")
	}
	return nil
}

func getStateTTL(o *Options) string {
	if o.stateTTL == 0 {
		return ""
	}
	return o.stateTTL.String()
}

func setStateTTL(o *Options, v string) (err error) {
	o.stateTTL, err = bind.ParseTTL(cmp.Or(v, "0"))
	return err
}

func getParallelism(o *Options) string {
	if o.Parallelism == 0 {
		return ""
	}
	return strconv.Itoa(o.Parallelism)
}

func setParallelism(o *Options, v string) (err error) {
	o.Parallelism = 0
	if v == "" {
		return nil
	}
	if o.Parallelism, err = strconv.Atoi(v); err != nil || o.Parallelism < 1 {
		return errors.New("it must be an integer of at least 1")
	}
	return nil
}

func setRuntimeMode(o *Options, v string) error {
	if o.runtimeMode = strings.ToLower(v); !slices.Contains([]string{"", "automatic", "batch", "streaming"}, o.runtimeMode) {
		return errors.New("it must be 'streaming', 'batch' or 'automatic'")
	}
	return nil
}

var jobName = lazyregexp.New(`^([A-Za-z0-9][A-Za-z0-9._-]{0,79})?$`)

// CheckJobName returns an error if a name that a user has chosen is not valid on a cluster. The empty name is valid.
func CheckJobName(name string) error {
	if !jobName.MatchString(name) {
		return errors.New("a job name has at most 80 letters, digits, dashes, dots and underscores, and starts with a letter or digit")
	}
	return nil
}

// IsSetting reports whether a key is that of a setting of jobs.
func IsSetting(key string) bool {
	return key != "" && slices.ContainsFunc(settings, func(s setting) bool { return key == s.key || key == s.alias })
}

func findSetting(at parse.Place, key string) (*setting, error) {
	var keys []string
	for i := range settings {
		if s := &settings[i]; key == s.key || key == s.alias {
			return s, nil
		}
		keys = append(keys, settings[i].key)
	}
	err := parse.Errorf(at, "", "'%.100s' is not a supported setting", key)
	if strings.HasSuffix(key, ".ignore-unclaimed-state") { // In a script, the consent would apply to all later edits.
		return nil, err.Instead("remove it, and pass --allow-dropped-state to the one run that may drop state")
	}
	if nearest := parse.Nearest(key, keys); nearest != "" {
		return nil, err.Instead("did you mean '%s'?", nearest)
	}
	return nil, err.Instead("remove it; the settings are %s", strings.Join(keys, ", "))
}

// set runs SET. An option that the session's caller has set takes precedence, so that flags override a script.
func (n *Session) set(s *parse.Set, to Output) error {
	o := s.Option
	if o.Key == "" {
		var rows [][]string
		for _, s := range settings {
			rows = append(rows, []string{s.key, s.get(&n.Options)})
		}
		return writeTextRows(to, []string{"key", "value"}, rows)
	}
	found, err := findSetting(o.Place, o.Key)
	if err != nil {
		return err
	}
	next := n.Options
	switch err = found.set(&next, o.Value); {
	case o.Value == "":
		return parse.Errorf(o.Place, "", "the value of '%s' is empty", o.Key).Instead("use RESET '%s' to restore the default", o.Key)
	case variable.MatchString(o.Value):
		return parse.Errorf(o.Place, "", "the value of '%s' names a variable, which only table options can do", o.Key).
			Instead("write the value itself, or use the flag of weir sql")
	case err != nil:
		return parse.Errorf(o.Place, "", "'%.100s' is not a valid value for '%s': %v", o.Value, o.Key, err)
	}
	if found.get(n.initialOptions()) == found.get(&Options{}) {
		n.Options = next
	}
	return nil
}

// reset runs RESET.
func (n *Session) reset(r *parse.Reset) error {
	chosen := settings
	if r.Key != "" {
		found, err := findSetting(r.Place, r.Key)
		if err != nil {
			return err
		}
		chosen = []setting{*found}
	}
	for _, s := range chosen {
		if err := s.set(&n.Options, s.get(n.initialOptions())); err != nil {
			return err
		}
	}
	return nil
}

// initialOptions returns the session's options as they were before the first SET.
func (n *Session) initialOptions() *Options {
	if n.initial == nil {
		initial := n.Options
		n.initial = &initial
	}
	return n.initial
}
