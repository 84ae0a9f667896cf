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
      - uses: ./.github/actions/go
        with:
          cache: ci-e2e
      - name: .ci/packages
        run: sudo .ci/packages
      - name: make test-all
        timeout-minutes: 345 # leaves time to upload the logs
        env:
          ARGS: -shard ${{ matrix.shard }}/${{ strategy.job-total }}
          # The same in all shards, and one more in each run, so that each run tries new cases. CI has the seed 1.
          RUN: ${{ github.run_number }}
        run: |
          export TEST_SEED=$((RUN + 1))
          echo "TEST_SEED=$TEST_SEED" | tee -a "$GITHUB_STEP_SUMMARY"
          sudo --preserve-env=HOME,TEST_SEED env "PATH=$PATH" make test-all "ARGS=$ARGS"
      - name: make root's files readable for the cache
        if: always()
        run: sudo chown -R "$USER" ~/.cache ~/go
      - name: pack the logs, the seed and the files of the failing cases
        if: failure()
        run: tar -C ~/.cache/etcd-restore -czf "$RUNNER_TEMP/test-all.tar.gz" test-all # artifacts refuse some file names
      - if: failure()
        uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: logs-${{ matrix.shard }}
          path: ${{ runner.temp }}/test-all.tar.gz
