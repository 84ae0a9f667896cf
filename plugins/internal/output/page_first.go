package output

import (
	"fmt"
	"slices"
)

// FirstMessages returns as many messages as a summary has room for, and then one that counts the others.
func FirstMessages(messages []string) []string {
	const most = 8
	if len(messages) <= most {
		return messages
	}
	return append(slices.Clone(messages[:most]), fmt.Sprintf("%d more: -o json lists all", len(messages)-most))
}
