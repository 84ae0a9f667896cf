// Package undo tests the command undo on a real API server with the real controllers, Helm and an operator. The tests
// have the build tag e2e, and import nothing of the product.
package undo
