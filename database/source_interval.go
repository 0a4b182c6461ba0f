package database

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/sql/parse"
)

// bucketCommitInterval is the default commit interval of sources in a bucket, where each commit costs several billed requests.
const bucketCommitInterval = time.Second

// bucketSchemes are those of the locations that are buckets.
var bucketSchemes = []string{"s3", "gs", "azblob"}

// sourceInterval returns the least time between two commits of the job of some sources, or 0.
func (d *database) sourceInterval(members []*metadata.Object) time.Duration {
	var standard time.Duration
	if scheme, _, isURL := strings.Cut(d.server.o.Location, "://"); isURL && slices.Contains(bucketSchemes, scheme) {
		standard = bucketCommitInterval
	}
	shortest := time.Duration(math.MaxInt64)
	for _, m := range members {
		shortest = min(shortest, cmp.Or(m.CommitInterval, standard))
	}
	return shortest
}

// takeCommitInterval sets the commit interval of a source, and returns the other options.
func takeCommitInterval(o *metadata.Object, options []parse.Option) (others []parse.Option, err error) {
	for _, option := range options {
		if option.Key != intervalOption || o.Kind != metadata.Source {
			others = append(others, option)
		} else if o.CommitInterval, err = durationOption(option); err != nil {
			return nil, err
		}
	}
	return others, nil
}
