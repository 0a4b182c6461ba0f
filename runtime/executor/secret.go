package executor

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/obs/mask"
)

// maxSecret is the size of the largest secret, in bytes.
const maxSecret = 64 << 10

// tokensSuffix, appended to the name of a secret, names the file that lists the tokens whose jobs may use it.
//
// The list is kept with the secret and checked when an executor starts, so it applies however a job came to run. A
// list in the token file would open a secret to everyone once its last token is revoked.
const tokensSuffix = ".tokens"

// ReadSecret returns the value of a secret for a job that the named token submitted. A final line ending is not part
// of the value. Errors never contain the value.
func ReadSecret(dir, name, submitter string) (_ string, err error) {
	if err := checkName("secret", name); err != nil {
		return "", err
	}
	if dir == "" {
		return "", fmt.Errorf("the job needs %q, but this agent has no directory of secrets: set secrets_dir", name)
	}
	root, err := os.OpenRoot(dir) // links cannot lead out of it
	if err != nil {
		return "", fmt.Errorf("open the agent's secrets directory: %w", err)
	}
	defer func() { err = errors.Join(err, root.Close()) }()
	if secret, ok := strings.CutSuffix(name, tokensSuffix); ok {
		if _, err := root.Lstat(secret); err == nil {
			return "", fmt.Errorf("%q is not a secret: it lists the tokens that may use the secret %q", name, secret)
		}
	}
	if _, err := root.Lstat(name + tokensSuffix); !errors.Is(err, fs.ErrNotExist) {
		tokens, err := readSecretFile(root, name+tokensSuffix)
		if err != nil {
			return "", err
		}
		if !slices.Contains(strings.Fields(tokens), submitter) {
			return "", fmt.Errorf("the token %q may not use the secret %q: use a token that is listed in %s in the agent's secrets_dir, or add this one there",
				submitter, name, name+tokensSuffix)
		}
	}
	value, err := readSecretFile(root, name)
	return strings.TrimSuffix(strings.TrimSuffix(value, "\n"), "\r"), err
}

func readSecretFile(root *os.Root, name string) (_ string, err error) {
	info, err := root.Stat(name)
	if err != nil {
		return "", fmt.Errorf("%q does not exist on this agent: %w", name, err)
	}
	if !info.Mode().IsRegular() || info.Size() > maxSecret {
		return "", fmt.Errorf("%q must be a file of at most %d bytes", name, maxSecret)
	}
	f, err := root.Open(name)
	if err != nil {
		return "", fmt.Errorf("read %q: %w", name, err)
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	b, err := io.ReadAll(io.LimitReader(f, maxSecret))
	if err != nil {
		return "", fmt.Errorf("read %q: %w", name, err)
	}
	return string(b), nil
}

// maskEvent masks the messages in an event. The agent does this, not the executor, so that it also covers user code
// and programs built with earlier releases. Answers are structured data, which masking could corrupt.
func maskEvent(secrets *mask.Set, e *api.ExecutorEvent) {
	e.Error = secrets.String(e.Error)
	if j := e.Job; j != nil {
		j.Reason, j.Notes = secrets.String(j.Reason), secrets.String(j.Notes)
	}
}
