package lint

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"slices"
)

// Initializers rejects a side effect in the initializer of an if or switch statement, where a reader overlooks it or
// takes it for conditional. An initializer may declare variables, or assign one result that the condition tests.
func Initializers(t *Tree) (violations []string) {
	for _, f := range t.Files {
		ast.Inspect(f.Syntax, func(n ast.Node) bool {
			var initializer ast.Stmt
			var conditions []ast.Expr
			switch s := n.(type) {
			case *ast.IfStmt:
				initializer = s.Init
				conditions = []ast.Expr{s.Cond}
			case *ast.SwitchStmt:
				initializer = s.Init
				conditions = switchConditions(s)
			}
			if initializer != nil && !f.Generated && !servesCondition(initializer, conditions) {
				violations = append(violations, fmt.Sprintf("%s: the initializer hides a side effect; move it to a line of its own", f.at(n)))
			}
			return true
		})
	}
	return violations
}

func switchConditions(s *ast.SwitchStmt) (conditions []ast.Expr) {
	if s.Tag != nil {
		return []ast.Expr{s.Tag}
	}
	for _, clause := range s.Body.List {
		conditions = append(conditions, clause.(*ast.CaseClause).List...)
	}
	return conditions
}

func servesCondition(initializer ast.Stmt, conditions []ast.Expr) bool {
	assignment, ok := initializer.(*ast.AssignStmt)
	switch {
	case ok && assignment.Tok == token.DEFINE:
		return true
	case !ok || assignment.Tok != token.ASSIGN || len(assignment.Rhs) > 1:
		return false
	}
	for _, condition := range conditions {
		for n := range ast.Preorder(condition) {
			operand, ok := n.(ast.Expr)
			if ok && slices.ContainsFunc(assignment.Lhs, func(e ast.Expr) bool { return types.ExprString(e) == types.ExprString(operand) }) {
				return true
			}
		}
	}
	return false
}
