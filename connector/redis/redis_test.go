package redis_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector/redis"
	"github.com/weirflow/weir/connector/slice"
	"github.com/weirflow/weir/sdk"
)

// A count for each page, for whoever asks the server.
func Example() {
	type Views struct {
		Page  string
		Count int
	}
	p := sdk.New("views")
	views := sdk.Read(p, slice.Of(Views{"/", 7}, Views{"/about", 2}))
	sdk.Write(views, redis.Sink("redis://localhost:6379/0", func(v Views) redis.Entry {
		return redis.Set("views:"+v.Page, strconv.Itoa(v.Count))
	}))
}

// TestURL: a URL that can't be read is told before the job runs, without any part of its password.
func TestURL(t *testing.T) {
	for _, url := range []string{"http://user:secret@host:6379", "redis://user:secret@host:6379\n", "redis://user:secret/x@host:6379", "redis://user:%secret@host"} {
		for _, opts := range [][]redis.Option{nil, {redis.Cluster()}} {
			p := sdk.New("views")
			sdk.Write(sdk.Read(p, slice.Of("a")), redis.Sink(url, func(v string) redis.Entry { return redis.Set(v, v) }, opts...))
			if _, err := p.Graph(); err == nil || strings.Contains(err.Error(), "cret") || !strings.Contains(err.Error(), "the URL cannot be parsed") {
				t.Errorf("%q: %v", url, err)
			}
		}
	}
}

// TestNoFields: a hash without fields is none, and not a string.
func TestNoFields(t *testing.T) {
	if e := redis.SetHash("a"); !e.Deleted {
		t.Errorf("%+v", e)
	}
}
