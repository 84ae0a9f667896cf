// Command schemas writes docs/schemas: a JSON Schema for each result that the two programs
// print as JSON, generated from the Go type and its comments. Its test fails if
// docs/schemas is out of date.
package main
