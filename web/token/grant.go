package token

import (
	"fmt"
	"slices"
	"strings"
)

// Grant adds a permission on streams or consumer groups to a token's role. Its form is ACTION:NAME, and a name that
// ends with * is a prefix.
type Grant string

// leastRole gives, for each action, the role that may apply it to every stream or group.
var leastRole = map[string]Role{"consume": Data, "group": Data, "produce": Submit, "transaction": Submit, "create": Submit, "manage": Admin}

// ParseGrant validates a grant.
func ParseGrant(text string) (Grant, error) {
	action, name, _ := strings.Cut(text, ":")
	if leastRole[action] == "" || name == "" || strings.Contains(strings.TrimSuffix(name, "*"), "*") {
		return "", fmt.Errorf("token: %q is not a grant: write ACTION:NAME or ACTION:PREFIX*, "+
			"where the action is consume, produce, create, manage, group or transaction", text)
	}
	return Grant(text), nil
}

// May reports whether the token's role or one of its grants allows an action on the named stream or group.
func (e *Entry) May(action, name string) bool {
	return e.Role.Allows(leastRole[action]) || slices.ContainsFunc(e.Grants, func(g Grant) bool {
		granted, pattern, _ := strings.Cut(string(g), ":")
		prefix, isPrefix := strings.CutSuffix(pattern, "*")
		return granted == action && (name == pattern || isPrefix && strings.HasPrefix(name, prefix))
	})
}

func checkGrants(grants []Grant) error {
	for _, g := range grants {
		if _, err := ParseGrant(string(g)); err != nil {
			return err
		}
	}
	return nil
}

// Permissions iterates over the action and the name of each grant, and of what the role allows on all names.
func (e *Entry) Permissions(yield func(action, name string) bool) {
	for action, role := range leastRole {
		if e.Role.Allows(role) && !yield(action, "*") {
			return
		}
	}
	for _, g := range e.Grants {
		if action, name, _ := strings.Cut(string(g), ":"); !yield(action, name) {
			return
		}
	}
}
