package jobservice

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	jobpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/jobmanagement_v1"
	"google.golang.org/protobuf/types/known/structpb"
)

// Mode is a job's execution mode.
type Mode string

// The modes. ModeAuto leaves the choice to the runner.
const (
	ModeAuto      Mode = "auto"
	ModeStreaming Mode = "streaming"
	ModeBatch     Mode = "batch"
)

// Options are the pipeline options that the runner interprets.
type Options struct {
	// Name is the job's name, or "" if only the request has one.
	Name string
	// Parallelism is the number of tasks per operator, or 0 for the runner's default.
	Parallelism int
	// WorkerParallelism is the number of workers per environment on each agent, or 0 for the runner's default.
	WorkerParallelism int
	// Streaming is the pipeline's streaming option. Mode is the execution mode that the user requests.
	Streaming bool
	Mode      Mode
	// EpochInterval is the checkpoint interval, or 0 for the runner's default.
	EpochInterval time.Duration
	// State is the checkpoint location, or "" for the runner's default.
	State string
	// Savepoint is the savepoint to start from, or "" to start with empty state.
	Savepoint string
	// Update says that the job replaces the running job of the same name, and takes over its state.
	Update bool
	// Experiments are Beam's experiment flags, as name or name=value.
	Experiments []string
}

// optionPrefix is the prefix of runner-specific options. Short names could collide with a pipeline's own options.
const optionPrefix = "weir_"

// option declares a pipeline option that the runner interprets.
type option struct {
	name string
	kind jobpb.PipelineOptionType_Enum
	init string // the default, for display
	help string
	set  func(o *Options, v *structpb.Value) error
}

const maxParallelism = 1 << 15

var options = []option{
	{"job_name", jobpb.PipelineOptionType_STRING, "", "the job's name",
		func(o *Options, v *structpb.Value) (err error) { o.Name, err = text(v); return err }},
	{"parallelism", jobpb.PipelineOptionType_INTEGER, "-1", "the number of parallel tasks per operator; 0 or less uses the runner's default",
		func(o *Options, v *structpb.Value) (err error) { o.Parallelism, err = count(v); return err }},
	{"sdk_worker_parallelism", jobpb.PipelineOptionType_INTEGER, "1", "the number of SDK workers per environment on each agent; 0 uses the runner's default",
		func(o *Options, v *structpb.Value) (err error) { o.WorkerParallelism, err = count(v); return err }},
	{"streaming", jobpb.PipelineOptionType_BOOLEAN, "false", "whether the pipeline is a streaming pipeline",
		func(o *Options, v *structpb.Value) (err error) { o.Streaming, err = boolean(v); return err }},
	{"update", jobpb.PipelineOptionType_BOOLEAN, "false", "replace the running job of the same name, and take over its state",
		func(o *Options, v *structpb.Value) (err error) { o.Update, err = boolean(v); return err }},
	{"experiments", jobpb.PipelineOptionType_ARRAY, "", "experiment flags, as name or name=value",
		func(o *Options, v *structpb.Value) (err error) { o.Experiments, err = list(v); return err }},
	{optionPrefix + "mode", jobpb.PipelineOptionType_STRING, string(ModeAuto), "streaming (all tasks run concurrently), batch (stage by stage, with shuffle files), or auto",
		func(o *Options, v *structpb.Value) error {
			s, err := text(v)
			o.Mode = Mode(s)
			if s == "" {
				o.Mode = ModeAuto
			}
			if err == nil && !slices.Contains([]Mode{ModeAuto, ModeStreaming, ModeBatch}, o.Mode) {
				err = fmt.Errorf("%.80q is not one of auto, streaming, batch", s)
			}
			return err
		}},
	{optionPrefix + "epoch_interval", jobpb.PipelineOptionType_STRING, "", "alias of " + optionPrefix + "checkpoint_interval", setInterval},
	{optionPrefix + "checkpoint_interval", jobpb.PipelineOptionType_STRING, "", "the time between checkpoints, such as 1s; 0 uses the runner's default", setInterval},
	{optionPrefix + "state", jobpb.PipelineOptionType_STRING, "", "the checkpoint location: a directory or a bucket's URL",
		func(o *Options, v *structpb.Value) (err error) { o.State, err = text(v); return err }},
	{optionPrefix + "savepoint", jobpb.PipelineOptionType_STRING, "", "the savepoint to start the job from",
		func(o *Options, v *structpb.Value) (err error) { o.Savepoint, err = text(v); return err }},
}

// setInterval sets the checkpoint interval. An empty value changes nothing, because clients send the default of the
// name that the user did not set.
func setInterval(o *Options, v *structpb.Value) error {
	d, err := duration(v)
	if d != 0 {
		o.EpochInterval = d
	}
	return err
}

// ParseOptions extracts the runner's options from a pipeline's options. A name may be plain or in Beam's URN form,
// which takes precedence. Other options belong to the SDK and are ignored, but an unknown name with the runner's prefix
// is an error.
func ParseOptions(raw *structpb.Struct) (Options, error) {
	o := Options{Mode: ModeAuto}
	values := map[string]*structpb.Value{}
	// The Go SDK sends the program's flags in a nested struct, and its own options at the top level. A program's flags
	// can have any name, so only prefixed ones are accepted.
	goFlags := raw.GetFields()["beam:option:go_options:v1"].GetStructValue().GetFields()["options"].GetStructValue()
	for name, v := range goFlags.GetFields() {
		if strings.HasPrefix(name, optionPrefix) {
			values[name] = v
		}
	}
	for name, v := range raw.GetFields() {
		values[name] = v
	}
	for name, v := range raw.GetFields() {
		if rest, ok := strings.CutPrefix(name, "beam:option:"); ok {
			if rest, ok = strings.CutSuffix(rest, ":v1"); ok {
				values[rest] = v
			}
		}
	}
	for name := range values {
		if strings.HasPrefix(name, optionPrefix) && !slices.ContainsFunc(options, func(p option) bool { return p.name == name }) {
			return o, fmt.Errorf("jobservice: there is no pipeline option %.80q: DescribePipelineOptions lists the supported options", name)
		}
	}
	for _, p := range options {
		v := values[p.name]
		if _, null := v.GetKind().(*structpb.Value_NullValue); v == nil || null {
			continue
		}
		if err := p.set(&o, v); err != nil {
			return o, fmt.Errorf("jobservice: pipeline option %s: %w", p.name, err)
		}
	}
	if o.Update && o.Savepoint != "" {
		return o, fmt.Errorf("jobservice: the pipeline options update and %ssavepoint both set the job's initial state: use only one", optionPrefix)
	}
	return o, nil
}

func text(v *structpb.Value) (string, error) {
	switch k := v.GetKind().(type) {
	case *structpb.Value_StringValue:
		if len(k.StringValue) > 4096 {
			return "", fmt.Errorf("its value has %d bytes; the limit is 4096", len(k.StringValue))
		}
		return k.StringValue, nil
	case *structpb.Value_NumberValue:
		return strconv.FormatFloat(k.NumberValue, 'g', -1, 64), nil
	case *structpb.Value_BoolValue:
		return strconv.FormatBool(k.BoolValue), nil
	}
	return "", fmt.Errorf("it is not a string, but %s", kind(v))
}

func kind(v *structpb.Value) string {
	switch v.GetKind().(type) {
	case *structpb.Value_ListValue:
		return "a list"
	case *structpb.Value_StructValue:
		return "a struct"
	case *structpb.Value_StringValue:
		return "a string"
	case *structpb.Value_NumberValue:
		return "a number"
	case *structpb.Value_BoolValue:
		return "a boolean"
	}
	return "nothing"
}

// count reads a number, which Python and command-line flags send as a string. Negative numbers become 0.
func count(v *structpb.Value) (int, error) {
	var n float64
	switch k := v.GetKind().(type) {
	case *structpb.Value_NumberValue:
		n = k.NumberValue
	case *structpb.Value_StringValue:
		if k.StringValue == "" {
			return 0, nil
		}
		i, err := strconv.ParseInt(k.StringValue, 10, 32)
		if err != nil {
			return 0, fmt.Errorf("%.80q is not a number", k.StringValue)
		}
		n = float64(i)
	default:
		return 0, fmt.Errorf("it is not a number, but %s", kind(v))
	}
	if n != math.Trunc(n) || !(n <= maxParallelism) {
		return 0, fmt.Errorf("%v is not a whole number up to %d", n, maxParallelism)
	}
	return int(max(n, 0)), nil
}

func boolean(v *structpb.Value) (bool, error) {
	switch k := v.GetKind().(type) {
	case *structpb.Value_BoolValue:
		return k.BoolValue, nil
	case *structpb.Value_StringValue:
		if k.StringValue == "" {
			return false, nil
		}
		b, err := strconv.ParseBool(strings.ToLower(k.StringValue))
		if err != nil {
			return false, fmt.Errorf("%.80q is neither true nor false", k.StringValue)
		}
		return b, nil
	}
	return false, fmt.Errorf("it is neither true nor false, but %s", kind(v))
}

// duration reads 1s or 500ms, or a number of milliseconds.
func duration(v *structpb.Value) (time.Duration, error) {
	s, err := text(v)
	if err != nil || s == "" {
		return 0, err
	}
	d, err := time.ParseDuration(s)
	if err != nil {
		ms, wrong := strconv.ParseUint(s, 10, 32)
		if wrong != nil {
			return 0, fmt.Errorf("%.80q is neither a duration such as 1s nor a number of milliseconds", s)
		}
		d = time.Duration(ms) * time.Millisecond
	}
	if d < 0 || d > 0 && d < time.Millisecond || d > 24*time.Hour {
		return 0, fmt.Errorf("%v is not between 1ms and 24h", d)
	}
	return d, nil
}

// list reads a list of strings, or one comma-separated string.
func list(v *structpb.Value) ([]string, error) {
	l := v.GetListValue()
	if l == nil {
		s, err := text(v)
		if err != nil || s == "" {
			return nil, err
		}
		return strings.Split(s, ","), nil
	}
	var all []string
	for _, v := range l.GetValues() {
		s, err := text(v)
		if err != nil {
			return nil, err
		}
		all = append(all, s)
	}
	return all, nil
}
