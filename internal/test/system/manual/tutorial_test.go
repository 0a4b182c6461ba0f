//go:build integration && unix

package manual

import "testing"

// python has the packages of scripts/tutorial/requirements.txt.
const python = `"${WEIR_TUTORIAL_PYTHON:?run the test with scripts/with tutorial}"`

func TestTutorial(t *testing.T) {
	// Without an index, pip succeeds only if the pinned packages include all that the page names.
	walk{page: "docs/guide/tutorial.md",
		edits: []string{"go install ./cmd/weir", "", "~/", `"$start"/`, "pip install", "python -m pip install --quiet --no-index",
			"python3 -m venv .venv && . .venv/bin/activate", "export MPLBACKEND=agg; PATH=$(dirname " + python + "):$PATH"},
		// The last step promises that the data survives a restart.
		then: `test -s sales.png
			kill $agent; wait $agent; cat "$start/agent.log"; rm "$start/agent.log"
			weir dev
			weir sql -d weir -o json -e 'SELECT sum(revenue)::int AS total FROM category_sales'`,
		prints: []string{`{"total":18000}`}}.run(t)
}

func TestRecipes(t *testing.T) {
	walk{page: "docs/guide/recipes.md",
		edits: []string{"postgres://user:password@db.example.org/shop", "${WEIR_POSTGRES:?run the test with scripts/with postgres}"},
		then:  `psql "$SHOP" -c 'DROP TABLE members'`}.run(t)
}

func TestClients(t *testing.T) {
	walk{page: "docs/guide/clients.md", edits: []string{"python ", python + " "}}.run(t)
}
