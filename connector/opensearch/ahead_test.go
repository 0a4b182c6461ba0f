package opensearch_test

import (
	"testing"

	"github.com/weirflow/weir/connector/opensearch"
	"github.com/weirflow/weir/internal/test/kit/ahead"
)

func TestAheadOfBackup(t *testing.T) {
	_, url := serve(t)
	ahead.Stops(t, opensearch.Sink(url, "orders", id), false, orderOf)
}
