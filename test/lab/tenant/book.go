package main

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
)

// book is the file with the records of one member. Each line has a receipt and its signature. A receipt is
// MEMBER:NUMBER:RANDOM, so a member that starts again on an empty volume never repeats one.
type book struct {
	path   string
	member string // name of the pod
	key    string // from the Secret
}

// add appends the record with that number.
func (b book) add(number int) error {
	f, err := os.OpenFile(b.path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(b.line(fmt.Sprintf("%s:%d:%s", b.member, number, rand.Text())))
	return errors.Join(err, f.Close())
}

func (b book) line(receipt string) string {
	mac := hmac.New(sha256.New, []byte(b.key))
	mac.Write([]byte(receipt))
	return fmt.Sprintf("%s %x\n", receipt, mac.Sum(nil))
}

// receipts returns the receipts of all records. It returns an error if a number is missing, or if a record was
// written by another member or with another key.
func (b book) receipts() ([]string, error) {
	text, err := os.ReadFile(b.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var all []string
	for line := range strings.Lines(string(text)) {
		receipt, _, _ := strings.Cut(line, " ")
		if number := len(all) + 1; !strings.HasPrefix(receipt, fmt.Sprintf("%s:%d:", b.member, number)) {
			return nil, fmt.Errorf("record %d of %s is %s", number, b.member, receipt)
		}
		if line != b.line(receipt) {
			return nil, fmt.Errorf("%s was signed with another Secret", receipt)
		}
		all = append(all, receipt)
	}
	return all, nil
}

// newest returns the newest receipt, if the book contains all of the earlier receipts that this member has issued.
func (b book) newest(earlier []string) (string, error) {
	all, err := b.receipts()
	if err != nil {
		return "", err
	}
	if len(all) == 0 {
		return "", fmt.Errorf("%s has no records", b.member)
	}
	for _, receipt := range earlier {
		if strings.HasPrefix(receipt, b.member+":") && !slices.Contains(all, receipt) {
			return "", fmt.Errorf("record %s is lost", receipt)
		}
	}
	return all[len(all)-1], nil
}
