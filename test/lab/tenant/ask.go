package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// patience limits the wait for DNS, the Service and the members, which may still be starting.
const patience = 4 * time.Minute

// ask prints the newest receipt of each member behind a Service. It returns an error if a member has lost a record up to
// one of the earlier receipts.
func ask(ctx context.Context, out io.Writer, service string, earlier []string) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	members, err := get(ctx, service+"/members")
	if err != nil {
		return err
	}
	for member := range strings.FieldsSeq(members) {
		receipt, err := get(ctx, member+"/newest?"+url.Values{"receipt": earlier}.Encode())
		if err != nil {
			return err
		}
		fmt.Fprintln(out, receipt)
	}
	return nil
}

// get repeats a request until the server answers.
func get(ctx context.Context, address string) (string, error) {
	client := http.Client{Timeout: 5 * time.Second}
	for {
		response, err := client.Get(address)
		if err == nil {
			body, err := io.ReadAll(response.Body)
			if response.StatusCode != http.StatusOK {
				err = errors.New(strings.TrimSpace(string(body)))
			}
			return string(body), errors.Join(err, response.Body.Close())
		}
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return "", err
		}
	}
}
