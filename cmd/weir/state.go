package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/internal/base/atomicfile"
	"github.com/weirflow/weir/internal/engine/queryable"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/portable"
)

func newStateCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "state list|get|scan|export",
		Short: "Query the state of a running job, a checkpoint or a savepoint",
		Long: `State queries the keyed state of a running job. list shows the available states. get and scan take the
job and a state, written as OPERATOR/NAME, or as either part if that is unambiguous. The job runs on a cluster, or
in a single process started with --ui or --metrics, which you reach with --address.

With --state or --savepoint the command reads keyed state and timers from a checkpoint or savepoint. This needs
neither a running job nor its program, because the types are stored with the values.

Each entry has the fields operator, name, kind, key_group, key and value. Window entries add namespace, map entries
map_key, timers time, and entries with a TTL expires. Struct fields appear under their names.
weir checkpoint inspect lists the states of a checkpoint.`,
		Example: `  weir state list clickstream
  weir state get clickstream sessions user-7
  weir state scan --state ./state clickstream --limit 10
  weir state get --state ./state clickstream --operator sessions --key '"user-7"'
  weir state export --state ./state clickstream --operator sessions --name value --output sessions.parquet`,
		Args: cobra.ArbitraryArgs,
		RunE: unknownBelow,
	}
	cmd.AddCommand(newStateListCmd(), newStateGetCmd(), newStateScanCmd(), newStateExportCmd())
	return cmd
}

// stateFlags say which entries of which checkpoint.
type stateFlags struct {
	location  *string
	savepoint string
	epoch     uint64
	operator  string
	name      string
}

func addStateFlags(cmd *cobra.Command) *stateFlags {
	f := &stateFlags{location: addStateFlag(cmd)}
	cmd.Flags().StringVar(&f.savepoint, "savepoint", "", "read the savepoint at this `DIR` or URL")
	cmd.Flags().Uint64Var(&f.epoch, "checkpoint", 0, "read checkpoint `N` (default the latest; alias --epoch)")
	addAlias(cmd.Flags(), "checkpoint", "epoch")
	cmd.Flags().StringVar(&f.operator, "operator", "", "read only the state of this operator, by `ID` or name")
	cmd.Flags().StringVar(&f.name, "name", "", "read only the state with this `NAME`")
	return f
}

// open finds the checkpoint.
func (f *stateFlags) open(ctx context.Context, args []string) (*stateSource, error) {
	if f.savepoint != "" {
		if len(args) > 0 || f.epoch != 0 {
			return nil, misuse("--savepoint cannot be combined with a job name or --checkpoint: a savepoint holds one checkpoint of one job")
		}
		m, st, err := loadSavepoint(ctx, f.savepoint)
		if err != nil {
			return nil, err
		}
		local, _ := localPath(f.savepoint)
		return &stateSource{m, func(files []checkpoint.File) *store.Files { return store.FilesIn(st, files) }, local, func() { st.Close() }}, nil
	}
	job, done, err := openJob(ctx, *f.location, argAt(args, 0))
	if err != nil {
		return nil, err
	}
	m, err := job.Load(ctx, flow.Epoch(f.epoch))
	if err != nil {
		done()
		return nil, err
	}
	local, _ := localPath(*f.location)
	return &stateSource{m, job.Files, local, done}, nil
}

// choose is which states the flags mean; none is an error that lists those there are.
func (f *stateFlags) choose(m *checkpoint.Manifest) (chosen []stateLine, wanted func(operator, name string) bool, err error) {
	names := namesOf(m)
	wanted = func(operator, name string) bool {
		return (f.operator == "" || f.operator == operator || f.operator == names[operator]) && (f.name == "" || f.name == name)
	}
	all := statesOf(m)
	var has []string
	for _, s := range all {
		if wanted(s.Operator, s.Name) {
			chosen = append(chosen, s)
		}
		has = append(has, fmt.Sprintf("--operator %s --name %s", s.Operator, strconv.Quote(s.Name)))
	}
	switch {
	case len(all) == 0:
		err = fmt.Errorf("checkpoint %d of job %s has no keyed state", m.Epoch, m.Job)
	case len(chosen) == 0:
		err = fmt.Errorf("checkpoint %d of job %s has no such state, it has: %s", m.Epoch, m.Job, strings.Join(has, "; "))
	}
	return chosen, wanted, err
}

func newStateScanCmd() *cobra.Command {
	var limit int64
	cmd := &cobra.Command{
		Use:   "scan JOB STATE | scan --state DIR [JOB [STATE]]",
		Short: "Print the entries of states as JSON Lines",
		Long: `Scan prints the entries of a running job's state as of its latest checkpoint, or the entries of a stored
checkpoint or savepoint. For a running job, --from and --to select a key range, using the sort order of the
key type. The output is not sorted.`,
		Example: `  weir state scan clickstream sessions --limit 10
  weir state scan clickstream sessions --from user-7 --to user-8
  weir state scan --state ./state clickstream --limit 10
  weir state scan --savepoint ./savepoints/clickstream-17 --operator sessions`,
		Args: atMost(2),
	}
	flags := addStateFlags(cmd)
	live := addLiveFlags(cmd)
	cmd.Flags().Int64Var(&limit, "limit", 0, "print at most `N` entries (default all)")
	cmd.Flags().StringVar(&live.keys.From, "from", "", "for a running job, only keys greater than or equal to `KEY`")
	cmd.Flags().StringVar(&live.keys.To, "to", "", "for a running job, only keys less than `KEY`")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 2 && !stored(cmd) {
			return live.scan(cmd, args, limit)
		}
		if live.keys != (api.KeyRange{}) {
			return misuse("a key range is supported only for a running job: %s", cmd.UseLine())
		}
		if len(args) == 2 {
			if err := flags.named(cmd.Context(), args[:1], args[1]); err != nil {
				return err
			}
			args = args[:1]
		}
		return flags.print(cmd.Context(), cmd.OutOrStdout(), args, limit, nil)
	}
	return cmd
}

func newStateGetCmd() *cobra.Command {
	var key string
	cmd := &cobra.Command{
		Use:   "get JOB STATE KEY | get --state DIR [JOB] --key KEY",
		Short: "Print the entries of one key as JSON Lines",
		Long: `Get prints the state of one key. For a running job it reads the current value or, with --at checkpoint, the value as of the
latest checkpoint. It can also read a stored checkpoint or savepoint. Write the key as JSON, as weir state scan
prints it; a key that is not valid JSON is treated as a string. For a SQL job, write the value of the key column, or
a JSON object or array with the values of several.`,
		Example: `  weir state get clickstream sessions user-7
  weir state get clickstream sums/sum '{"shop":3,"day":"mon"}' --at checkpoint
  weir state get --state ./state clickstream --key user-7
  weir state get --state ./state clickstream --operator sums --name sum --key '{"shop":3,"day":"mon"}'`,
		Args: atMost(3),
	}
	flags := addStateFlags(cmd)
	live := addLiveFlags(cmd)
	cmd.Flags().StringVar(&key, "key", "", "the `KEY`, as JSON or a plain string")
	cmd.Flags().StringVar(&live.at, "at", "", "for a running job, `WHEN` to read: now, or checkpoint for the latest completed one (default now)")
	cmd.Flags().StringVar(&live.mapKey, "map-key", "", "for map state of a running job, only the value of this map `KEY`")
	cmd.Flags().StringVar(&live.namespace, "namespace", "", "for a running job's state with several values per key, such as windows, only the value in this `NAMESPACE`")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 3 && !stored(cmd) {
			return live.get(cmd, args)
		}
		if len(args) > 1 {
			if len(args) != 3 || cmd.Flags().Changed("key") {
				return misuse("name the job, the state and the key: %s", cmd.UseLine())
			}
			if err := flags.named(cmd.Context(), args[:1], args[1]); err != nil {
				return err
			}
			return flags.print(cmd.Context(), cmd.OutOrStdout(), args[:1], 0, &args[2])
		}
		if !cmd.Flags().Changed("key") {
			return misuse("name the key: --key KEY")
		}
		return flags.print(cmd.Context(), cmd.OutOrStdout(), args, 0, &key)
	}
	return cmd
}

// sameKey tells whether a key is the given one, whatever the order of its fields.
func sameKey(key string) func([]byte) bool {
	parse := func(b []byte) (v any, err error) {
		d := json.NewDecoder(bytes.NewReader(b))
		d.UseNumber()
		err = d.Decode(&v)
		if err == nil && d.More() {
			err = errors.New("more than one value")
		}
		return v, err
	}
	want, err := parse([]byte(key))
	if err != nil {
		want = key
	}
	return func(got []byte) bool {
		v, err := parse(got)
		if err != nil {
			return false
		}
		// A key of text may be given without quotes, also if it looks like a number.
		return reflect.DeepEqual(v, want) || reflect.DeepEqual(v, any(key))
	}
}

// print writes entries as JSON Lines; only those of one key, unless key is nil.
func (f *stateFlags) print(ctx context.Context, w io.Writer, args []string, limit int64, key *string) error {
	src, err := f.open(ctx, args)
	if err != nil {
		return err
	}
	defer src.close()
	_, wanted, err := f.choose(src.m)
	if err != nil {
		return err
	}
	out := bufio.NewWriterSize(w, 64<<10)
	err = src.lines(ctx, wanted, limit, key, out)
	return errors.Join(err, out.Flush())
}

// lines writes entries as JSON Lines.
func (s *stateSource) lines(ctx context.Context, wanted func(operator, name string) bool, limit int64, only *string, out *bufio.Writer) error {
	var match func([]byte) bool
	if only != nil {
		match = sameKey(*only)
	}
	type shown struct {
		json *entryJSON
		head []byte
		// Only the state of a SQL operator has these.
		layout queryable.Layout
		hasKey func(portable.Entry) bool
	}
	states := map[*state.Stored]*shown{}
	var line []byte
	n := int64(0)
	return s.each(ctx, wanted, func(st *state.Stored, e portable.Entry) error {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		sh := states[st]
		if sh == nil {
			j, err := newEntryJSON(*st, codec.JSONPlain)
			if err != nil {
				return err
			}
			head, err := json.Marshal(struct {
				Operator string `json:"operator"`
				Name     string `json:"name"`
				Kind     string `json:"kind"`
			}{string(st.Descriptor.Operator), st.Descriptor.Name, st.Schema.Kind.String()})
			if err != nil {
				return err
			}
			head[len(head)-1] = ','
			sh = &shown{json: j, head: head, layout: s.layoutOf(st.Descriptor)}
			if sh.layout != nil && only != nil {
				sh.hasKey = j.hasKey(sh.layout, *only)
			}
			states[st] = sh
		}
		if sh.hasKey != nil && !sh.hasKey(e) {
			return nil
		}
		var key []byte
		var err error
		line, key, err = sh.json.append(append(line[:0], sh.head...), e)
		if err == nil && sh.layout != nil {
			line, err = sh.json.asColumns(line, sh.layout, e)
		}
		if err != nil || sh.layout == nil && match != nil && !match(key) {
			return err
		}
		if _, err := out.Write(append(line, "}\n"...)); err != nil {
			return err
		}
		n++
		if n == limit {
			return errStop
		}
		return nil
	})
}

func newStateExportCmd() *cobra.Command {
	var output, format string
	cmd := &cobra.Command{
		Use:   "export --state DIR [JOB] --output FILE",
		Short: "Export the entries of a state to a JSON Lines or Parquet file",
		Long: `Export writes state entries to a file. A JSON Lines file can hold any number of states. A Parquet file holds one
state, with the columns key_group, key, namespace or map_key, value, and time or expires. Structs
become nested columns and maps become Parquet maps; values without a fixed schema become JSON strings.

Without --output, or with --output -, the entries are written to standard output.`,
		Example: `  weir state export --state ./state clickstream --operator sessions --output sessions.jsonl
  weir state export --state ./state clickstream --operator sums --name sum --output sums.parquet
  weir state export --savepoint ./savepoints/clickstream-17 --name sum --format parquet > sums.parquet`,
		Args: atMost(1),
	}
	flags := addStateFlags(cmd)
	cmd.Flags().StringVar(&output, "output", "-", "write to `FILE`")
	cmd.Flags().StringVarP(&format, "format", "o", "", "output `FORMAT`: jsonl or parquet (default: by the file extension, or else jsonl)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if format == "" {
			format = "jsonl"
			if strings.HasSuffix(output, ".parquet") {
				format = "parquet"
			}
		}
		if err := oneOf("--format", format, "jsonl", "parquet"); err != nil {
			return err
		}
		src, err := flags.open(cmd.Context(), args)
		if err != nil {
			return err
		}
		defer src.close()
		chosen, wanted, err := flags.choose(src.m)
		if err != nil {
			return err
		}
		if format == "parquet" && len(chosen) > 1 {
			return misuse("a Parquet file holds one state, but %d are selected: choose one with --operator and --name", len(chosen))
		}
		return toFile(output, cmd.OutOrStdout(), func(w io.Writer) error {
			if format == "parquet" {
				return src.parquet(cmd.Context(), wanted, &chosen[0], w)
			}
			out := bufio.NewWriterSize(w, 256<<10)
			return errors.Join(src.lines(cmd.Context(), wanted, 0, nil, out), out.Flush())
		})
	}
	return cmd
}

// toFile lets write fill a file, which is there only if all went well, or w for "-".
func toFile(name string, w io.Writer, write func(io.Writer) error) error {
	if name == "-" {
		return write(struct{ io.Writer }{w})
	}
	return atomicfile.Write(name, 0o666, func(f io.Writer) error { return write(struct{ io.Writer }{f}) })
}
