# Runs all tests once a week, with more cases than CI and a new seed. A job may take at most six hours, so the tests
# are divided by the first letter of their names.
name: weekly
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
        target: [test-integration TEST_FULL=1 SALVAGE_ROUNDS=20, e2e E2E_FULL=1]
        tests: ["^Test[AB]", "^TestC", "^Test[D-H]", "^Test[I-Q]", "^TestR", "^(Test[^A-R]|Fuzz|Example)"]
        include:
          - {target: test-stores, tests: .}
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
        with:
          fetch-depth: 0 # tests build the released commits
          persist-credentials: false
      - uses: ./.github/actions/go
        with:
          cache: weekly
      - name: .ci/packages
        run: sudo .ci/packages
      - name: make ${{ matrix.target }}
        timeout-minutes: 345 # leaves time to upload the logs
        env:
          TARGET: ${{ matrix.target }}
          TESTS: ${{ matrix.tests }}
          # The same in all jobs, and one more in each run, so that each run tries new cases. CI has the seed 1.
          RUN: ${{ github.run_number }}
        run: |
          export TEST_SEED=$((RUN + 1))
          echo "TEST_SEED=$TEST_SEED" | tee -a "$GITHUB_STEP_SUMMARY"
          mkdir "$RUNNER_TEMP/failures"
          # shellcheck disable=SC2086 # the target has variables
          sudo --preserve-env=HOME,TEST_SEED env "PATH=$PATH" "TEST_FAILURES=$RUNNER_TEMP/failures" "E2E_LOGS=$RUNNER_TEMP/failures" \
            make needs-lab $TARGET TALLYFLAGS=-strict "TESTFLAGS=-count=1 -timeout 330m -run '$TESTS'"
      - name: make root's files readable for the cache
        if: always()
        run: sudo chown -R "$USER" ~/.cache ~/go
      - name: pack the logs of the nodes, and the files of the failing cases
        if: failure()
        run: sudo tar -C "$RUNNER_TEMP" -czf "$RUNNER_TEMP/failures.tar.gz" failures # artifacts refuse some file names
      - if: failure()
        uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: failures-${{ strategy.job-index }}
          path: ${{ runner.temp }}/failures.tar.gz
