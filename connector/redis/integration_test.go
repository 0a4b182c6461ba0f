//go:build integration

package redis_test

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/connector/redis"
	"github.com/weirflow/weir/connector/slice"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
)

// server is the address of a real server, and a client of another make.
func server(t *testing.T) (string, *goredis.Client) {
	url := os.Getenv("WEIR_REDIS")
	if url == "" {
		t.Fatal("WEIR_REDIS names no server: run make integration")
	}
	o, err := goredis.ParseURL(url)
	if err != nil {
		t.Fatal(err)
	}
	c := goredis.NewClient(o)
	t.Cleanup(func() { _ = c.Close() })
	if err := c.FlushAll(t.Context()).Err(); err != nil {
		t.Fatal(err)
	}
	return url, c
}

func entry(n int) redis.Entry { return redis.Set(fmt.Sprint("key-", n), fmt.Sprint(n)) }

func same(e redis.Entry) redis.Entry { return e }

func TestSurvive(t *testing.T) {
	url, c := server(t)
	has := func(e redis.Entry) int {
		if c.Get(t.Context(), e.Key).Val() == e.Value {
			return 1
		}
		return 0
	}
	sinktest.Survive(t, redis.Sink(url, same), 50, entry, has)
	sinktest.Survive(t, redis.Sink(url, same, redis.AtLeastOnce()), 50, func(n int) redis.Entry { return entry(1e6 + n) }, has)
}

// TestKinds has a table's changes become strings, hashes and deletions.
func TestKinds(t *testing.T) {
	url, c := server(t)
	type user struct{ Name, City string }
	changes := []flow.Change[user]{
		{Row: user{"ann", "Bern"}}, {Row: user{"bob", "Chur"}}, {Row: user{"ann", "Bern"}, Kind: flow.UpdatedFrom},
		{Row: user{"ann", ""}, Kind: flow.UpdatedTo}, {Row: user{"bob", "Chur"}, Kind: flow.Deleted}, {Row: user{"eve", "Zug"}},
	}
	c.HSet(t.Context(), "ann", "old", "field")
	p := sdk.New("users")
	sdk.Write(sdk.Read(p, slice.Of(changes...)), redis.Sink(url, func(u flow.Change[user]) redis.Entry {
		switch {
		case !u.Kind.There():
			return redis.Delete(u.Row.Name)
		case u.Row.Name == "eve":
			return redis.Set("eve", u.Row.City).Expire(time.Hour)
		}
		return redis.SetHash(u.Row.Name, "city", u.Row.City)
	}))
	if err := run.Run(t.Context(), p, run.Options{Parallelism: 1}); err != nil {
		t.Fatal(err)
	}
	if got := c.HGetAll(t.Context(), "ann").Val(); !maps.Equal(got, map[string]string{"city": ""}) {
		t.Errorf("ann is %v", got)
	}
	if n := c.Exists(t.Context(), "bob").Val(); n != 0 {
		t.Error("bob is there")
	}
	if v, ttl := c.Get(t.Context(), "eve").Val(), c.TTL(t.Context(), "eve").Val(); v != "Zug" || ttl < 50*time.Minute {
		t.Errorf("eve is %q for %v", v, ttl)
	}
}

// TestRestart loses the server while the job writes.
func TestRestart(t *testing.T) {
	url, c := server(t)
	for _, opts := range [][]redis.Option{nil, {redis.AtLeastOnce()}} {
		j := &sinktest.Job[redis.Entry]{Name: "restart", Staging: &sinktest.Staging{}}
		if err := j.Start(t.Context(), redis.Sink(url, same, opts...)); err != nil {
			t.Fatal(err)
		}
		for n := range 60 {
			if n%20 == 10 {
				restart := exec.CommandContext(t.Context(), "bash", "-c", os.Getenv("WEIR_REDIS_RESTART"))
				if out, err := restart.CombinedOutput(); err != nil {
					t.Fatalf("%v: %s", err, out)
				}
			}
			if err := j.Write(entry(n)); err != nil {
				t.Fatal(err)
			}
			if _, err := j.End(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		j.Stop()
		for n := range 60 {
			if e := entry(n); c.Get(t.Context(), e.Key).Val() != e.Value {
				t.Errorf("%s is missing", e.Key)
			}
		}
		c.FlushAll(t.Context())
	}
}

// TestRefused: who may not write is told so at once, and an entry that the server does not take goes where the user said.
func TestRefused(t *testing.T) {
	url, c := server(t)
	write := func(url string, p operator.BadPolicy, e ...redis.Entry) (*sinktest.Job[redis.Entry], error) {
		j := &sinktest.Job[redis.Entry]{Name: "refused", Staging: &sinktest.Staging{}, Policy: p}
		t.Cleanup(j.Stop)
		if err := j.Start(t.Context(), redis.Sink(url, same, redis.AtLeastOnce())); err != nil {
			return j, err
		}
		if err := j.Write(e...); err != nil {
			return j, err
		}
		_, err := j.End(t.Context())
		return j, err
	}
	for _, user := range []string{"limited:limited", "limited:wrong"} {
		began := time.Now()
		_, err := write(strings.Replace(url, "://", "://"+user+"@", 1), operator.BadPolicy{}, entry(1))
		if f := flow.FailureOf(err); err == nil || f.Retryable || !strings.Contains(err.Error(), "denied access") {
			t.Errorf("%s after %v: %v", user, time.Since(began), err)
		}
	}
	j, err := write(url, operator.BadPolicy{Mode: operator.BadSkip}, entry(1), redis.SetHash("odd", "name"), entry(2))
	if err != nil || len(j.Bad) != 1 || c.Exists(t.Context(), "key-1", "key-2").Val() != 2 {
		t.Error(err, j.Bad)
	}
}
