// Package e2e restores real kubeadm clusters. Its tests have the build tag e2e. Run them with:
//
//	make e2e-quick   # the tests in quick.txt
//	make e2e-ci      # the tests in ci.txt, which CI runs
//	make e2e         # all tests that are not in full.txt
//	make e2e-full    # also the tests in full.txt, and interruptions at every line of the journal
//	make test-all    # these and all other tests, in parts that are remembered
//
// The tests need root, Linux, and the programs in docs/dev/lab.md. Each test creates its own cluster, and
// several tests run in parallel. E2E_PLUGIN is the path of a built plugin to test instead of this source.
// Package lab describes LAB_NUMBER, ETCD and E2E_KEEP=1, and where the logs of a failed test are stored.
package e2e
