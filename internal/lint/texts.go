package lint

import (
	"fmt"
	"go/ast"
	"regexp"
	"slices"
	"strings"
)

// readsErrorText lists the files that may inspect the text of an error, with the reason. The list may only shrink.
var readsErrorText = map[string]string{
	"agent/config/file.go": "the YAML library has no structured errors",
	"agent/job_details.go": "programs of earlier releases reject an unknown request without a code",
	"sdk/run/failure.go":   "it finds the whole text of a cause in its wrapper, to print each once",
}

var textFunction = regexp.MustCompile(`^strings\.(Contains|Has|Cut|Index|Replace|TrimPrefix|TrimSuffix)`)

// ErrorTexts rejects code that searches or edits the text of an error, because rewording a message would then change
// behaviour elsewhere. Tests and test kits may do so, and any code may join the lines of a message.
func ErrorTexts(t *Tree) (violations []string) {
	for _, f := range t.Files {
		if f.Test || strings.HasSuffix(f.Dir(), "test") || within(f.Dir(), "internal/test") || readsErrorText[f.Name] != "" {
			continue
		}
		names := importNames(f)
		for n := range ast.Preorder(f.Syntax) {
			call, ok := n.(*ast.CallExpr)
			if !ok || len(call.Args) == 0 || !isErrorText(call.Args[0]) {
				continue
			}
			method, _ := call.Fun.(*ast.SelectorExpr)
			matches := method != nil && regexpMethod.MatchString(method.Sel.Name)
			if matches || textFunction.MatchString(callee(call, names)) && !isNewline(call.Args[1]) {
				violations = append(violations, fmt.Sprintf("%s: inspects the text of an error; give the error a flow.Code, a type or a sentinel", f.at(call)))
			}
		}
	}
	return violations
}

var regexpMethod = regexp.MustCompile(`^(MatchString|FindString.*|ReplaceAll.*String)$`)

func isErrorText(e ast.Expr) bool {
	call, ok := e.(*ast.CallExpr)
	if !ok {
		return false
	}
	method, ok := call.Fun.(*ast.SelectorExpr)
	return ok && method.Sel.Name == "Error" && len(call.Args) == 0
}

func isNewline(e ast.Expr) bool {
	literal, ok := e.(*ast.BasicLit)
	return ok && literal.Value == `"\n"`
}

// plainDirs are the directories whose comments have no paraphrases. The list may only grow.
var plainDirs = []string{"agent", "beam", "cluster", "database", "runtime", "scheduler"}

var paraphrase = regexp.MustCompile(`(?i)\b(anew|in hand|under way|(taken|takes?) back|with(out)? an end|(go|goes) on from|mend(s|ed)?|the books)\b`)

// Paraphrases rejects comments that paraphrase a standard term, which a search for the term would not find.
func Paraphrases(t *Tree) (violations []string) {
	for _, f := range t.Files {
		if f.Test || !slices.ContainsFunc(plainDirs, func(dir string) bool { return within(f.Dir(), dir) }) {
			continue
		}
		for _, comment := range f.Syntax.Comments {
			if words := paraphrase.FindString(strings.ReplaceAll(comment.Text(), "\n", " ")); words != "" {
				violations = append(violations, fmt.Sprintf("%s: a comment says %q; use the term of the Flink, Kafka or PostgreSQL manual", f.at(comment), words))
			}
		}
	}
	return violations
}
