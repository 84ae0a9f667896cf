package wrong

import (
	secret "crypto/rand"
	"math/rand/v2"
	"testing"
	"testing/quick"
	"time"
)

func TestRandom(t *testing.T) {
	seeded := rand.New(rand.NewPCG(1, 2))
	if seeded.IntN(2) == rand.IntN(2) {
		_, _ = secret.Read(make([]byte, 1))
	}
	_ = rand.NewPCG(uint64(time.Now().Unix()), 0)
	_ = quick.Check(func() bool { return true }, nil)
	_, _ = secret.Reader.Read(make([]byte, 1))
}
