package optimize

import "github.com/weirflow/weir/sql/logical"

// flattenUnion merges the unions below a union into it, so that a row passes through one operator instead of a chain.
func flattenUnion(u *logical.Union) logical.Node {
	flat := &logical.Union{}
	for _, in := range u.Inputs {
		flat.Inputs = append(flat.Inputs, branchesOf(in)...)
	}
	return flat
}

// branchesOf returns nodes with the columns of n, whose union is n.
func branchesOf(n logical.Node) []logical.Node {
	if u, ok := n.(*logical.Union); ok {
		return u.Inputs
	}
	p, ok := n.(*logical.Project)
	if !ok || !selectsColumns(p) {
		return []logical.Node{n}
	}
	var branches []logical.Node
	for _, in := range branchesOf(p.Input) {
		branches = append(branches, mergeProjections(&logical.Project{Input: in, Items: p.Items}))
	}
	return branches
}
