package b

import (
	"fmt"
	"testing"

	"example.com/m/control"
)

func TestFirst(t *testing.T) { control.Act(t) }

func Example() {
	fmt.Println("text")
	// Output: text
}
