package nodeprogram

// RemovedError is returned if a command has not begun, because the copy of the program is no longer on the node.
type RemovedError struct{ Path string }

func (RemovedError) Error() string { return "the program was removed from the node" }
