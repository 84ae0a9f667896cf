// Package headroom keeps the garbage collector from running while a program starts. The initializers of its libraries would
// cause two collections that free almost nothing, and each request to a node is another start.
//
// The package only imports the runtime, so Go initializes it before those libraries.
package headroom

import "runtime"

// ballast counts as live heap, so a collection begins that much later. It is never written, so it is not resident.
var ballast = make([]byte, 12<<20)

// Keep makes the linker keep the ballast. A function main calls it.
func Keep() { runtime.KeepAlive(ballast) }
