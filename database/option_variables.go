package database

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/sql/exec"
	"github.com/weirflow/weir/sql/parse"
)

// withOwnOptions returns a statement in which the variables are substituted in the options that the database applies itself.
// Connectors substitute theirs whenever they are opened. The argument may be a prepared statement, so it is not modified.
func (r *resolver) withOwnOptions(command parse.Command) (_ parse.Command, err error) {
	switch s := command.(type) {
	case *parse.CreateTable:
		t := *s
		t.Options, err = r.ownOptions(s.Options, false)
		return &t, err
	case parse.CreateSource:
		t := *s.CreateTable
		t.Options, err = r.ownOptions(s.Options, false)
		return parse.CreateSource{CreateTable: &t}, err
	case *parse.CreateMaterializedView:
		view := *s
		view.Options, err = r.ownOptions(s.Options, true)
		return &view, err
	case *parse.CreateSink:
		sink := *s
		sink.Options, err = r.ownOptions(s.Options, false)
		return &sink, err
	case *parse.CreateJob:
		job := *s
		job.Replicate = new(*s.Replicate)
		job.Replicate.Options, err = r.ownOptions(s.Replicate.Options, false)
		return &job, err
	case *parse.Alter:
		alter := *s
		alter.Options, err = r.ownOptions(s.Options, metadata.Kind(s.Kind) == metadata.MaterializedView)
		return &alter, err
	}
	return command, nil
}

func (r *resolver) ownOptions(options []parse.Option, ofView bool) (_ []parse.Option, err error) {
	options = slices.Clone(options)
	for i, option := range options {
		switch option.Key {
		case retentionOption, rowRetentionOption, exec.MaxFutureOption, intervalOption:
			options[i].Value, err = r.substitute(option, func(value string) bool {
				_, err := durationOption(parse.Option{Value: value})
				return err == nil
			})
		case "bad-records.table":
			options[i].Value, err = r.substitute(option, func(value string) bool { return r.lookup(strings.Split(value, ".")) != nil })
		case badRecordsOption:
			if ofView {
				options[i].Value, err = r.substitute(option, func(value string) bool {
					_, err := skipsFailingRows(parse.Option{Key: badRecordsOption, Value: value})
					return err == nil
				})
			}
		}
		if err != nil {
			return nil, err
		}
	}
	return options, nil
}

// substitute returns the value of an option with its variables substituted. The database stores and shows the result, so a
// value that is not valid, and may be a password, stays a variable, which the check of the option then rejects.
func (r *resolver) substitute(option parse.Option, valid func(string) bool) (_ string, err error) {
	value := secretReference.ReplaceAllStringFunc(option.Value, func(reference string) string {
		secret, failed := r.Secret(reference[2 : len(reference)-1])
		if failed != nil {
			err = errorAt(option.Place, "42704", "the option '%s' cannot be read: %v", option.Key, failed)
		}
		return secret
	})
	if err != nil || value == option.Value || !valid(value) {
		return option.Value, err
	}
	return value, nil
}

// listsColumns reports whether a list, which is separated by commas, has only the names of a table's columns.
func listsColumns(list string, t *parse.CreateTable) bool {
	for name := range strings.SplitSeq(list, ",") {
		if !slices.ContainsFunc(t.Columns, func(c parse.ColumnDefinition) bool { return c.Name == strings.TrimSpace(name) }) {
			return false
		}
	}
	return true
}
