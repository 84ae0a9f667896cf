package staticpod_test

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	kubernetes "k8s.io/apimachinery/pkg/util/yaml"

	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/sample"
)

// TestAsKubernetes checks on typical texts, also with typing mistakes, that ParseDocument returns the same values
// as the library of Kubernetes, or an error for the same texts.
func TestAsKubernetes(t *testing.T) {
	t.Parallel()
	texts := []string{
		"", "# nothing\n", "---\n", "---\n---\na: 1\n", "a: 1\n---\n", "a: 1\n...\nb: 1\n", "a: 1\n---\n[", "\ufeffa: 1\n", utf16("a: /x\n"), "a: \xff\n",
		"a: {on: y, 'on': n, 1: 0x1F, 1.5: 0o7, ~: 2}\n", "t: [yes, NO, On, ~, null, 017, 0o17, 1_000, .5, 12:30, 2020-01-02, 2020-01-02T03:04:05Z, !!str 5, !!binary aGk=, '5', +1, 0b11]\n",
		"a: 1\na: 2\n", "a: &a {k: 1, l: 2}\nb: {k: 3, <<: *a}\nc: {<<: *a, k: 3}\nd: {<<: [*a, {k: 4, m: 5}]}\n", "a: &a\n  <<: *a\n", "a: &a [*a]\n",
		"a: |\n  x\n   y\n\nb: >-\n  x\n  y\n", "a:\tb\n", "a:\n\tb: 1\n", "a: b: c\n", "- a\n- b: 1\n", "a: 'x\n  y'\nb: \"\\u00e4\\x41\\/\"\n", "? a\n: 1\n", "{a: 1}: 2\n",
		`{"a": "\/\ud83d\ude00", "b": [1, 2.5, true, null]}`, "{a: 1}\n", "{\"a\": 1}\n---\n", " \n{\"a\": \"\u0085\"}",
	}
	files, err := filepath.Glob("testdata/*")
	kit.Must(t, err)
	for _, file := range files {
		text, err := os.ReadFile(file)
		kit.Must(t, err)
		texts = append(texts, string(text))
	}
	random, good := sample.Rand(t), len(texts)
	for range 1000 {
		texts = append(texts, mistyped(random, texts[random.IntN(good)]))
	}
	read := 0
	for _, text := range texts {
		var theirs any
		if converted, err := kubernetes.ToJSON([]byte(text)); err == nil {
			decoder := json.NewDecoder(bytes.NewReader(converted))
			decoder.UseNumber()
			if decoder.Decode(&theirs) != nil || !json.Valid(converted) {
				theirs = nil
			}
		}
		var ours any
		if d, err := staticpod.ParseDocument([]byte(text)); err == nil {
			ours = content(d.Root())
			read++
		} else if strings.Contains(err.Error(), "twice") { // a JSON object with a duplicate key, whose values Kubernetes merges
			continue
		}
		if !reflect.DeepEqual(ours, whole(theirs)) {
			t.Errorf("Kubernetes reads %v\nhere it is        %v\nin\n%s", theirs, ours, text)
		}
	}
	if read < len(texts)/5 {
		t.Errorf("only %d of %d texts could be read", read, len(texts))
	}
}

// content returns a value as the JSON decoder would, except that numbers with a fraction are nil.
func content(v staticpod.Value) any {
	switch text, is := v.Text(); {
	case is:
		return text
	case v.IsMapping():
		all := map[string]any{}
		for _, key := range v.Keys() {
			all[key] = content(v.Get(key))
		}
		return all
	case v.IsSequence():
		all := []any{}
		for _, item := range v.Items() {
			all = append(all, content(item))
		}
		return all
	}
	if value, is := v.Bool(); is {
		return value
	}
	if n, is := v.Int(); is {
		return json.Number(strconv.FormatInt(n, 10))
	}
	return nil
}

// whole replaces numbers with a fraction by nil.
func whole(v any) any {
	switch v := v.(type) {
	case map[string]any:
		for key := range v {
			v[key] = whole(v[key])
		}
	case []any:
		for i := range v {
			v[i] = whole(v[i])
		}
	case json.Number:
		if _, err := v.Int64(); err != nil {
			return nil
		}
	}
	return v
}

// mistyped returns text with one typing mistake.
func mistyped(random *rand.Rand, text string) string {
	lines := strings.SplitAfter(text, "\n")
	i, j := random.IntN(len(lines)), random.IntN(len(lines))
	switch random.IntN(10) {
	case 0:
		lines = slices.Delete(lines, i, i+1)
	case 1:
		lines = slices.Insert(lines, j, lines[i])
	case 2:
		lines[i], lines[j] = lines[j], lines[i]
	case 3:
		lines[i] = " " + lines[i]
	case 4:
		lines[i] = strings.TrimPrefix(lines[i], " ")
	case 5:
		lines = slices.Insert(lines, i, []string{"---\n", "...\n", "# x\n", "\n", "\t\n"}[random.IntN(5)])
	default: // insert, remove or replace a character
		at, end := random.IntN(len(text)+1), 0
		end = min(len(text), at+random.IntN(2))
		return text[:at] + []string{"", ":", " ", "\"", "'", "-", "#", "\t", "\n", "{", "]", "*", "&x ", "<<: ", ","}[random.IntN(15)] + text[end:]
	}
	return strings.Join(lines, "")
}
