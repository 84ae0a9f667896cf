// Package results contains the results that commands of several packages print, such as prune and node prune, and parts
// of their texts.
package results
