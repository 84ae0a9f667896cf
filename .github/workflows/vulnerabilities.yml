# Fails if a program calls code with a known vulnerability, in a module or in the Go of a release.
name: vulnerabilities
on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "43 4 * * 1"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  govulncheck:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    env:
      CGO_ENABLED: "0"
    steps:
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
        with:
          persist-credentials: false
      - uses: ./.github/actions/go
        with:
          cache: vulnerabilities
      - name: govulncheck
        run: |
          GOBIN=$RUNNER_TEMP go install golang.org/x/vuln/cmd/govulncheck@v1.11.0
          for system in linux darwin windows; do
            GOOS=$system "$RUNNER_TEMP/govulncheck" -tags grpcnotrace ./cmd/...
          done
