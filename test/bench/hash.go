package main

import (
	"crypto/sha256"
	"io"
	"os"
	"time"
)

func (b *bench) hashWithOpenSSL() sample { return b.exec("openssl", "dgst", "-sha256", b.snapshot) }

// hashWithGo hashes the snapshot in this process, so it only measures the elapsed time.
func (b *bench) hashWithGo() sample {
	start := time.Now()
	file, err := os.Open(b.snapshot)
	if err != nil {
		b.t.Fatalf("%v", err)
	}
	defer file.Close()
	if _, err := io.Copy(sha256.New(), file); err != nil {
		b.t.Fatalf("%v", err)
	}
	return sample{took: time.Since(start)}
}
