//go:build e2e

package outage

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/sample"
)

// TestGeneratedOutages recovers from the outages in OUTAGE_CASES, as many at a time as -parallel allows. It begins no case
// after OUTAGE_TIME.
func TestGeneratedOutages(t *testing.T) {
	p := newProgram(t)
	limit, err := time.ParseDuration(cmp.Or(os.Getenv("OUTAGE_TIME"), "1000h"))
	kit.Must(t, err)
	parallel, err := strconv.Atoi(flag.Lookup("test.parallel").Value.String())
	kit.Must(t, err)

	var cases sync.WaitGroup
	slots := make(chan struct{}, parallel)
	begun := time.Now()
	count := 0
	for _, number := range caseNumbers(t) {
		slots <- struct{}{}
		if time.Since(begun) > limit {
			break
		}
		count++
		cases.Go(func() {
			defer func() { <-slots }()
			t.Run(fmt.Sprint(number), func(t *testing.T) { generate(number).test(t, p) })
		})
	}
	cases.Wait()
	t.Logf("%d cases in %s", count, time.Since(begun).Round(time.Second))
}

// caseNumbers returns the numbers in OUTAGE_CASES, such as "7,100-199". Without it, the seed selects them.
func caseNumbers(t *testing.T) (numbers []uint64) {
	list := os.Getenv("OUTAGE_CASES")
	if list == "" {
		count := 12
		if os.Getenv("OUTAGE_TIME") != "" {
			count = 100_000
		}
		first := sample.Rand(t).IntN(1_000_000)
		list = fmt.Sprintf("%d-%d", first, first+count-1)
	}
	for item := range strings.SplitSeq(list, ",") {
		from, to, _ := strings.Cut(item, "-")
		first, errFirst := strconv.ParseUint(from, 10, 32)
		last, errLast := strconv.ParseUint(cmp.Or(to, from), 10, 32)
		if errFirst != nil || errLast != nil || last < first {
			t.Fatalf("OUTAGE_CASES: %q is not a number, or a range such as 100-199", item)
		}
		for number := first; number <= last; number++ {
			numbers = append(numbers, number)
		}
	}
	return numbers
}
