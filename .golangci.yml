# Linters are named one by one: what stands here was wanted, and a new release
# brings no surprise. `make lint` runs the version that the Makefile pins.
version: "2"

run:
  # Generated files, tests and tagged files are looked at like all others. The tag invariants, which
  # the Makefile adds for the one folder that knows it, changes all that is built on that folder,
  # so that nothing that the tests have compiled could be used again.
  tests: true
  build-tags: [integration, disable_grpc_modules, grpcnotrace]

linters:
  default: none
  enable:
    - govet
    - staticcheck
    - errorlint    # errors.Is and As, %w: a wrapped error is still found
    - ineffassign
    - unused
    - unconvert
    - misspell
    - depguard     # one library for one need
    - forbidigo    # calls with a better way
    - usetesting   # t.TempDir, t.Context, t.Setenv
    - nolintlint   # an exception names its linter and its reason
  settings:
    govet:
      enable: [nilness, waitgroup]
    staticcheck:
      checks:
        - all
        - -ST1000 # package comments: internal/lint checks them, and more
        - -ST1003 # names: review reads them with the package's name
        - -ST1016 # one receiver name: a generic wrapper's may say what it wraps
        - -ST1020 # comment forms: a comment here begins as a sentence does
        - -ST1021
        - -ST1022
        - -QF1001 # De Morgan: the form that says what is meant is the better one
        - -QF1008 # naming the embedded field tells the reader where a method comes from
    misspell:
      locale: UK
      ignore-rules: [serialize, serialized, serializes, serialization, serializer, analyze, canceled, signaled, color, behavior, artifact, artifacts, catalog, catalogs, license, utilization, finalization, finalize, finalizing, materialization, materialize, materialized, optimize, optimized, recognize, reorganize, summarize, synchronize, synchronized]
    errorlint:
      # io.EOF is returned unwrapped by the readers' contract; the linter knows them.
      asserts: true
      comparison: true
    depguard:
      rules:
        everywhere:
          deny:
            - pkg: math/rand$
              desc: use math/rand/v2 with a seed that the failing test prints
            - pkg: io/ioutil
              desc: use io and os
            - pkg: github.com/pkg/errors
              desc: use fmt.Errorf with %w
            - pkg: github.com/stretchr/testify
              desc: compare with go-cmp and say what was wanted
            - pkg: log$
              desc: use log/slog, handed in; or an event
            - pkg: golang.org/x/exp/maps
              desc: use the standard library's
            - pkg: golang.org/x/exp/rand
              desc: use the standard library's
            - pkg: golang.org/x/exp/slices
              desc: use the standard library's
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^runtime\.SetFinalizer$
          msg: close what you open; runtime.AddCleanup if nobody can
        - pattern: ^sort\.(Slice|SliceStable|Strings|Ints)$
          msg: use the slices package, which knows the type
        - pattern: ^time\.Tick$
          msg: use time.NewTicker and stop it
        - pattern: ^context\.TODO$
          msg: take the caller's context
        - pattern: ^msgpack\.Unmarshal$
          msg: use internal/base/unpack, which rejects corrupt lengths before it allocates
    nolintlint:
      require-explanation: true
      require-specific: true
      allow-unused: false
  exclusions:
    # Only files whose comment says "Code generated ... DO NOT EDIT".
    generated: strict
    rules:
      # A test compares with the very error that a fake returned, and asserts on
      # concrete types on purpose.
      - path: _test\.go
        linters: [errorlint]
      # Tests decode their own data, and these two packages check the data first.
      - path: _test\.go|^graph/|^internal/base/unpack/
        linters: [forbidigo]
        text: msgpack
      # A command's main owns the process's output before a logger exists.
      - path: ^(cmd|examples)/
        linters: [depguard]
        text: log\$
issues:
  # All of them, at once.
  max-issues-per-linter: 0
  max-same-issues: 0
