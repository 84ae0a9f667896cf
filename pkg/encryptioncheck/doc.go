// Package encryptioncheck determines whether an API server's configuration can read all values of a
// database, before the API server has to.
//
// Each value begins with the name of its encryption key, unencrypted. Usually only a few keys are in use.
// The package counts the values by resource and key in one pass, and decrypts each of them.
package encryptioncheck
