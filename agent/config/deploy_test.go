package config

import (
	"bytes"
	"errors"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

const deploy = "../../docs/deploy/"

// manifest is what the test wants to know of an object of Kubernetes.
type manifest struct {
	APIVersion string `yaml:"apiVersion"`
	Kind       string
	Metadata   struct{ Name string }
	Data       map[string]string
	Spec       struct {
		ServiceName string    `yaml:"serviceName"`
		Selector    yaml.Node // of a service: labels; of others: matchLabels
		Ports       []struct{ Port int }
		Template    struct {
			Metadata struct{ Labels map[string]string }
			Spec     struct {
				Containers []container
				Volumes    []struct {
					Name      string
					ConfigMap struct{ Name string } `yaml:"configMap"`
				}
			}
		}
		VolumeClaimTemplates []struct{ Metadata struct{ Name string } } `yaml:"volumeClaimTemplates"`
	}
}

type container struct {
	Command []string
	Env     []struct {
		Name, Value string
		ValueFrom   struct {
			FieldRef struct {
				FieldPath string `yaml:"fieldPath"`
			} `yaml:"fieldRef"`
		} `yaml:"valueFrom"`
	}
	VolumeMounts []struct {
		Name      string
		MountPath string `yaml:"mountPath"`
		SubPath   string `yaml:"subPath"`
	} `yaml:"volumeMounts"`
}

// TestKubernetes: the names in the manifests match, and each agent in them has a valid configuration.
func TestKubernetes(t *testing.T) {
	data, err := os.ReadFile(deploy + "kubernetes.yaml")
	if err != nil {
		t.Fatal(err)
	}
	objects := map[string]manifest{}
	for d := yaml.NewDecoder(bytes.NewReader(data)); ; {
		var m manifest
		if err := d.Decode(&m); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		if m.APIVersion == "" || m.Metadata.Name == "" {
			t.Errorf("a %q lacks apiVersion or name", m.Kind)
		}
		objects[m.Kind+" "+m.Metadata.Name] = m
	}
	agents := 0
	for name, m := range objects {
		if m.Kind != "StatefulSet" {
			continue
		}
		agents++
		t.Run(m.Metadata.Name, func(t *testing.T) {
			pod := m.Spec.Template
			var selector struct {
				MatchLabels map[string]string `yaml:"matchLabels"`
			}
			if err := m.Spec.Selector.Decode(&selector); err != nil || !maps.Equal(selector.MatchLabels, pod.Metadata.Labels) {
				t.Errorf("%s selects %v of pods that have %v (%v)", name, selector.MatchLabels, pod.Metadata.Labels, err)
			}
			var configMap string
			volumes := map[string]bool{}
			for _, v := range pod.Spec.Volumes {
				volumes[v.Name] = true
				configMap += v.ConfigMap.Name
			}
			for _, v := range m.Spec.VolumeClaimTemplates {
				volumes[v.Metadata.Name] = true
			}
			c := pod.Spec.Containers[0]
			var mounts []string
			file := ""
			for _, v := range c.VolumeMounts {
				if !volumes[v.Name] {
					t.Errorf("there is no volume %q", v.Name)
				}
				mounts = append(mounts, v.MountPath)
				if v.MountPath == c.Command[len(c.Command)-1] {
					file = objects["ConfigMap "+configMap].Data[v.SubPath]
				}
			}
			l := loadPod(t, file, c)
			if err := l.Check(); err != nil {
				t.Error(err)
			}
			for _, f := range []string{l.DataDir, l.SecretsDir, l.TLS.CA, l.TLS.Cert, l.TLS.Key, l.Gossip.KeyFile, l.TokenFile, l.Database.KeyFile} {
				if f != "" && !slices.Contains(mounts, f) && !slices.Contains(mounts, path.Dir(f)) {
					t.Errorf("nothing is mounted for %s", f)
				}
			}
			service := objects["Service "+m.Spec.ServiceName]
			var ports []string
			for _, p := range service.Spec.Ports {
				ports = append(ports, ":"+strconv.Itoa(p.Port))
			}
			for _, at := range []string{l.Listen.HTTP, l.Listen.Gossip, l.Listen.RPC, l.Join[0]} {
				if !slices.Contains(ports, at[strings.LastIndex(at, ":"):]) {
					t.Errorf("the service has no port for %s", at)
				}
			}
			if !strings.HasPrefix(l.Join[0], service.Metadata.Name+":") {
				t.Errorf("agents look for others at %s, and the service is %q", l.Join[0], service.Metadata.Name)
			}
		})
	}
	if agents != 2 {
		t.Errorf("there are %d kinds of agents", agents)
	}
}

// loadPod reads a configuration as an agent does in its pod.
func loadPod(t *testing.T, text string, c container) *Loaded {
	t.Helper()
	file := filepath.Join(t.TempDir(), "agent.yaml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	var environ []string
	address := ""
	for _, v := range c.Env {
		if v.ValueFrom.FieldRef.FieldPath == "status.podIP" {
			v.Value, address = "10.1.2.3", v.Name
		}
		environ = append(environ, v.Name+"="+strings.ReplaceAll(v.Value, "$("+address+")", "10.1.2.3"))
	}
	l, err := Load(Inputs{File: file, Environ: environ})
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// TestGuideAgents: the files of agents in the guides pass.
func TestGuideAgents(t *testing.T) {
	for _, page := range []string{"cluster-security.md", "cluster.md"} {
		text, err := os.ReadFile("../../docs/guide/" + page)
		if err != nil {
			t.Fatal(err)
		}
		found := 0
		for _, m := range regexp.MustCompile(`(?m)^( *)name: .*\n(.+\n)+`).FindAllStringSubmatch(string(text), -1) {
			found++
			file, _, _ := strings.Cut(m[0], "```")
			l := loadPod(t, strings.ReplaceAll("\n"+file, "\n"+m[1], "\n"), container{})
			if err := l.Check(); err != nil {
				t.Errorf("%s: %v", page, err)
			}
		}
		if found == 0 {
			t.Errorf("%s has no file of an agent", page)
		}
	}
}
