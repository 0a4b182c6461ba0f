package session

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/parse"
)

// Overlap says what two job scripts have in common. It tells a new version of a job from an unrelated job that has the
// same name.
type Overlap struct {
	// Sink reports that they write to a common location.
	Sink bool
	// Source reports that they read from a common location, or that one of them reads no table.
	Source bool
}

// CompareJobs compares the tables of two job scripts. It opens no table.
func CompareJobs(a, b string) (Overlap, error) {
	readsA, writesA, err := scriptLocations(a)
	if err != nil {
		return Overlap{}, err
	}
	readsB, writesB, err := scriptLocations(b)
	return Overlap{Sink: overlap(writesA, writesB), Source: overlap(readsA, readsB) || len(readsA) == 0 || len(readsB) == 0}, err
}

// scriptLocations returns the locations that the queries of a job script read, and those that its INSERTs write.
func scriptLocations(text string) (reads, writes []string, err error) {
	before, job, err := splitJobScript(text)
	if err != nil {
		return nil, nil, err
	}
	if r := job.replicate; r != nil {
		return []string{endpointLocation(r.From, before)}, []string{endpointLocation(r.To, before)}, nil
	}
	defined := map[string]string{}
	for _, s := range before {
		if t, ok := s.(*parse.CreateTable); ok && t.Options != nil {
			defined[strings.Join(t.Name, ".")] = tableLocation(t)
		}
	}
	for _, insert := range job.inserts {
		writes = append(writes, defined[strings.Join(insert.Table, ".")])
	}
	for _, name := range parse.TableNames(text) {
		if location, ok := defined[name]; ok {
			reads = append(reads, location)
		}
	}
	for _, path := range parse.Paths(text) {
		reads = append(reads, cleanLocation(path))
	}
	return reads, writes, nil
}

// endpointLocation identifies the source or the target of a REPLICATE.
func endpointLocation(e parse.Endpoint, before []parse.Statement) string {
	t := &parse.CreateTable{Name: []string{e.Catalog}}
	for _, s := range before {
		if c, ok := s.(*parse.CreateCatalog); ok && c.Name == e.Catalog {
			t.Options = c.Options
		}
	}
	t.Options = overriding(t.Options, e.Options)
	return tableLocation(t)
}

// tableLocation identifies where a table's rows are, without the values of variables. Tables of connectors such as print
// and datagen have no location, and are identified by their names.
func tableLocation(t *parse.CreateTable) string {
	l := locate(t, func(o parse.Option) string { return o.Value })
	parts := l.servers
	for _, value := range l.place {
		if value != "" {
			parts = append(parts, cleanLocation(value))
		}
	}
	if parts == nil {
		return "table " + strings.Join(t.Name, ".")
	}
	slices.Sort(parts)
	return strings.Join(parts, "\x00")
}

// cleanLocation is cleanPath for comparing jobs, where a local path and its URL are the same location.
func cleanLocation(location string) string {
	return strings.TrimPrefix(cleanPath(location), "file://")
}
