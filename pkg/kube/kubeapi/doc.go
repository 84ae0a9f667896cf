// Package kubeapi contains the parts of the Kubernetes API that several packages use in the same way.
//
// list*.go reads lists of an API server that grow with the cluster. Each page has a time limit, and the list has none.
//
// pod*.go contains what the pods of this program have in common.
package kubeapi
