package parse

// Expr is an expression: one of the types below.
type Expr interface {
	At() Place
	print(*printer)
}

type (
	// Name is a column reference, which may be qualified: a.b.
	Name struct {
		Place
		Parts []string
	}
	// Star is * or table.*.
	Star struct {
		Place
		Table   []string
		Exclude []string
	}
	// Number is a numeric literal as written, without a sign.
	Number struct {
		Place
		Text string
	}
	// String is a string literal, whose type depends on its context.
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
	// Interval is INTERVAL '10' SECOND. Unit is empty if the string has the units.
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
		Query *Query // set instead of the list for a subquery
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
		Of   Expr // nil if each WHEN has a condition
		When []When
		Else Expr
	}
	// Cast is CAST(x AS type), x::type or type 'text'.
	Cast struct {
		Place
		X    Expr
		Type *Type
		Try  bool // TRY_CAST
		// Stored marks the cast of a stored column to its declared type, which never matches named fields by position. Key
		// marks that of a key column, which gives equal rows and maps the same text. Neither has a syntax.
		Stored, Key bool
	}
	// Call is a function call.
	Call struct {
		Place
		Name        string
		Star        bool // count(*)
		Distinct    bool
		Args        []Expr
		OrderBy     []Order
		Within      []Order // WITHIN GROUP (ORDER BY …)
		Filter      Expr
		Over        *Window
		IgnoreNulls bool
	}
	// Subquery is a query in an expression.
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
	// Index is x[i] or x[from:to], in which either bound may be missing.
	Index struct {
		Place
		X, I     Expr
		Slice    bool
		Field    bool // (x).name, whose name is the string I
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
	Frame       string // "rows", "range", "groups", or "" for the default frame
	From, To    Bound
}

// Bound is the start or the end of a window frame.
type Bound struct {
	Kind string // "unbounded preceding", "preceding", "current row", "following", "unbounded following"
	By   Expr
}
