# Runs make test-all once a week. The parts are shared between several jobs, because a job may take
# at most six hours.
name: test-all
on:
  schedule:
    - cron: "17 2 * * 6"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  run:
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4, 5, 6, 7, 8]
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
        with:
          fetch-depth: 0 # tests build the released commits
          persist-credentials: false
      - uses: actions/setup-go@924ae3a1cded613372ab5595356fb5720e22ba16 # v6.5.0
        with:
          go-version-file: go.mod
      - name: .ci/packages
        run: sudo .ci/packages
      - name: make test-all
        timeout-minutes: 345 # leaves time to upload the logs
        env:
          ARGS: -shard ${{ matrix.shard }}/${{ strategy.job-total }}
        run: sudo --preserve-env=HOME env "PATH=$PATH" make test-all "ARGS=$ARGS"
      - if: failure()
        uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: logs-${{ matrix.shard }}
          path: ~/.cache/etcd-restore/test-all
