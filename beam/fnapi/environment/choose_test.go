package environment

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/weirflow/weir/beam/urn"
)

func TestChoose(t *testing.T) {
	docker := environ(t, urn.EnvDocker, &pipepb.DockerPayload{ContainerImage: "beam:1"})
	process := environ(t, urn.EnvProcess, &pipepb.ProcessPayload{Command: "boot", Env: map[string]string{"B": "2", "A": "1"}}, "can")
	external := environ(t, urn.EnvExternal, &pipepb.ExternalPayload{Endpoint: &pipepb.ApiServiceDescriptor{Url: "h:1"}})
	anyOf := func(of ...*pipepb.Environment) *pipepb.Environment {
		return environ(t, urn.EnvAnyof, &pipepb.AnyOfEnvironmentPayload{Environments: of}, "any")
	}
	endless := docker
	for range 2 * maxDepth {
		endless = anyOf(endless)
	}
	byDefault := &pipepb.Environment{Urn: urn.EnvDefault}
	for _, c := range []struct {
		name string
		e    *pipepb.Environment
		have string // what is on the path
		want string // the arguments, or a part of the error
	}{
		{"docker", docker, "docker", "/bin/docker run --rm --network=host --name=weir-w beam:1 --id=w --provision_endpoint=h:2"},
		{"no docker", docker, "", "beam:env:docker:v1 needs a docker client"},
		{"no image", environ(t, urn.EnvDocker, &pipepb.DockerPayload{}), "docker", "names no image"},
		{"process", process, "boot", "/bin/boot --id=w --provision_endpoint=h:2 --semi_persist_dir=/d"},
		{"no command", process, "", "the command of beam:env:process:v1"},
		{"external", external, "", "h:1"},
		{"no pool", environ(t, urn.EnvExternal, &pipepb.ExternalPayload{}), "", "names no worker pool"},
		{"authentication", environ(t, urn.EnvExternal, &pipepb.ExternalPayload{Endpoint: &pipepb.ApiServiceDescriptor{
			Url: "h:1", Authentication: &pipepb.AuthenticationSpec{Urn: "beam:oauth"}}}), "", "requires authentication beam:oauth"},
		{"garbage", &pipepb.Environment{Urn: urn.EnvProcess, Payload: []byte{0xff}}, "", "payload of beam:env:process:v1"},
		{"the first of any", anyOf(docker, process, external), "boot", "/bin/boot --id=w --provision_endpoint=h:2 --semi_persist_dir=/d"},
		{"none of any", anyOf(docker, process), "", "none of the environments in beam:env:anyof:v1"},
		{"nothing of any", anyOf(), "", "lists no environments"},
		{"any of any", anyOf(anyOf(external)), "", "h:1"},
		{"endless", endless, "docker", "is nested more than"},
		{"no default", byDefault, "", "selects the runner's default environment, but there is none"},
		{"unknown", &pipepb.Environment{Urn: "beam:env:moon:v1"}, "", `"beam:env:moon:v1" is not supported`},
	} {
		got, err := chooser{func(name string) (string, error) {
			if name != c.have {
				return "", errors.New("not found")
			}
			return "/bin/" + name, nil
		}}.choose(c.e, 0)
		switch {
		case err != nil:
			if !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s: got %v, want %s", c.name, err, c.want)
			}
		case got.endpoint != "":
			if got.endpoint != c.want {
				t.Errorf("%s: %+v", c.name, got)
			}
		default:
			if args := strings.Join(append(slices.Clone(got.command[:1]), got.arguments("w", "h:2", "/d")...), " "); args != c.want {
				t.Errorf("%s: %s", c.name, args)
			}
		}
	}
}

func TestWorkers(t *testing.T) {
	several := &pipepb.Environment{Capabilities: []string{urn.ProtocolMultiCoreBundleProcessing}}
	one := new(pipepb.Environment)
	got := []int{Workers(several, 0, 8), Workers(several, 3, 8), Workers(one, 0, 8), Workers(one, 3, 8), Workers(one, 0, 0)}
	if diff := cmp.Diff([]int{1, 3, 8, 3, 1}, got); diff != "" {
		t.Error(diff)
	}
}

// Whatever dies when, no window has more restarts than the limit, and pauses are bounded.
func TestRestarts(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := restarts{limit: rapid.IntRange(0, 5).Draw(t, "limit"), window: time.Minute}
		now := time.Unix(0, 0)
		var past []time.Time
		for range rapid.IntRange(1, 50).Draw(t, "deaths") {
			now = now.Add(time.Duration(rapid.IntRange(0, 40).Draw(t, "after")) * time.Second)
			recent := 0
			for _, at := range past {
				if now.Sub(at) < time.Minute {
					recent++
				}
			}
			pause, ok := r.next(now)
			if ok != (recent < r.limit) {
				t.Fatalf("%d restarts in the window of %d: %v", recent, r.limit, ok)
			}
			if ok {
				past = append(past, now)
				if pause < firstPause || pause > lastPause {
					t.Fatalf("pause %v", pause)
				}
			}
		}
	})
}

func TestLines(t *testing.T) {
	var got []string
	l := &lineWriter{each: func(line string) { got = append(got, line) }}
	long := strings.Repeat("x", maxLine+1)
	for _, w := range []string{"a", "b\n\nc\nd", "\n", long, "\ne"} {
		if n, err := l.Write([]byte(w)); n != len(w) || err != nil {
			t.Fatal(n, err)
		}
	}
	l.flush()
	if diff := cmp.Diff([]string{"ab", "c", "d", long[:maxLine], "x", "e"}, got); diff != "" {
		t.Error(diff)
	}
}
