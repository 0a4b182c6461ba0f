name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  plan:
    runs-on: ubuntu-24.04
    outputs:
      stages: ${{ steps.plan.outputs.stages }}
    steps:
      - uses: actions/checkout@v4
      - id: plan
        run: echo "stages=$(.ci/nightly --tonight | jq -Rsc 'split("\n")[:-1]')" >>"$GITHUB_OUTPUT"

  stage:
    needs: plan
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    strategy:
      fail-fast: false
      matrix:
        stage: ${{ fromJSON(needs.plan.outputs.stages) }}
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # The upgrade tests build earlier releases.
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - uses: mamba-org/setup-micromamba@v2 # for MySQL
      - uses: actions/cache@v4
        with:
          path: ~/.cache/weir
          key: tools-${{ matrix.stage }}-${{ hashFiles('scripts/**') }}
      # Network namespaces and small disks need root.
      - run: sudo -E env "PATH=$PATH" "WEIR_CACHE=$HOME/.cache/weir" .ci/nightly "$STAGE"
        env:
          STAGE: ${{ matrix.stage }}
