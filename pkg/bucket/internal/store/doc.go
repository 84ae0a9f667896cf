// Package store defines what the kinds of stores have in common: the interface, the errors and the settings.
//
// limit*.go limits requests to stores: the time in which nothing is transferred, and the upload rate.
package store
