package main

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"
)

// write adds a record to the book every second, and answers the requests of ask. members are the URLs of all pods.
func write(ctx context.Context, b book, members []string) error {
	written, err := b.receipts()
	if err != nil {
		return err
	}
	fmt.Printf("%s starts with %d records\n", b.member, len(written))
	var writing sync.Mutex
	server := &http.Server{Addr: ":8080", ReadHeaderTimeout: time.Minute, Handler: answers(b, members, &writing)}
	failed := make(chan error, 1)
	serve := sync.OnceFunc(func() { go func() { failed <- server.ListenAndServe() }() })
	for number := len(written) + 1; ; number++ {
		writing.Lock()
		err := b.add(number)
		writing.Unlock()
		if err != nil {
			return err
		}
		serve() // once there is a record
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return nil
		case err := <-failed:
			return err
		}
	}
}

// answers serves /members, and /newest, which has the status 409 if records are missing.
func answers(b book, members []string, writing *sync.Mutex) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/members", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, strings.Join(members, " ")) })
	mux.HandleFunc("/newest", func(w http.ResponseWriter, r *http.Request) {
		writing.Lock()
		defer writing.Unlock()
		receipt, err := b.newest(r.URL.Query()["receipt"])
		if err != nil {
			http.Error(w, err.Error(), http.StatusConflict)
			return
		}
		fmt.Fprint(w, receipt)
	})
	return mux
}
