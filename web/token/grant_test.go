package token

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestGrants(t *testing.T) {
	file := filepath.Join(t.TempDir(), "tokens.json")
	for _, bad := range []Grant{"", "orders", "read:orders", "consume:", "consume:*s"} {
		if _, err := Create(file, "bad", Read, time.Now(), time.Time{}, bad); err == nil {
			t.Errorf("%q was accepted", bad)
		}
	}
	const all = "consume:orders consume:orders2 group:shop produce:orders produce:shop.clicks create:shop.clicks manage:orders"
	for role, want := range map[Role]string{
		Read:   "consume:orders produce:shop.clicks",
		Data:   "consume:orders consume:orders2 group:shop produce:shop.clicks",
		Submit: strings.TrimSuffix(all, " manage:orders"),
		Admin:  all,
	} {
		text, err := Create(file, string(role), role, time.Now(), time.Time{}, "consume:orders", "produce:shop.*")
		if err != nil {
			t.Fatal(err)
		}
		set, err := Open(file, nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		e, _ := set.Identify(text)
		got := slices.DeleteFunc(strings.Fields(all+" unknown:orders"), func(request string) bool {
			action, name, _ := strings.Cut(request, ":")
			return !e.May(action, name)
		})
		if strings.Join(got, " ") != want {
			t.Errorf("%s may %v, want %s", role, got, want)
		}
	}
}
