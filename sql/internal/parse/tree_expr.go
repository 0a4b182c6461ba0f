package parse

// Expr is an expression: one of the types below.
type Expr interface {
	At() Place
	print(*printer)
}

type (
	// Name is a column, perhaps with its table before it: a.b.
	Name struct {
		Place
		Parts []string
	}
	// Star is * or table.*.
	Star struct {
		Place
		Table []string
	}
	// Number is as it is written, without a sign.
	Number struct {
		Place
		Text string
	}
	// String is a text, whose type depends on what it is used for.
	String struct {
		Place
		Text string
	}
	// Bool is true or false.
	Bool struct {
		Place
		True bool
	}
	// Null is NULL.
	Null struct{ Place }
	// Interval is INTERVAL '10' SECOND. Unit is "" where the text has units.
	Interval struct {
		Place
		Text string
		Unit string // "second", "day to second", …
	}
	// Unary is "-", "+" or "not" before an expression.
	Unary struct {
		Place
		Op string
		X  Expr
	}
	// Binary is an operator between two expressions: "and", "or", "=", "<>", "<", "+", "||", "is distinct from", ….
	Binary struct {
		Place
		Op          string
		Left, Right Expr
	}
	// Is is x IS [NOT] NULL, TRUE, FALSE or UNKNOWN.
	Is struct {
		Place
		X    Expr
		Not  bool
		What string // in lower case
	}
	// Between is x [NOT] BETWEEN from AND to.
	Between struct {
		Place
		X        Expr
		Not      bool
		From, To Expr
	}
	// In is x [NOT] IN (…).
	In struct {
		Place
		X     Expr
		Not   bool
		List  []Expr
		Query *Query // where the list is one
	}
	// Like is x [NOT] LIKE, ILIKE or SIMILAR TO pattern.
	Like struct {
		Place
		X            Expr
		Not          bool
		AnyCase      bool
		Similar      bool
		Pattern, Esc Expr
	}
	// Case is CASE … END.
	Case struct {
		Place
		Of   Expr // nil where each WHEN has a condition
		When []When
		Else Expr
	}
	// Cast is CAST(x AS type), x::type or type 'text'.
	Cast struct {
		Place
		X    Expr
		Type *Type
	}
	// Call is a function with its arguments.
	Call struct {
		Place
		Name     string
		Star     bool // count(*)
		Distinct bool
		Args     []Expr
		OrderBy  []Order
		Within   []Order // WITHIN GROUP (ORDER BY …)
		Filter   Expr
		Over     *Window
	}
	// Subquery is a query whose one value, or whose rows, are meant.
	Subquery struct {
		Place
		Query *Query
	}
	// Exists is EXISTS (query).
	Exists struct {
		Place
		Query *Query
	}
	// Quantified is x = ANY (…) or x = ALL (…): a query, or an array.
	Quantified struct {
		Place
		X   Expr
		Op  string
		All bool
		Of  Expr
	}
	// Array is ARRAY[…], or ARRAY(query).
	Array struct {
		Place
		Elements []Expr
		Query    *Query
	}
	// Row is (a, b).
	Row struct {
		Place
		Parts []Expr
	}
	// Index is x[i], or x[from:to], of which one may be missing.
	Index struct {
		Place
		X, I     Expr
		Slice    bool
		From, To Expr
	}
)

// When is a branch of a [Case].
type When struct{ If, Then Expr }

// Window is OVER (…), or OVER name.
type Window struct {
	Place
	Name        string
	PartitionBy []Expr
	OrderBy     []Order
	Frame       string // "rows", "range", "groups", "" where there is none
	From, To    Bound
}

// Bound is an end of a window's frame.
type Bound struct {
	Kind string // "unbounded preceding", "preceding", "current row", "following", "unbounded following"
	By   Expr
}
